//! A cache of network interfaces, each of which costs a request.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};
use std::time::Duration;

use http::HeaderMap;
use http_client::rest::Json;
use parking_lot::Mutex;
use serde_json::Value;
use stdx::{Clock, Instant};
use telemetry::Counter;

use super::api::Api;
use crate::discoverer::Context;
use crate::error::RefreshError;

/// For how many refresh intervals an interface is cached at least, as in Prometheus.
const MIN_INTERVALS: u32 = 10;
/// Over how many further intervals the expiries are spread, so that one refresh does not request all interfaces again.
const SPREAD_INTERVALS: u64 = 3;

/// What a network interface means for its machine.
#[derive(Clone)]
pub(super) enum Interface {
    /// The interface with the machine's addresses. One that it lacks is empty.
    Primary { private_ip: String, public_ip: String },
    /// Azure does not say whether the interface is primary while its machine is deallocated.
    Deallocated,
    /// A secondary interface, or one without IP configurations.
    Other,
}

impl Interface {
    fn read(interface: &Value) -> Self {
        let first = interface.items("properties.ipConfigurations").first();
        match (interface.at("properties.primary").as_bool(), first) {
            (None, _) if interface.has("properties") => Self::Deallocated,
            (Some(true), Some(first)) => Self::Primary {
                private_ip: first.text("properties.privateIPAddress").to_owned(),
                public_ip: first.text("properties.publicIPAddress.properties.ipAddress").to_owned(),
            },
            _ => Self::Other,
        }
    }
}

/// The interfaces of a subscription's machines.
pub(super) struct Interfaces {
    /// Each interface by its path, with its expiry.
    cached: Mutex<BTreeMap<String, (Interface, Instant)>>,
    refresh_interval: Duration,
    clock: Clock,
    hits: Counter,
}

impl Interfaces {
    pub(super) fn new(refresh_interval: Duration, context: &Context) -> Self {
        let hits = context.metrics.azure_cache_hits.clone();
        Self { cached: Mutex::default(), refresh_interval, clock: context.clock.clone(), hits }
    }

    pub(super) fn remove_expired(&self) {
        let now = self.clock.now();
        self.cached.lock().retain(|_, (_, expiry)| now < *expiry);
    }

    /// The interface at a path; `None` if it does not exist.
    pub(super) async fn get(
        &self,
        api: &Api,
        path: &str,
        headers: &HeaderMap,
    ) -> Result<Option<Interface>, RefreshError> {
        if let Some((interface, _)) = self.cached.lock().get(path) {
            self.hits.inc();
            return Ok(Some(interface.clone()));
        }
        let Some(response) = api.find(path, headers).await? else { return Ok(None) };
        let interface = Interface::read(&response);
        // A machine that starts must not wait for the expiry, and a missing address must not fail the next refreshes too.
        let is_final = match &interface {
            Interface::Primary { private_ip, .. } => !private_ip.is_empty(),
            Interface::Deallocated => false,
            Interface::Other => true,
        };
        if is_final {
            let mut hasher = DefaultHasher::new();
            hasher.write(path.as_bytes());
            let intervals = MIN_INTERVALS + (hasher.finish() % SPREAD_INTERVALS) as u32;
            let expiry = self.clock.now() + self.refresh_interval * intervals;
            self.cached.lock().insert(path.to_owned(), (interface.clone(), expiry));
        }
        Ok(Some(interface))
    }
}

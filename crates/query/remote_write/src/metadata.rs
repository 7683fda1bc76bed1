//! Types, help texts and units: with each series in version 2, in requests of their own in version 1.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use model::Metadata;
use stdx::Instant;
use tokio::sync::Mutex;

use crate::batch::{Counts, Outgoing};
use crate::delivery::Attempts;
use crate::endpoint::Endpoint;
use crate::messages::encode_metadata;

/// How long metadata are used before they are read again.
const LIFETIME: Duration = Duration::from_secs(60);
/// What the name of a series may have after that of its family.
const SUFFIXES: [&str; 9] = ["", "_total", "_bucket", "_sum", "_count", "_created", "_info", "_gsum", "_gcount"];

/// Metadata by the name of the metric family. Targets may disagree about them.
pub type Families = BTreeMap<Box<str>, BTreeSet<Metadata>>;

/// The metadata for series of a metric.
pub(crate) fn find<'a>(families: &'a Families, metric: &str) -> Option<&'a Metadata> {
    SUFFIXES.iter().find_map(|suffix| families.get(metric.strip_suffix(suffix)?)?.first())
}

/// The metadata that were read last.
#[derive(Default)]
pub(crate) struct MetadataCache(Mutex<Cached>);

#[derive(Default)]
struct Cached {
    families: Arc<Families>,
    expires: Option<Instant>,
    /// Metrics for which metadata were read in vain, such as those of rules.
    missing: HashSet<String>,
}

impl MetadataCache {
    /// The metadata to send with series. If they can't be read, the former ones are used.
    pub(crate) async fn for_series(&self, endpoint: &Endpoint, series: &[Outgoing]) -> Arc<Families> {
        if !endpoint.remote().is_version_2() {
            return Arc::default();
        }
        let mut cached = self.0.lock().await;
        let now = endpoint.clock().now();
        let mut is_outdated = cached.expires.is_none_or(|expires| now >= expires);
        if is_outdated {
            cached.missing.clear();
            cached.expires = Some(now + LIFETIME);
        }
        for run in series.chunk_by(|a, b| a.stored.metric() == b.stored.metric()) {
            let metric = run[0].stored.metric();
            is_outdated |= find(&cached.families, metric).is_none() && cached.missing.insert(metric.to_owned());
        }
        if is_outdated && let Some(families) = read(endpoint).await {
            cached.families = Arc::new(families);
        }
        cached.families.clone()
    }
}

async fn read(endpoint: &Endpoint) -> Option<Families> {
    let families = endpoint.shared.env.storage.metadata(&endpoint.settings.tenant).await;
    families.inspect_err(|error| endpoint.warn(format!("read metadata: {error}"))).ok()
}

/// Sends all metadata in every `send_interval`. Never returns.
pub(crate) async fn send_periodically(endpoint: &Endpoint) {
    let settings = &endpoint.remote().metadata_config;
    loop {
        endpoint.clock().sleep(settings.send_interval.max(Duration::from_secs(1))).await;
        let Some(families) = read(endpoint).await else { continue };
        let all: Vec<(&str, &Metadata)> =
            families.iter().flat_map(|(name, all)| all.iter().map(move |metadata| (&**name, metadata))).collect();
        for part in all.chunks(settings.max_samples_per_send.max(1) as usize) {
            let body = encode_metadata(part);
            let counts = Counts { metadata: part.len() as u64, ..Counts::default() };
            let mut attempts = Attempts::new(endpoint);
            loop {
                match attempts.next(&body, counts).await {
                    Some(Ok(())) => break,
                    Some(Err(rejected)) => break rejected.report(endpoint),
                    None => {}
                }
            }
        }
    }
}

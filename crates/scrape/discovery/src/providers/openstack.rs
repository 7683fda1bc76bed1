//! Targets in OpenStack: instances, hypervisors and load balancers.

mod credentials;
mod roles;
mod session;

use std::time::Duration;

use http_client::rest::CloudClient;
use http_client::{HttpClientConfig, TlsConfig};
use model::Labels;

use self::credentials::{Credentials, Login};
use self::session::Session;
use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::{BuildError, RefreshError};
use crate::group::TargetGroup;
use crate::poller::{Poller, Source};

/// Settings of OpenStack discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OpenStackConfig {
    /// The credentials. Without `identity_endpoint`, those of the environment replace them all.
    credentials: Credentials,
    /// `instance`, `hypervisor` or `loadbalancer`.
    role: String,
    /// The region.
    region: String,
    /// Which endpoints of the catalog to use: `public`, `internal` or `admin`.
    availability: String,
    /// Whether to list the instances of all projects.
    all_tenants: bool,
    /// The port of instances and hypervisors.
    port: u16,
    /// The refresh interval.
    refresh_interval: Duration,
    /// The TLS settings.
    tls: TlsConfig,
}

impl Provider for OpenStackConfig {
    const NAME: &'static str = "openstack";

    fn read(settings: &dyn Settings) -> Self {
        let text = |key| settings.text(key).to_owned();
        Self {
            credentials: Credentials::read(settings),
            role: text("role"),
            region: text("region"),
            availability: text("availability"),
            all_tenants: settings.flag("all_tenants"),
            port: settings.port(),
            refresh_interval: settings.duration("refresh_interval"),
            tls: settings.tls("tls_config"),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        let settings = HttpClientConfig { tls: self.tls.clone(), ..HttpClientConfig::default() };
        let resources = Resources {
            config: self.clone(),
            login: self.credentials.login(&context.variables)?,
            client: context.cloud_client(&settings)?,
        };
        Ok(Box::new(Poller::new(resources, self.refresh_interval, context)))
    }
}

/// Lists the resources of a region.
struct Resources {
    config: OpenStackConfig,
    login: Login,
    client: CloudClient,
}

impl Source for Resources {
    const NAME: &'static str = OpenStackConfig::NAME;
    const IS_CLOUD: bool = true;

    fn name(&self) -> &str {
        &self.config.region
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let config = &self.config;
        // Each refresh has its own token, and so the current catalog.
        let session = Session::open(&self.client, &self.login, config).await;
        let session = session.map_err(|error| RefreshError::Keystone(Box::new(error)))?;
        let targets = match config.role.as_str() {
            "hypervisor" => roles::hypervisors(&session, config.port).await?,
            "loadbalancer" => roles::load_balancers(&session).await?,
            _ => roles::instances(&session, config).await?,
        };
        Ok(vec![TargetGroup { source: format!("OS_{}", config.region), targets, labels: Labels::empty() }])
    }
}

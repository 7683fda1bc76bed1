//! The mechanisms that read their own settings from an entry of `<name>_sd_configs`.
//!
//! To add one, implement [`Provider`] in a file in `providers/`, and add its module and its line of [`PROVIDERS`] here. The crate
//! `config` already validates the settings of every mechanism of Prometheus. Its refusals, `/api/v1/features` and the check of
//! referenced files follow from this list.
//!
//! For the JSON API of a cloud, `hetzner.rs` is a short example.

mod amazon;
mod azure;
mod consul;
mod digitalocean;
mod dns;
mod docker;
mod dockerswarm;
mod ec2;
mod ecs;
mod gce;
mod hetzner;
mod nomad;
mod openstack;
mod puppetdb;

use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;

use http_client::HttpClientConfig;

use crate::discoverer::{Context, Mechanism};
use crate::error::BuildError;
use crate::settings::Settings;

const PROVIDERS: &[Registration] = &[
    register::<azure::AzureConfig>(),
    register::<consul::ConsulConfig>(),
    register::<digitalocean::DigitalOceanConfig>(),
    register::<dns::DnsConfig>(),
    register::<docker::DockerConfig>(),
    register::<dockerswarm::SwarmConfig>(),
    register::<ec2::Ec2Config>(),
    register::<ecs::EcsConfig>(),
    register::<gce::GceConfig>(),
    register::<hetzner::HetznerConfig>(),
    register::<nomad::NomadConfig>(),
    register::<openstack::OpenStackConfig>(),
    register::<puppetdb::PuppetDbConfig>(),
];

/// The settings of a mechanism. The mechanism keeps running through a reload if they stay equal.
trait Provider: Debug + Eq + Send + Sync + 'static {
    /// Prometheus' name of the mechanism: its key in the configuration, without `_sd_configs`.
    const NAME: &'static str;

    /// Takes the settings from an entry of the configuration.
    fn read(settings: &dyn Settings) -> Self;

    /// Creates the mechanism, usually a [`Poller`](crate::poller::Poller). The error is meant for users.
    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError>;
}

/// The settings of a mechanism that reads them from [`Settings`], such as Consul or EC2.
#[derive(Clone, Debug)]
pub struct ProviderConfig {
    name: &'static str,
    client: Box<HttpClientConfig>,
    provider: Arc<dyn AnyProvider>,
}

impl ProviderConfig {
    /// Reads an entry of `<name>_sd_configs`; `None` if there is no such provider.
    pub fn read(name: &str, settings: &dyn Settings) -> Option<Self> {
        let Registration { name, read } = PROVIDERS.iter().find(|provider| provider.name == name)?;
        Some(Self { name, client: Box::new(settings.client()), provider: read(settings) })
    }

    /// The entry's settings of the HTTP client, which may refer to files.
    pub fn client(&self) -> &HttpClientConfig {
        &self.client
    }

    pub(crate) fn name(&self) -> &'static str {
        self.name
    }

    pub(crate) fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        self.provider.mechanism(context)
    }
}

impl PartialEq for ProviderConfig {
    fn eq(&self, other: &Self) -> bool {
        self.provider.equals(other.provider.as_ref())
    }
}

impl Eq for ProviderConfig {}

/// Whether a provider has this name.
pub(crate) fn exists(name: &str) -> bool {
    PROVIDERS.iter().any(|provider| provider.name == name)
}

struct Registration {
    name: &'static str,
    read: fn(&dyn Settings) -> Arc<dyn AnyProvider>,
}

const fn register<P: Provider>() -> Registration {
    Registration { name: P::NAME, read: |settings| Arc::new(P::read(settings)) }
}

/// A [`Provider`] as a trait object.
trait AnyProvider: Any + Debug + Send + Sync {
    fn mechanism(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError>;

    fn equals(&self, other: &dyn AnyProvider) -> bool;
}

impl<P: Provider> AnyProvider for P {
    fn mechanism(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        self.build(context)
    }

    fn equals(&self, other: &dyn AnyProvider) -> bool {
        (other as &dyn Any).downcast_ref::<P>() == Some(self)
    }
}

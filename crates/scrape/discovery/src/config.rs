//! The settings of mechanisms, already valid.

use std::path::PathBuf;
use std::time::Duration;

use http_client::HttpClientConfig;

use crate::consul::{ConsulConfig, Services};
use crate::discoverer::{Context, Mechanism};
use crate::dns::{DnsConfig, Lookups};
use crate::docker::{Containers, DockerConfig};
use crate::ec2::{Ec2Config, Instances};
use crate::file::Files;
use crate::group::TargetGroup;
use crate::http::Urls;
use crate::kubernetes::{self, KubernetesConfig};
use crate::nomad::{NomadConfig, Registrations};
use crate::puppetdb::{PuppetDbConfig, Resources};

/// The settings of one mechanism. A mechanism with equal settings keeps running when settings are reloaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MechanismConfig {
    /// Static targets.
    Static(Vec<TargetGroup>),
    /// Targets in files.
    File(FileConfig),
    /// Targets at a URL.
    Http(Box<HttpConfig>),
    /// Services in Consul.
    Consul(Box<ConsulConfig>),
    /// Containers in Docker.
    Docker(Box<DockerConfig>),
    /// Instances in Amazon EC2.
    Ec2(Box<Ec2Config>),
    /// Services in Nomad.
    Nomad(Box<NomadConfig>),
    /// Resources in PuppetDB.
    PuppetDb(Box<PuppetDbConfig>),
    /// Targets in DNS records.
    Dns(DnsConfig),
    /// Targets in Kubernetes.
    Kubernetes(Box<KubernetesConfig>),
}

/// Settings of file discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileConfig {
    /// Files, or patterns with special characters in their last part, as [`matching_files`](crate::matching_files) takes
    /// them. Files ending with `.json` are JSON, all others YAML.
    pub patterns: Vec<PathBuf>,
    /// The interval at which all files are read again, even if unchanged.
    pub refresh_interval: Duration,
}

/// Settings of HTTP discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpConfig {
    /// The URL.
    pub url: String,
    /// The refresh interval.
    pub refresh_interval: Duration,
    /// The HTTP client settings.
    pub client: HttpClientConfig,
}

impl MechanismConfig {
    /// The mechanism's name, in metrics and logs.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Static(_) => "static",
            Self::File(_) => "file",
            Self::Http(_) => "http",
            Self::Consul(_) => "consul",
            Self::Docker(_) => "docker",
            Self::Ec2(_) => "ec2",
            Self::Nomad(_) => "nomad",
            Self::PuppetDb(_) => "puppetdb",
            Self::Dns(_) => "dns",
            Self::Kubernetes(_) => "kubernetes",
        }
    }

    /// The mechanism.
    ///
    /// # Errors
    /// If the settings are invalid; the message is meant for users.
    pub(crate) fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, String> {
        Ok(match self {
            Self::Static(groups) => Box::new(groups.clone()),
            Self::File(config) => Box::new(Files::new(config.clone(), context)),
            Self::Http(config) => Box::new(Urls::mechanism(config, context)?),
            Self::Consul(config) => Box::new(Services::new(config, context)?),
            Self::Docker(config) => Box::new(Containers::mechanism(config, context)?),
            Self::Ec2(config) => Box::new(Instances::mechanism(config, context)?),
            Self::Nomad(config) => Box::new(Registrations::mechanism(config, context)?),
            Self::PuppetDb(config) => Box::new(Resources::mechanism(config, context)?),
            Self::Dns(config) => Box::new(Lookups::mechanism(config, context)),
            Self::Kubernetes(config) => kubernetes::build(config, context)?,
        })
    }
}

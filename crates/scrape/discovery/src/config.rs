//! The settings of mechanisms, already valid.

use std::path::PathBuf;
use std::time::Duration;

use http_client::HttpClientConfig;

use crate::discoverer::{Context, Mechanism};
use crate::error::BuildError;
use crate::file::{self, Files};
use crate::group::TargetGroup;
use crate::http::Urls;
use crate::kubernetes::{self, KubernetesConfig};
use crate::poller::Source;
use crate::providers::{self, ProviderConfig};

const STATIC: &str = "static";
const KUBERNETES: &str = "kubernetes";

/// Whether Ringwood has the mechanism that Prometheus calls `name`, such as `static` or `consul`.
pub fn is_supported(name: &str) -> bool {
    [STATIC, file::NAME, Urls::NAME, KUBERNETES].contains(&name) || providers::exists(name)
}

/// The settings of one mechanism. A mechanism with equal settings keeps running when settings are reloaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MechanismConfig {
    /// Static targets.
    Static(Vec<TargetGroup>),
    /// Targets in files.
    File(FileConfig),
    /// Targets at a URL.
    Http(Box<HttpConfig>),
    /// Targets in Kubernetes.
    Kubernetes(Box<KubernetesConfig>),
    /// Any other mechanism.
    Provider(ProviderConfig),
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
            Self::Static(_) => STATIC,
            Self::File(_) => file::NAME,
            Self::Http(_) => Urls::NAME,
            Self::Kubernetes(_) => KUBERNETES,
            Self::Provider(config) => config.name(),
        }
    }

    /// The mechanism.
    ///
    /// # Errors
    /// If the settings are invalid; the message is meant for users.
    pub(crate) fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        Ok(match self {
            Self::Static(groups) => Box::new(groups.clone()),
            Self::File(config) => Box::new(Files::new(config.clone(), context)),
            Self::Http(config) => Box::new(Urls::mechanism(config, context)?),
            Self::Kubernetes(config) => kubernetes::build(config, context)?,
            Self::Provider(config) => config.build(context)?,
        })
    }
}

//! The flags that several commands share.

use std::convert::Infallible;

use anyhow::{Context, Result};
use clap::Args;
use model::TenantId;
use shared_flags::{ClusterTlsFlags, setting};

/// The address of the cluster: one of its ingesters, or the URL of any process.
#[derive(Clone, Debug, Args)]
pub struct Place {
    /// Comma separated gRPC addresses of ingesters. Default: the ingesters of the cluster at --url.
    #[arg(long = "cluster.peers", env = "RINGWOOD_CLUSTER_PEERS", value_delimiter = ',', global = true)]
    pub(crate) peers: Vec<String>,
    /// HTTP URL of any process of the cluster, to find its ingesters. Not used if --cluster.peers is set.
    /// [default: http://localhost:9090]
    #[arg(long = "url", env = "RINGWOOD_URL", hide_env_values = true, global = true, value_parser = with_scheme)]
    pub url: Option<String>,
    /// HTTP client configuration file for --url, as `promtool` takes it: credentials and TLS settings.
    #[arg(long = "http.config.file", env = "RINGWOOD_HTTP_CONFIG_FILE", global = true)]
    pub http_config: Option<std::path::PathBuf>,
    #[command(flatten)]
    pub(crate) tls: ClusterTlsFlags,
}

/// Adds the default scheme. Without it, an error could not tell `ann:password@host` from other text, and would show the password.
#[expect(clippy::unnecessary_wraps, reason = "clap's parsers return a result")]
fn with_scheme(url: &str) -> Result<String, Infallible> {
    Ok(if url.contains("://") { url.to_owned() } else { format!("http://{url}") })
}

impl Place {
    /// Whether an address was given.
    pub(crate) fn is_given(&self) -> bool {
        !self.peers.is_empty() || self.url.is_some()
    }
}

/// The bucket of a cluster, if this machine reaches it under another URL than the ingesters do.
#[derive(Clone, Debug, Args)]
pub struct BucketChoice {
    /// Object storage of the cluster. Default: the URL that its ingesters use.
    #[arg(id = "bucket_url", long = "bucket.url", env = "RINGWOOD_BUCKET_URL", hide_env_values = true)]
    pub url: Option<String>,
    /// The settings of its client.
    #[command(flatten)]
    pub settings: BucketSettings,
}

/// The settings of the object storage client.
#[derive(Clone, Debug, Args)]
pub struct BucketSettings {
    /// Setting of the object storage client, such as aws_endpoint=http://localhost:9000. Defaults come from the usual
    /// environment variables AWS_…, GOOGLE_… and AZURE_….
    #[arg(long = "bucket.setting", env = "RINGWOOD_BUCKET_SETTING", hide_env_values = true, value_delimiter = ',', value_parser = setting)]
    pub settings: Vec<(String, String)>,
}

pub(crate) fn tenant(text: &str) -> Result<TenantId> {
    TenantId::new(text).context("this is no valid name of a tenant")
}

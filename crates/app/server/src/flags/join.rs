//! The flags with which ingesters issue the certificates of edge clusters.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;
use join::Authority;
use shared_flags::duration;
use transport::ClusterTls;

/// The flags with which ingesters issue the certificates of edge clusters.
#[derive(Clone, Debug, Args)]
pub(crate) struct JoinFlags {
    /// Certificate of the authority that signs for edge clusters with a join token, as PEM. Set it on all ingesters. It must be in
    /// --cluster.tls-ca, or be signed by an authority there. It is read for each certificate.
    #[arg(
        long = "join.authority-cert",
        env = "RINGWOOD_JOIN_AUTHORITY_CERT",
        requires = "authority_key",
        requires = "cluster_tls_cert"
    )]
    authority_cert: Option<PathBuf>,
    /// Key of that authority. Only ingesters accept it.
    #[arg(long = "join.authority-key", env = "RINGWOOD_JOIN_AUTHORITY_KEY", requires = "authority_cert")]
    pub(crate) authority_key: Option<PathBuf>,
    /// How long the certificate of an edge cluster is valid. It is renewed every hour, or after a third of this time if that is less.
    #[arg(long = "join.certificate-lifetime", env = "RINGWOOD_JOIN_CERTIFICATE_LIFETIME", default_value = "30d", value_parser = lifetime)]
    certificate_lifetime: Duration,
}

impl JoinFlags {
    pub(crate) fn authority(&self, tls: Option<Arc<ClusterTls>>) -> Option<Authority> {
        Some(Authority {
            certificate: self.authority_cert.clone()?,
            key: self.authority_key.clone()?,
            lifetime: self.certificate_lifetime,
            tls: tls?,
        })
    }
}

fn lifetime(text: &str) -> Result<Duration> {
    let lifetime = duration(text)?;
    ensure!((duration("5s")?..=duration("10y")?).contains(&lifetime), "a lifetime is between 5s and 10y");
    Ok(lifetime)
}

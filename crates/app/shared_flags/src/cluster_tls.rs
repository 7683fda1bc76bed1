//! The flags `--cluster.tls*`.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow};
use clap::Args;
use stdx::Clock;
use transport::{ClusterTls, Net, TlsFiles, TlsNet};

/// TLS between the processes of a cluster.
#[derive(Clone, Debug, Default, Args)]
pub struct ClusterTlsFlags {
    /// Certificate of this process for connections to other processes of the cluster, as PEM. `ringwood tool certificate` makes
    /// one. It is read again when it changes.
    #[arg(
        long = "cluster.tls-cert",
        env = "RINGWOOD_CLUSTER_TLS_CERT",
        requires = "cluster_tls_key",
        requires = "cluster_tls_ca"
    )]
    cluster_tls_cert: Option<PathBuf>,
    /// Key of that certificate.
    #[arg(long = "cluster.tls-key", env = "RINGWOOD_CLUSTER_TLS_KEY", requires = "cluster_tls_cert")]
    cluster_tls_key: Option<PathBuf>,
    /// Certificate of the authority that has signed the certificates of all processes.
    #[arg(long = "cluster.tls-ca", env = "RINGWOOD_CLUSTER_TLS_CA", requires = "cluster_tls_cert")]
    cluster_tls_ca: Option<PathBuf>,
    /// File with the certificates that are refused, as lines `ring NAME` and `serial HEXADECIMAL`. It is read again when it changes.
    #[arg(long = "cluster.tls-revoked", env = "RINGWOOD_CLUSTER_TLS_REVOKED", requires = "cluster_tls_cert")]
    cluster_tls_revoked: Option<PathBuf>,
    /// Whether a process with a certificate refuses plain text. Default: required if there is a certificate.
    #[arg(long = "cluster.tls", env = "RINGWOOD_CLUSTER_TLS", value_enum)]
    cluster_tls: Option<PlainText>,
}

/// Whether plain text is accepted between processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum PlainText {
    /// Plain text is used with processes and clients without a certificate, while certificates are introduced.
    Optional,
    /// All processes need a certificate.
    Required,
}

impl ClusterTlsFlags {
    /// Whether connections in plain text are refused.
    pub fn is_required(&self) -> bool {
        self.cluster_tls.map_or(self.is_on(), |choice| choice == PlainText::Required)
    }

    /// The network for connections to other processes: `plain`, with TLS if there is a certificate.
    ///
    /// # Errors
    /// If the certificate can't be used.
    pub fn net(&self, plain: Arc<dyn Net>, clock: &Clock) -> Result<Arc<dyn Net>> {
        let is_required = self.is_required();
        match (&self.cluster_tls_cert, &self.cluster_tls_key, &self.cluster_tls_ca) {
            (Some(certificate), Some(key), Some(authority)) => {
                let tls = ClusterTls::load(
                    TlsFiles {
                        certificate: certificate.clone(),
                        key: key.clone(),
                        authority: authority.clone(),
                        revoked: self.cluster_tls_revoked.clone(),
                    },
                    is_required,
                );
                let tls = tls.context("--cluster.tls-cert, -key, -ca or -revoked")?;
                Ok(Arc::new(TlsNet::new(plain, tls, clock.clone())))
            }
            _ if is_required => Err(anyhow!("--cluster.tls=required needs --cluster.tls-cert, -key and -ca")),
            _ => Ok(plain),
        }
    }

    /// Whether there is a certificate.
    pub fn is_on(&self) -> bool {
        self.cluster_tls_cert.is_some()
    }
}

//! Mutual TLS between the processes of a cluster.
//!
//! All certificates are of one authority, and their URIs say what the processes may be: see [`Certified`](crate::Certified). The
//! names in certificates are not compared with addresses, which change whenever a pod is replaced.

mod net;
mod verify;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use stdx::{Classified, ErrorClass};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use tower::BoxError;

pub use net::TlsNet;

use crate::net::Io;
use crate::peer::{Certified, Peer};
use verify::{ClientsOfCluster, NodesOfCluster};

/// How long a handshake may take.
pub(crate) const HANDSHAKE_LIMIT: Duration = Duration::from_secs(5);

/// The files of a process's certificate, its key, and the certificate of the authority, as PEM.
#[derive(Clone, Debug)]
pub struct TlsFiles {
    /// The certificate.
    pub certificate: PathBuf,
    /// The key.
    pub key: PathBuf,
    /// The authority.
    pub authority: PathBuf,
}

/// Why one of the [`TlsFiles`] can't be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsFileError {
    /// It can't be read.
    #[error("read {}: {source}", file.display())]
    Read {
        /// The file.
        file: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// Its content is invalid, or does not fit the other files.
    #[error("{}: {source}", file.display())]
    Invalid {
        /// The file.
        file: PathBuf,
        /// The cause.
        source: BoxError,
    },
    /// It has no certificate.
    #[error("{}: there is no certificate in it", .0.display())]
    NoCertificate(PathBuf),
}

impl Classified for TlsFileError {
    fn class(&self) -> ErrorClass {
        ErrorClass::Setup
    }
}

/// The TLS settings of a process. The files are read again when they change.
pub struct ClusterTls {
    files: TlsFiles,
    /// Whether plain text is refused.
    is_required: bool,
    loaded: Mutex<Loaded>,
}

#[derive(Clone)]
struct Loaded {
    texts: [Vec<u8>; 3],
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

impl ClusterTls {
    /// Loads the files.
    ///
    /// # Errors
    /// If one can't be read or used; the message names it.
    pub fn load(files: TlsFiles, is_required: bool) -> Result<Self, TlsFileError> {
        let loaded = Mutex::new(Loaded::read(&files, None)?);
        Ok(Self { files, is_required, loaded })
    }

    /// The handshake of a client. It fails unless `is_expected` accepts the certificate of the server.
    pub(crate) async fn connect(
        &self,
        connection: Io,
        is_expected: &(dyn Fn(&Certified) -> bool + Sync),
    ) -> io::Result<Io> {
        // The name is not compared: see the module.
        let name = ServerName::try_from("ringwood").map_err(io::Error::other)?;
        let stream = TlsConnector::from(self.current().client).connect(name, connection).await?;
        let server = owner_of(stream.get_ref().1.peer_certificates()).filter(is_expected);
        let server = server.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, verify::refused()))?;
        Ok(Io::new(stream).with_peer(Peer::Certified(Arc::new(server))))
    }

    /// The handshake of a server; `None` if it fails.
    pub(crate) async fn accept(&self, connection: Io) -> Option<Io> {
        let stream = TlsAcceptor::from(self.current().server).accept(connection).await;
        let stream =
            stream.inspect_err(|error| tracing::warn!(%error, "a TLS handshake with another process failed")).ok()?;
        let client = owner_of(stream.get_ref().1.peer_certificates())?;
        Some(Io::new(stream).with_peer(Peer::Certified(Arc::new(client))))
    }

    /// The current settings. If a new file can't be used, those before stay in use.
    fn current(&self) -> Loaded {
        let mut loaded = self.loaded.lock();
        match Loaded::read(&self.files, Some(&loaded)) {
            Ok(read) => *loaded = read,
            Err(error) => {
                tracing::error!(%error, "can't read the certificate of this process again; using the former one")
            }
        }
        loaded.clone()
    }
}

impl Loaded {
    fn read(files: &TlsFiles, before: Option<&Self>) -> Result<Self, TlsFileError> {
        let TlsFiles { certificate, key, authority } = files;
        let read =
            |file: &PathBuf| std::fs::read(file).map_err(|source| TlsFileError::Read { file: file.clone(), source });
        let texts = [read(certificate)?, read(key)?, read(authority)?];
        if let Some(before) = before.filter(|before| before.texts == texts) {
            return Ok(before.clone());
        }
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&texts[0]).collect();
        let chain = chain.map_err(|error| invalid(certificate, error))?;
        let own = chain.first().ok_or_else(|| TlsFileError::NoCertificate(certificate.clone()))?;
        verify::certified(own).map_err(|error| invalid(certificate, error))?;
        let private = || PrivateKeyDer::from_pem_slice(&texts[1]).map_err(|error| invalid(key, error));
        let mut roots = RootCertStore::empty();
        for root in CertificateDer::pem_slice_iter(&texts[2]) {
            let added = root.map_err(|error| invalid(authority, error))?;
            roots.add(added).map_err(|error| invalid(authority, error))?;
        }
        if roots.is_empty() {
            return Err(TlsFileError::NoCertificate(authority.clone()));
        }
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let roots = Arc::new(roots);
        let wrong = |error: rustls::Error| invalid(key, error);
        let clients = ClientsOfCluster::new(roots.clone(), &provider).map_err(|error| invalid(authority, error))?;
        let server = ServerConfig::builder_with_provider(provider.clone());
        let server = server.with_safe_default_protocol_versions().map_err(wrong)?;
        let server = server.with_client_cert_verifier(Arc::new(clients));
        let mut server = server.with_single_cert(chain.clone(), private()?).map_err(wrong)?;
        let nodes = NodesOfCluster::new(roots, &provider).map_err(|error| invalid(authority, error))?;
        let client =
            ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().map_err(wrong)?;
        let client = client.dangerous().with_custom_certificate_verifier(Arc::new(nodes));
        let mut client = client.with_client_auth_cert(chain, private()?).map_err(wrong)?;
        server.alpn_protocols = vec![b"h2".to_vec()];
        client.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Self { texts, server: Arc::new(server), client: Arc::new(client) })
    }
}

fn invalid(file: &Path, source: impl Into<BoxError>) -> TlsFileError {
    TlsFileError::Invalid { file: file.to_owned(), source: source.into() }
}

/// What a verified chain of certificates allows its owner.
fn owner_of(chain: Option<&[CertificateDer<'_>]>) -> Option<Certified> {
    verify::certified(chain?.first()?).ok()
}

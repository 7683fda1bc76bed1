//! Mutual TLS between the processes of a cluster.
//!
//! All certificates are of one authority, and their URIs say what the processes may be: see [`Certified`](crate::Certified). The
//! names in certificates are not compared with addresses, which change whenever a pod is replaced.

mod net;
mod verify;

use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore, ServerConfig};

pub use net::TlsNet;

use verify::{ClientsOfCluster, NodesOfCluster};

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
    pub fn load(files: TlsFiles, is_required: bool) -> Result<Self, String> {
        let loaded = Mutex::new(Loaded::read(&files, None)?);
        Ok(Self { files, is_required, loaded })
    }

    /// The current settings. If a new file can't be used, those before stay in use.
    fn current(&self) -> Loaded {
        let mut loaded = self.loaded.lock();
        match Loaded::read(&self.files, Some(&loaded)) {
            Ok(read) => *loaded = read,
            Err(error) => {
                tracing::error!(error, "can't read the certificate of this process again; using the former one")
            }
        }
        loaded.clone()
    }
}

impl Loaded {
    fn read(files: &TlsFiles, before: Option<&Self>) -> Result<Self, String> {
        let TlsFiles { certificate, key, authority } = files;
        let read = |file: &PathBuf| std::fs::read(file).map_err(|error| format!("read {}: {error}", file.display()));
        let texts = [read(certificate)?, read(key)?, read(authority)?];
        if let Some(before) = before.filter(|before| before.texts == texts) {
            return Ok(before.clone());
        }
        let invalid = |file: &PathBuf, error: &dyn std::fmt::Display| format!("{}: {error}", file.display());
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&texts[0]).collect();
        let chain = chain.map_err(|error| invalid(certificate, &error))?;
        let own = chain.first().ok_or_else(|| invalid(certificate, &"there is no certificate in it"))?;
        verify::certified(own).map_err(|error| invalid(certificate, &error))?;
        let private = || PrivateKeyDer::from_pem_slice(&texts[1]).map_err(|error| invalid(key, &error));
        let mut roots = RootCertStore::empty();
        for root in CertificateDer::pem_slice_iter(&texts[2]) {
            let added = root.map_err(|error| invalid(authority, &error))?;
            roots.add(added).map_err(|error| invalid(authority, &error))?;
        }
        if roots.is_empty() {
            return Err(invalid(authority, &"there is no certificate in it"));
        }
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let roots = Arc::new(roots);
        let wrong = |error: rustls::Error| invalid(key, &error);
        let clients = ClientsOfCluster::new(roots.clone(), &provider).map_err(|error| invalid(authority, &error))?;
        let server = ServerConfig::builder_with_provider(provider.clone());
        let server = server.with_safe_default_protocol_versions().map_err(wrong)?;
        let server = server.with_client_cert_verifier(Arc::new(clients));
        let mut server = server.with_single_cert(chain.clone(), private()?).map_err(wrong)?;
        let nodes = NodesOfCluster::new(roots, &provider).map_err(|error| invalid(authority, &error))?;
        let client =
            ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().map_err(wrong)?;
        let client = client.dangerous().with_custom_certificate_verifier(Arc::new(nodes));
        let mut client = client.with_client_auth_cert(chain, private()?).map_err(wrong)?;
        server.alpn_protocols = vec![b"h2".to_vec()];
        client.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Self { texts, server: Arc::new(server), client: Arc::new(client) })
    }
}

//! One version of the files of a process, and the check of other processes by it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tower::BoxError;

use super::revoked::{Revoked, RevokedRings};
use super::verify::{self, ClientsOfCluster, NodesOfCluster, Revocations};
use super::{Expiry, TlsFileError, TlsFiles, joining, server_name};
use crate::{Certified, Role};

pub(super) struct Loaded {
    texts: [Vec<u8>; 4],
    pub(super) server: Arc<ServerConfig>,
    pub(super) client: Arc<ClientConfig>,
    pub(super) expiry: Expiry,
    /// The settings for clients that ask for a certificate, if this process is a gateway.
    pub(super) for_joining: Option<Arc<ServerConfig>>,
    pub(super) authorities: Vec<CertificateDer<'static>>,
    clients: Arc<ClientsOfCluster>,
    nodes: Arc<NodesOfCluster>,
    revocations: Arc<Revocations>,
}

/// What the other process is in a connection.
#[derive(Clone, Copy)]
pub(super) enum Side {
    Client,
    Server,
}

impl Loaded {
    /// Returns `before` if the files have not changed.
    pub(super) fn read(
        files: &TlsFiles,
        revoked_rings: &RevokedRings,
        before: Option<&Arc<Self>>,
    ) -> Result<Arc<Self>, TlsFileError> {
        let TlsFiles { certificate, key, authority, revoked } = files;
        let read =
            |file: &PathBuf| std::fs::read(file).map_err(|source| TlsFileError::Read { file: file.clone(), source });
        let texts = [read(certificate)?, read(key)?, read(authority)?, revoked.as_ref().map_or(Ok(Vec::new()), read)?];
        if let Some(before) = before.filter(|before| before.texts == texts) {
            return Ok(before.clone());
        }
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&texts[0]).collect();
        let chain = chain.map_err(|error| invalid(certificate, error))?;
        let own = chain.first().ok_or_else(|| TlsFileError::NoCertificate(certificate.clone()))?;
        let owner = verify::certified(own).map_err(|error| invalid(certificate, error))?;
        let private = || PrivateKeyDer::from_pem_slice(&texts[1]).map_err(|error| invalid(key, error));
        let parse = |file: &PathBuf| Revoked::parse(&texts[3]).map_err(|error| invalid(file, error));
        let of_file = revoked.as_ref().map(parse).transpose()?.unwrap_or_default();
        let revocations = Arc::new(Revocations { of_file, of_meta: revoked_rings.clone() });
        let mut expiry = Expiry { certificate_s: verify::expiry_s(&chain), authority_s: i64::MIN };
        let mut roots = RootCertStore::empty();
        let mut authorities = Vec::new();
        for root in CertificateDer::pem_slice_iter(&texts[2]) {
            let added = root.map_err(|error| invalid(authority, error))?;
            // A bundle may keep a former authority beside the new one.
            expiry.authority_s = expiry.authority_s.max(verify::expiry_s(std::slice::from_ref(&added)));
            authorities.push(added.clone());
            roots.add(added).map_err(|error| invalid(authority, error))?;
        }
        if roots.is_empty() {
            return Err(TlsFileError::NoCertificate(authority.clone()));
        }
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let roots = Arc::new(roots);
        let wrong = |error: rustls::Error| invalid(key, error);
        let clients = ClientsOfCluster::new(roots.clone(), revocations.clone(), &provider)
            .map(Arc::new)
            .map_err(|error| invalid(authority, error))?;
        let server = ServerConfig::builder_with_provider(provider.clone());
        let server = server.with_safe_default_protocol_versions().map_err(wrong)?;
        let mut for_joining =
            server.clone().with_no_client_auth().with_single_cert(chain.clone(), private()?).map_err(wrong)?;
        for_joining.alpn_protocols = vec![joining::PROTOCOL.to_vec()];
        let server = server.with_client_cert_verifier(clients.clone());
        let mut server = server.with_single_cert(chain.clone(), private()?).map_err(wrong)?;
        let nodes = NodesOfCluster::new(roots, &provider).map(Arc::new).map_err(|error| invalid(authority, error))?;
        let client =
            ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().map_err(wrong)?;
        let client = client.dangerous().with_custom_certificate_verifier(nodes.clone());
        let mut client = client.with_client_auth_cert(chain, private()?).map_err(wrong)?;
        // A resumed session skips the verifier, so a client would not learn that its certificate is refused.
        server.send_tls13_tickets = 0;
        server.alpn_protocols = vec![b"h2".to_vec()];
        client.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Arc::new(Self {
            texts,
            server: Arc::new(server),
            client: Arc::new(client),
            expiry,
            for_joining: owner.is_any(&[Role::Gateway]).then(|| Arc::new(for_joining)),
            authorities,
            clients,
            nodes,
            revocations,
        }))
    }

    /// What the certificates of another process allow at present.
    pub(super) fn owner_of(&self, chain: &[CertificateDer<'_>], side: Side) -> Result<Certified, rustls::Error> {
        self.owner_at(chain, side, UnixTime::now())
    }

    pub(super) fn owner_at(
        &self,
        chain: &[CertificateDer<'_>],
        side: Side,
        at: UnixTime,
    ) -> Result<Certified, rustls::Error> {
        let (own, intermediates) = chain.split_first().ok_or(rustls::Error::NoCertificatesPresented)?;
        match side {
            Side::Client => self.clients.verify_client_cert(own, intermediates, at).map(drop),
            Side::Server => self.nodes.verify_server_cert(own, intermediates, &server_name(), &[], at).map(drop),
        }?;
        self.revocations.check(own)
    }

    pub(super) fn check_issued(&self, chain: &[CertificateDer<'_>]) -> Result<(), rustls::Error> {
        let (own, intermediates) = chain.split_first().ok_or(rustls::Error::NoCertificatesPresented)?;
        self.clients.chains.verify_client_cert(own, intermediates, UnixTime::now())?;
        self.revocations.check_file(own).map(drop)
    }
}

fn invalid(file: &Path, source: impl Into<BoxError>) -> TlsFileError {
    TlsFileError::Invalid { file: file.to_owned(), source: source.into() }
}

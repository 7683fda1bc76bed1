//! Conversion of TLS settings to those of the TLS library.

mod authorities;
mod chain;
mod pem;
mod trust_all;

use std::io;
use std::path::Path;
use std::sync::Arc;

use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::{default_provider, kx_group};
use rustls::pki_types::ServerName;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{AlertDescription, ClientConfig, SupportedProtocolVersion};
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;

use crate::config::{TlsConfig, TlsVersion};
use crate::error::HttpError;
use crate::source::Source;
use authorities::Authorities;
use trust_all::TrustAll;

/// The certificates and keys of the settings, as last read.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Pem {
    ca: Option<Vec<u8>>,
    identity: Option<(Vec<u8>, Vec<u8>)>,
}

impl Pem {
    /// Reads the files that the settings name.
    pub(crate) fn read(settings: &TlsConfig) -> Result<Self, HttpError> {
        let ca = settings.ca.as_ref().map(|ca| read(ca, "CA cert")).transpose()?;
        let identity = match &settings.identity {
            Some((cert, key)) => Some((read(cert, "client cert")?, read(key, "client key")?)),
            None => None,
        };
        Ok(Self { ca, identity })
    }
}

/// Whether any setting is in a file, which may change.
pub(crate) fn has_files(settings: &TlsConfig) -> bool {
    let identity = settings.identity.iter().flat_map(|(cert, key)| [cert, key]);
    settings.ca.iter().chain(identity).any(|source| matches!(source, Source::File(_)))
}

fn read(source: &Source, what: &'static str) -> Result<Vec<u8>, HttpError> {
    match source {
        Source::Text(text) => Ok(text.as_bytes().to_vec()),
        Source::File(path) => {
            std::fs::read(path).map_err(|error| HttpError::file(what, Path::to_path_buf(path), error))
        }
    }
}

/// The library's settings. Reads the system's authorities if the settings name none, which takes some milliseconds.
pub(crate) fn client_config(settings: &TlsConfig, pem: &Pem, enable_http2: bool) -> Result<ClientConfig, HttpError> {
    let fail = |error: rustls::Error| HttpError::TlsSettings(error.to_string());
    // Passed to each client instead of installed for the process: that choice belongs to the program that uses this crate.
    let provider = Arc::new(provider());
    let builder = ClientConfig::builder_with_provider(provider.clone());
    let builder = builder.with_protocol_versions(&versions(settings)?).map_err(fail)?;
    let verifier: Arc<dyn ServerCertVerifier> = if settings.insecure_skip_verify {
        Arc::new(TrustAll)
    } else {
        Arc::new(Authorities::new(pem.ca.as_deref(), provider.clone())?)
    };
    let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
    let mut config = match &pem.identity {
        Some((cert, key)) => {
            let identity = client_identity(cert, key, &provider)?;
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity)))
        }
        None => builder.with_no_client_auth(),
    };
    if enable_http2 {
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    }
    Ok(config)
}

/// The library's algorithms, without the post-quantum key exchange.
///
/// Wherever that exchange stands in the list, the library sends a key of over a kilobyte for it in the first message of a
/// handshake. Some old servers drop a message of that size.
fn provider() -> CryptoProvider {
    let kx_groups = vec![kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1];
    CryptoProvider { kx_groups, ..default_provider() }
}

/// The certificates and the key of a client, from their PEM texts.
///
/// The library would compare them with a parser that knows only version 3 of X.509. But `openssl x509 -req` of OpenSSL 3.0 makes
/// certificates of version 1, and a client only has to send its certificate.
fn client_identity(cert: &[u8], key: &[u8], provider: &CryptoProvider) -> Result<CertifiedKey, HttpError> {
    let fail = |why: String| HttpError::TlsSettings(format!("unable to use client cert and key: {why}"));
    let chain = pem::certificates(cert, "client cert")?;
    let key =
        provider.key_provider.load_private_key(pem::private_key(key)?).map_err(|error| fail(error.to_string()))?;
    let (_, own) = X509Certificate::from_der(&chain[0]).map_err(|error| fail(error.to_string()))?;
    if key.public_key().is_some_and(|public| *public != *own.public_key().raw) {
        return Err(fail("private key does not match public key".to_owned()));
    }
    Ok(CertifiedKey::new(chain, key))
}

/// The versions that the settings allow: at least one.
pub(crate) fn versions(settings: &TlsConfig) -> Result<Vec<&'static SupportedProtocolVersion>, HttpError> {
    let known = [(TlsVersion::Tls12, &rustls::version::TLS12), (TlsVersion::Tls13, &rustls::version::TLS13)];
    let is_allowed = |version| {
        settings.min_version.is_none_or(|min| version >= min) && settings.max_version.is_none_or(|max| version <= max)
    };
    let versions: Vec<_> = known.into_iter().filter(|(version, _)| is_allowed(*version)).map(|(_, it)| it).collect();
    if versions.is_empty() {
        return Err(HttpError::TlsSettings("only TLS 1.2 and 1.3 are spoken, and neither is allowed".to_owned()));
    }
    Ok(versions)
}

/// The name to expect in a server's certificate and to send as SNI.
pub(crate) fn server_name(name: &str) -> io::Result<ServerName<'static>> {
    let bare = name.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(name);
    ServerName::try_from(bare.to_owned()).map_err(|_| io::Error::other(format!("{name:?} is no name of a server")))
}

/// The usual reason why a server aborts a handshake.
#[derive(Debug, thiserror::Error)]
#[error(
    "the server may support only TLS 1.1 and older, or only cipher suites in CBC mode, which are not supported here"
)]
struct Outdated(#[source] io::Error);

/// Adds the probable reason to the error of a handshake that the server refused.
pub(crate) fn explain(error: io::Error) -> io::Error {
    let is_refusal = match error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::PeerIncompatible(_)) => true,
        Some(rustls::Error::AlertReceived(alert)) => matches!(
            alert,
            AlertDescription::HandshakeFailure
                | AlertDescription::ProtocolVersion
                | AlertDescription::InsufficientSecurity
        ),
        // Windows closes the connection instead of sending an alert.
        _ => matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset),
    };
    if is_refusal { io::Error::other(Outdated(error)) } else { error }
}

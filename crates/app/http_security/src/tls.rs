//! TLS on connections to the server.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use access::CertificateNames;
use config::web::{ClientAuth, TlsServer, WebConfig};
use http_client::TlsVersion;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::{NamedGroup, ServerConfig, SupportedProtocolVersion};
use stdx::Instant;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::server::TlsStream;
use tokio_rustls::{FallibleAccept, TlsAcceptor};

use crate::client_certificates::{ClientCertificates, user_names_of};
use crate::error::InvalidWebConfig;
use crate::file::WebSecurity;

/// Go's answer to a client that does not speak TLS.
const PLAIN_TEXT: &[u8] = b"HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";
/// How often the certificate of a client is checked while its connection is read.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The certificates and the key of the server, and the authorities of its clients, as PEM.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Material {
    certificate: Vec<u8>,
    key: Vec<u8>,
    authorities: Option<Vec<u8>>,
}

impl Material {
    pub(crate) fn read(settings: &TlsServer) -> Result<Self, InvalidWebConfig> {
        let text = |inline: &str, file: &config::values::FilePath, setting| {
            if file.is_empty() {
                return Ok(inline.as_bytes().to_vec());
            }
            let path = file.as_str();
            std::fs::read(path).map_err(|error| InvalidWebConfig::ReadPem(setting, path.into(), error))
        };
        let has_authorities = !(settings.client_ca.is_empty() && settings.client_ca_file.is_empty());
        let authorities = || text(&settings.client_ca, &settings.client_ca_file, "client_ca_file");
        Ok(Self {
            certificate: text(&settings.cert, &settings.cert_file, "cert_file")?,
            key: text(settings.key.reveal(), &settings.key_file, "key_file")?,
            authorities: if has_authorities { Some(authorities()?) } else { None },
        })
    }
}

/// The settings of connections.
#[derive(Clone)]
pub(crate) struct Settings {
    rustls: Arc<ServerConfig>,
    verifies_clients: bool,
    verifier: Option<Arc<ClientCertificates>>,
    pub(crate) expiry_s: Option<i64>,
}

pub(crate) fn server_config(config: &WebConfig, material: &Material) -> Result<Settings, InvalidWebConfig> {
    let settings = &config.tls;
    let provider = Arc::new(provider(settings)?);
    let builder = ServerConfig::builder_with_provider(provider.clone());
    let builder = builder.with_protocol_versions(&versions(settings)?).map_err(InvalidWebConfig::CipherSuites)?;
    let verifier = match settings.client_auth_type {
        ClientAuth::None => None,
        _ => Some(Arc::new(ClientCertificates::new(settings, material.authorities.as_deref(), &provider)?)),
    };
    let builder = match verifier.clone() {
        None => builder.with_no_client_auth(),
        Some(verifier) => builder.with_client_cert_verifier(verifier),
    };
    let chain: Vec<_> = CertificateDer::pem_slice_iter(&material.certificate).filter_map(Result::ok).collect();
    let parsed = chain.first().and_then(|own| x509_parser::parse_x509_certificate(own).ok());
    let expiry_s = parsed.map(|(_, own)| own.validity().not_after.timestamp());
    let key = PrivateKeyDer::from_pem_slice(&material.key).map_err(|error| InvalidWebConfig::KeyPair(error.into()))?;
    let mut built = builder.with_single_cert(chain, key).map_err(|error| InvalidWebConfig::KeyPair(error.into()))?;
    built.alpn_protocols = vec![b"http/1.1".to_vec()];
    if config.http.http2 {
        built.alpn_protocols.insert(0, b"h2".to_vec());
    }
    let verifies_clients =
        matches!(settings.client_auth_type, ClientAuth::VerifyIfGiven | ClientAuth::RequireAndVerify);
    // Without authorities of its own the server trusts those of the system, which sign for anybody.
    Ok(Settings {
        rustls: Arc::new(built),
        verifies_clients: verifies_clients && material.authorities.is_some(),
        verifier,
        expiry_s,
    })
}

fn versions(settings: &TlsServer) -> Result<Vec<&'static SupportedProtocolVersion>, InvalidWebConfig> {
    let known = [(TlsVersion::Tls12, &rustls::version::TLS12), (TlsVersion::Tls13, &rustls::version::TLS13)];
    let is_allowed = |version: TlsVersion| {
        settings.min_version.0.is_none_or(|min| version >= min)
            && settings.max_version.0.is_none_or(|max| version <= max)
    };
    let versions: Vec<_> = known.into_iter().filter(|(version, _)| is_allowed(*version)).map(|(_, it)| it).collect();
    if versions.is_empty() {
        return Err(InvalidWebConfig::NoVersion);
    }
    Ok(versions)
}

/// The cipher suites and curves that the settings allow.
fn provider(settings: &TlsServer) -> Result<CryptoProvider, InvalidWebConfig> {
    let mut provider = rustls::crypto::aws_lc_rs::default_provider();
    if !settings.cipher_suites.is_empty() {
        // The setting is for TLS 1.2; the suites of TLS 1.3 can't be configured.
        provider.cipher_suites.retain(|suite| {
            let name = format!("{:?}", suite.suite());
            name.starts_with("TLS13_") || settings.cipher_suites.iter().any(|cipher| cipher.0 == name)
        });
    }
    if !settings.curve_preferences.is_empty() {
        let group = |name: &str| match name {
            "CurveP256" => NamedGroup::secp256r1,
            "CurveP384" => NamedGroup::secp384r1,
            "CurveP521" => NamedGroup::secp521r1,
            _ => NamedGroup::X25519,
        };
        let known = provider.kx_groups.clone();
        let wanted = settings.curve_preferences.iter().map(|curve| group(&curve.0));
        provider.kx_groups = wanted.filter_map(|name| known.iter().find(|it| it.name() == name).copied()).collect();
        if provider.kx_groups.is_empty() {
            return Err(InvalidWebConfig::NoCurve);
        }
    }
    Ok(provider)
}

/// A connection with or without TLS. The handshake takes place when the connection is read for the first time.
pub enum Connection<C> {
    /// Plain text.
    Plain(C),
    /// The handshake is not finished.
    Handshake(Box<FallibleAccept<C>>, ClientCheck),
    /// TLS.
    Tls(Box<TlsStream<C>>, ClientCheck),
    /// The client does not speak TLS: the rest of the answer is being sent.
    Refused(C, &'static [u8]),
    /// The connection was refused, or can't be accepted by the current settings.
    Closed,
}

/// Checks the client of an open connection again, since its authority may be removed and its certificate may expire.
#[derive(Clone)]
pub struct ClientCheck {
    security: WebSecurity,
    /// Whether the handshake verifies a certificate of the client.
    is_verified: bool,
    due: Instant,
}

impl ClientCheck {
    fn passes(&mut self, chain: &[CertificateDer<'_>]) -> bool {
        let clock = self.security.clock();
        if clock.now() < self.due {
            return true;
        }
        self.due = clock.now() + CHECK_INTERVAL;
        let settings = match self.security.tls() {
            Ok(Some(settings)) => settings,
            Ok(None) => return true,
            // The last authority may have been removed. New connections report the error.
            Err(_) => return !self.is_verified,
        };
        let now = UnixTime::since_unix_epoch(Duration::from_millis(clock.wall_ms().unsigned_abs()));
        let accepts = |verifier: Arc<ClientCertificates>| match chain.split_first() {
            Some((own, intermediates)) => verifier.verify_client_cert(own, intermediates, now).is_ok(),
            None => !verifier.client_auth_mandatory(),
        };
        settings.verifies_clients == self.is_verified && settings.verifier.is_none_or(accepts)
    }
}

impl WebSecurity {
    /// Adds TLS to a new connection, if the settings say so.
    pub fn accept<C: AsyncRead + AsyncWrite + Unpin>(&self, connection: C) -> Connection<C> {
        match self.tls() {
            Ok(None) => Connection::Plain(connection),
            Ok(Some(settings)) => {
                let accept = TlsAcceptor::from(settings.rustls).accept(connection);
                // The handshake of a resumed session checks no certificate.
                let due =
                    self.clock().now() + if settings.verifier.is_some() { Duration::ZERO } else { CHECK_INTERVAL };
                let check = ClientCheck { security: self.clone(), is_verified: settings.verifies_clients, due };
                Connection::Handshake(Box::new(accept.into_fallible()), check)
            }
            Err(error) => {
                tracing::error!(%error, "the web configuration can't be used, so no connection is accepted");
                Connection::Closed
            }
        }
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> Connection<C> {
    /// The names in the certificate of the client, after the handshake, if the authority of the web configuration has signed it.
    pub fn certificate_names(&self) -> Option<CertificateNames> {
        let Self::Tls(stream, ClientCheck { is_verified: true, .. }) = self else { return None };
        Some(CertificateNames(user_names_of(stream.get_ref().1.peer_certificates()?.first()?).into()))
    }

    /// The connection below TLS, while it is open.
    pub fn inner(&self) -> Option<&C> {
        match self {
            Self::Plain(inner) => Some(inner),
            Self::Tls(stream, _) => Some(stream.get_ref().0),
            Self::Handshake(..) | Self::Refused(..) | Self::Closed => None,
        }
    }

    /// Finishes the handshake.
    fn poll_open(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            match self {
                Self::Plain(_) | Self::Tls(..) => return Poll::Ready(Ok(())),
                Self::Closed => return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into())),
                Self::Handshake(accept, check) => {
                    *self = match ready!(Pin::new(&mut **accept).poll(cx)) {
                        Ok(stream) => Self::Tls(Box::new(stream), check.clone()),
                        Err((error, connection)) if is_plain_text(&error) => Self::Refused(connection, PLAIN_TEXT),
                        Err((error, _)) if is_distrust(&error) => {
                            tracing::warn!(%error, "a client and the web server do not accept each other's certificates");
                            Self::Closed
                        }
                        Err((error, _)) => {
                            tracing::debug!(%error, "a TLS handshake failed");
                            Self::Closed
                        }
                    };
                }
                Self::Refused(connection, rest) if !rest.is_empty() => {
                    let written = ready!(Pin::new(connection).poll_write(cx, rest))?;
                    *rest = &rest[written..];
                }
                Self::Refused(connection, _) => {
                    ready!(Pin::new(connection).poll_shutdown(cx))?;
                    *self = Self::Closed;
                }
            }
        }
    }
}

/// Whether one side has refused the other. Probes that only open a connection fail otherwise.
fn is_distrust(error: &io::Error) -> bool {
    use rustls::Error::{AlertReceived, InvalidCertificate, NoCertificatesPresented};
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    matches!(cause, Some(AlertReceived(_) | InvalidCertificate(_) | NoCertificatesPresented))
}

/// Whether the first bytes of a client were no TLS.
fn is_plain_text(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    matches!(cause, Some(rustls::Error::InvalidMessage(_)))
}

impl<C: AsyncRead + AsyncWrite + Unpin> AsyncRead for Connection<C> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_open(cx))?;
        if let Self::Tls(stream, check) = &mut *self
            && !check.passes(stream.get_ref().1.peer_certificates().unwrap_or_default())
        {
            tracing::info!("a connection is closed, because the web configuration does not accept its client any more");
            *self = Self::Closed;
        }
        match &mut *self {
            Self::Plain(connection) => Pin::new(connection).poll_read(cx, buffer),
            Self::Tls(stream, _) => Pin::new(stream).poll_read(cx, buffer),
            _ => Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into())),
        }
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Connection<C> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_open(cx))?;
        match &mut *self {
            Self::Plain(connection) => Pin::new(connection).poll_write(cx, bytes),
            Self::Tls(stream, _) => Pin::new(stream).poll_write(cx, bytes),
            _ => Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into())),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut *self {
            Self::Plain(connection) => Pin::new(connection).poll_flush(cx),
            Self::Tls(stream, _) => Pin::new(stream).poll_flush(cx),
            _ => Poll::Ready(Ok(())),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut *self {
            Self::Plain(connection) => Pin::new(connection).poll_shutdown(cx),
            Self::Tls(stream, _) => Pin::new(stream).poll_shutdown(cx),
            _ => Poll::Ready(Ok(())),
        }
    }
}

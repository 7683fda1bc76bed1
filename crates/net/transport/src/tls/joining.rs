//! Connections of clients that ask a gateway for a certificate. Only the gateway is authenticated.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::AsyncReadExt;
use tokio_rustls::TlsConnector;
use tokio_util::sync::CancellationToken;
use tower::BoxError;

use super::verify::{self, NodesOfCluster};
use crate::{Io, Listener, Net, Peer, Role, Uplink};

/// The application protocol (ALPN) of such a connection. It carries gRPC like all others.
pub(super) const PROTOCOL: &[u8] = b"ringwood-join";
/// How much a client may send. A request has less than a kilobyte.
const LIMIT_BYTES: u64 = 16 << 10;
/// How long a connection may be open, in seconds.
const LIMIT_S: u64 = 15;
/// How many may be open. A further one closes the oldest.
const CONNECTIONS: usize = 256;

/// The open connections of a gateway, each with the second at which it ends.
#[derive(Default)]
pub(super) struct JoiningClients(Mutex<VecDeque<(u64, CancellationToken)>>);

impl JoiningClients {
    /// Limits a connection. Its client has no role, so that every check of a permission refuses it.
    pub(super) fn admit(&self, connection: Io) -> Io {
        let severed = CancellationToken::new();
        let mut open = self.0.lock();
        open.retain(|(_, severed)| !severed.is_cancelled());
        if open.len() >= CONNECTIONS
            && let Some((_, oldest)) = open.pop_front()
        {
            tracing::warn!(limit = CONNECTIONS, "closing a connection, because too many clients ask for a certificate");
            oldest.cancel();
        }
        open.push_back((UnixTime::now().as_secs() + LIMIT_S, severed.clone()));
        let (reader, writer) = tokio::io::split(connection);
        let limited = Io::new(tokio::io::join(reader.take(LIMIT_BYTES), writer));
        limited.with_peer(Peer::Certified(Arc::default())).severable(severed.clone(), severed.drop_guard())
    }

    pub(super) fn close_overdue(&self) {
        let now_s = UnixTime::now().as_secs();
        self.0.lock().iter().filter(|(end_s, _)| *end_s < now_s).for_each(|(_, severed)| severed.cancel());
    }
}

/// Connects to gateways without a certificate, and never in plain text.
pub struct JoiningNet {
    config: Arc<ClientConfig>,
    uplink: Uplink,
}

impl JoiningNet {
    /// Accepts the gateways of these authorities.
    ///
    /// # Errors
    /// If there is none, or one is invalid.
    pub fn new(authorities: Vec<CertificateDer<'_>>, uplink: Uplink) -> Result<Self, BoxError> {
        let mut roots = RootCertStore::empty();
        authorities.into_iter().try_for_each(|authority| roots.add(authority))?;
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let nodes = Arc::new(NodesOfCluster::new(Arc::new(roots), &provider)?);
        let config = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
        let mut config = config.dangerous().with_custom_certificate_verifier(nodes).with_no_client_auth();
        config.alpn_protocols = vec![PROTOCOL.to_vec()];
        Ok(Self { config: Arc::new(config), uplink })
    }

    async fn handshake(&self, name: ServerName<'static>, connection: Io) -> io::Result<Io> {
        let stream = TlsConnector::from(self.config.clone()).connect(name, connection).await?;
        // Every edge cluster has a certificate of the authority, and must not receive the tokens of others.
        match stream.get_ref().1.peer_certificates().and_then(<[_]>::first).map(verify::certified) {
            Some(Ok(server)) if server.is_any(&[Role::Gateway]) => Ok(Io::new(stream)),
            _ => {
                Err(io::Error::new(io::ErrorKind::InvalidData, "the server does not have the certificate of a gateway"))
            }
        }
    }
}

impl Net for JoiningNet {
    fn listen<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        async { Err(io::ErrorKind::Unsupported.into()) }.boxed()
    }

    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Io>> {
        let secured = self.uplink.secure(address, |name, connection| self.handshake(name, connection));
        async { secured.await.map_err(|failure| failure.error) }.boxed()
    }

    fn uplink(&self) -> Option<&Uplink> {
        Some(&self.uplink)
    }
}

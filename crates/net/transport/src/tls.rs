//! Mutual TLS between the processes of a cluster.
//!
//! All certificates are of one authority, and their URIs say what the processes may be: see [`Certified`](crate::Certified). The
//! names in certificates are not compared with addresses, which change whenever a pod is replaced.

pub(crate) mod failure;
mod joining;
mod loaded;
mod net;
mod params;
mod revoked;
mod verify;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::Acceptor;
use stdx::{Classified, ErrorClass};
use tokio_rustls::{LazyConfigAcceptor, TlsConnector};
use tokio_util::sync::CancellationToken;
use tower::BoxError;

pub use joining::JoiningNet;
pub use net::TlsNet;
pub use params::{certificate_params, process_params};

use crate::net::Io;
use crate::peer::{Certified, Peer};
use joining::JoiningClients;
use loaded::{Loaded, Side};
use revoked::RevokedRings;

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
    /// The list of the rings and serial numbers whose certificates are refused.
    pub revoked: Option<PathBuf>,
}

/// When the certificates of a process expire, in seconds since the epoch.
#[derive(Clone, Copy, Debug)]
pub struct Expiry {
    /// Its own.
    pub certificate_s: i64,
    /// That of the authority.
    pub authority_s: i64,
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
    loaded: Mutex<Arc<Loaded>>,
    /// Whether the last attempt to read the files has failed.
    is_outdated: AtomicBool,
    connections: Mutex<Vec<Open>>,
    revoked_rings: RevokedRings,
    joining: JoiningClients,
}

/// A connection whose other process was verified.
struct Open {
    chain: Vec<CertificateDer<'static>>,
    side: Side,
    owner: Arc<Certified>,
    /// The verification holds for these files, until this time in seconds.
    verified_by: Arc<Loaded>,
    expiry_s: i64,
    /// Closes the connection, and is canceled when that is dropped.
    severed: CancellationToken,
}

impl ClusterTls {
    /// Loads the files.
    ///
    /// # Errors
    /// If one can't be read or used; the message names it.
    pub fn load(files: TlsFiles, is_required: bool) -> Result<Self, TlsFileError> {
        let revoked_rings = RevokedRings::default();
        let loaded = Mutex::new(Loaded::read(&files, &revoked_rings, None)?);
        Ok(Self {
            files,
            is_required,
            loaded,
            is_outdated: AtomicBool::new(false),
            connections: Mutex::default(),
            revoked_rings,
            joining: JoiningClients::default(),
        })
    }

    /// Refuses the certificates of the `revoked` rings, and those of other keys than the `only_keys` of a ring, in addition to those
    /// of the file. [`Self::check_again`] closes their connections.
    pub fn set_revoked_rings(&self, revoked: &[String], only_keys: &BTreeMap<String, String>) {
        self.revoked_rings.set(revoked, only_keys);
    }

    /// When the certificates in use expire.
    pub fn expiry(&self) -> Expiry {
        self.loaded.lock().expiry
    }

    /// The certificates of the trusted authorities.
    pub fn authorities(&self) -> Vec<CertificateDer<'static>> {
        self.current().authorities.clone()
    }

    /// What certificates have allowed a client, which may have expired since.
    ///
    /// # Errors
    /// If their authority is not trusted, or they are revoked.
    pub fn check_former_client(&self, chain: &[CertificateDer<'_>]) -> Result<Certified, rustls::Error> {
        let last_valid = Duration::from_secs(verify::expiry_s(chain).max(0).unsigned_abs());
        let at = UnixTime::now().min(UnixTime::since_unix_epoch(last_valid));
        self.current().owner_at(chain, Side::Client, at)
    }

    /// Checks new certificates as the handshake of a client would, apart from what meta has revoked: its leader decides that.
    ///
    /// # Errors
    /// Why they are refused.
    pub fn check_issued(&self, chain: &[CertificateDer<'_>]) -> Result<(), rustls::Error> {
        self.current().check_issued(chain)
    }

    /// Reads the files again, and closes the connections that a handshake would refuse. It blocks.
    pub fn check_again(&self) -> Expiry {
        let loaded = self.current();
        let now_s = UnixTime::now().as_secs().cast_signed();
        // Handshakes go on meanwhile.
        let mut connections = std::mem::take(&mut *self.connections.lock());
        connections.retain(|open| !open.severed.is_cancelled());
        let is_due = |it: &Open| {
            !Arc::ptr_eq(&it.verified_by, &loaded) || now_s > it.expiry_s || self.revoked_rings.has(&it.owner)
        };
        for open in connections.iter_mut().filter(|it| is_due(it)) {
            open.verified_by = loaded.clone();
            if let Err(error) = loaded.owner_of(&open.chain, open.side) {
                let certificate = open.owner.certificate_name();
                tracing::warn!(certificate, %error, "closing a connection, because its certificate is not accepted any more");
                open.severed.cancel();
            }
        }
        self.connections.lock().append(&mut connections);
        self.joining.close_overdue();
        loaded.expiry
    }

    /// Whether the files are invalid, so that an earlier version of them is in use.
    pub fn is_outdated(&self) -> bool {
        self.is_outdated.load(Ordering::Relaxed)
    }

    /// The handshake of a client. It fails unless `is_expected` accepts the certificate of the server.
    pub(crate) async fn connect(
        &self,
        name: ServerName<'static>,
        connection: Io,
        is_expected: &(dyn Fn(&Certified) -> bool + Sync),
    ) -> io::Result<Io> {
        let stream = TlsConnector::from(self.current().client.clone()).connect(name, connection).await?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
        let connection = self.admit(Io::new(stream), chain, Side::Server)?;
        match connection.peer() {
            Peer::Certified(server) if is_expected(server) => Ok(connection),
            _ => Err(io::Error::new(io::ErrorKind::InvalidData, verify::refused())),
        }
    }

    /// The handshake of a server; `None` if it fails.
    pub(crate) async fn accept(&self, connection: Io) -> Option<Io> {
        let client = connection.client().map(tracing::field::display);
        let admitted = self.handshake(connection).await;
        match &admitted {
            // An operator has ordered this refusal, and may have no way to stop the client.
            Err(error) if failure::cause(error) == Some(&rustls::CertificateError::Revoked.into()) => {
                tracing::info!(client, %error, "refused a TLS handshake with a revoked certificate");
            }
            Err(error) => {
                let cause = failure::distrust(error);
                tracing::warn!(client, %error, cause, "a TLS handshake with another process failed");
            }
            Ok(_) => {}
        }
        admitted.ok()
    }

    async fn handshake(&self, connection: Io) -> io::Result<Io> {
        let begun = LazyConfigAcceptor::new(Acceptor::default(), connection).await?;
        let loaded = self.current();
        let is_joining =
            begun.client_hello().alpn().is_some_and(|mut offered| offered.any(|it| it == joining::PROTOCOL));
        if let Some(config) = loaded.for_joining.clone().filter(|_| is_joining) {
            return Ok(self.joining.admit(Io::new(begun.into_stream(config).await?)));
        }
        let stream = begun.into_stream(loaded.server.clone()).await?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
        self.admit(Io::new(stream), chain, Side::Client)
    }

    /// Checks the other process after a handshake, which verifies nothing if it resumes a session.
    fn admit(&self, connection: Io, chain: Vec<CertificateDer<'static>>, side: Side) -> io::Result<Io> {
        let verified_by = self.loaded.lock().clone();
        let owner =
            verified_by.owner_of(&chain, side).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        let owner = Arc::new(owner);
        let severed = CancellationToken::new();
        let connection = connection.with_peer(Peer::Certified(owner.clone()));
        let connection = connection.severable(severed.clone(), severed.clone().drop_guard());
        self.connections.lock().push(Open {
            expiry_s: verify::expiry_s(&chain),
            chain,
            side,
            owner,
            verified_by,
            severed,
        });
        Ok(connection)
    }

    /// The current settings. If a new file can't be used, those before stay in use.
    fn current(&self) -> Arc<Loaded> {
        let mut loaded = self.loaded.lock();
        let read = Loaded::read(&self.files, &self.revoked_rings, Some(&loaded));
        let was_outdated = self.is_outdated.swap(read.is_err(), Ordering::Relaxed);
        match read {
            Ok(read) => *loaded = read,
            Err(_) if was_outdated => {}
            Err(error) => {
                tracing::error!(%error, "can't read the TLS files of this process again; using the former ones")
            }
        }
        loaded.clone()
    }
}

/// The name is not compared: see the module.
pub(crate) fn server_name() -> ServerName<'static> {
    ServerName::try_from("ringwood").expect("it is a valid name")
}

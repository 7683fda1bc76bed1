//! The TLS port.

use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONNECTION, CONTENT_TYPE};
use http::request::Parts;
use http::{HeaderValue, Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use rustls::ServerConfig;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::NoClientAuth;
use rustls::server::danger::ClientCertVerifier;
use serde_json::Value;
use stdx::Tasks;
use telemetry::{Counter, Family, Registry};
use tokio::sync::Semaphore;
use tokio_rustls::TlsAcceptor;
use transport::{Io, Listener};

use crate::Config;
use crate::authentication::{Authenticator, Unauthenticated};
use crate::service::Service;
use crate::status::Status;

/// How many connections are open at once. Further ones wait.
const MAX_CONNECTIONS: usize = 512;
/// How long a client has for the handshake, and one without a certificate for its request.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a connection may be idle: longer than the API server keeps one.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a request may take. The API server waits no longer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// How long requests may continue when the process stops.
const GRACE: Duration = Duration::from_secs(5);

/// Serves connections.
pub(crate) struct Server {
    service: Arc<Service>,
    authenticator: Arc<Authenticator>,
    tasks: Tasks,
    requests: Family<[(&'static str, String); 1], Counter>,
}

/// Why a connection can't be accepted.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TlsError {
    #[error("read {0}: {1}")]
    Read(PathBuf, #[source] pem::Error),
    #[error("use {certificate} with {key}: {source}")]
    KeyPair { certificate: PathBuf, key: PathBuf, source: Box<rustls::Error> },
    #[error(transparent)]
    Client(#[from] Unauthenticated),
    #[error("the TLS handshake timed out")]
    Timeout,
    #[error("TLS handshake: {0}")]
    Handshake(#[source] std::io::Error),
}

/// Fails if no connection could be accepted with the present files.
pub(crate) fn check_certificate(config: &Config) -> Result<(), TlsError> {
    tls(config, Arc::new(NoClientAuth)).map(drop)
}

fn tls(config: &Config, verifier: Arc<dyn ClientCertVerifier>) -> Result<ServerConfig, TlsError> {
    let chain = CertificateDer::pem_file_iter(&config.certificate).and_then(Iterator::collect);
    let chain = chain.map_err(|error| TlsError::Read(config.certificate.clone(), error))?;
    let key = PrivateKeyDer::from_pem_file(&config.key).map_err(|error| TlsError::Read(config.key.clone(), error))?;
    ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .and_then(|builder| builder.with_client_cert_verifier(verifier).with_single_cert(chain, key))
        .map_err(|error| TlsError::KeyPair {
            certificate: config.certificate.clone(),
            key: config.key.clone(),
            source: Box::new(error),
        })
}

impl Server {
    pub(crate) fn new(
        service: Arc<Service>,
        authenticator: Arc<Authenticator>,
        tasks: Tasks,
        registry: &Registry,
    ) -> Self {
        let help = "Total number of requests to the metrics APIs of Kubernetes, by status code.";
        let requests = registry.register_family("metrics_api_requests", help, ["code"], Family::default());
        Self { service, authenticator, tasks, requests }
    }

    pub(crate) async fn accept(self: Arc<Self>, mut listener: Box<dyn Listener>) {
        let places = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        loop {
            let place = places.clone().acquire_owned().await.expect("the semaphore is never closed");
            let Ok(io) = listener.accept().await else { return };
            let server = self.clone();
            self.tasks.spawn("metrics-api-connection", async move {
                if let Err(why) = server.serve(io).await {
                    tracing::warn!(%why, "the metrics APIs refused a connection");
                }
                drop(place);
            });
        }
    }

    async fn serve(&self, io: Io) -> Result<(), TlsError> {
        let clock = &self.service.clock;
        let trust = self.authenticator.trust()?;
        let acceptor = TlsAcceptor::from(Arc::new(tls(&self.service.config, trust.verifier.clone())?));
        let handshake = tokio::select! {
            handshake = clock.timeout(HANDSHAKE_TIMEOUT, acceptor.accept(io)) => handshake,
            () = self.tasks.stopped() => return Ok(()),
        };
        let stream = match handshake.ok_or(TlsError::Timeout)? {
            Ok(stream) => stream,
            // Health checks connect and leave.
            Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => return Ok(()),
            Err(error) => return Err(TlsError::Handshake(error)),
        };
        let chain = &stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
        let respond = |request: Request<Incoming>| async move {
            Ok::<_, Infallible>(self.respond(chain, request.into_parts().0).await)
        };
        let mut builder = http1::Builder::new();
        builder.timer(TokioTimer::new());
        builder.header_read_timeout(if chain.is_empty() { HANDSHAKE_TIMEOUT } else { IDLE_TIMEOUT });
        // Each group of a user is a header.
        builder.max_headers(2000);
        let mut serving = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service_fn(respond)));
        let ended = tokio::select! {
            ended = serving.as_mut() => Some(ended),
            () = self.tasks.stopped() => {
                serving.as_mut().graceful_shutdown();
                clock.timeout(GRACE, serving).await
            }
        };
        if let Some(Err(error)) = ended {
            tracing::debug!(%error, "a connection to the metrics APIs broke");
        }
        Ok(())
    }

    async fn respond(&self, chain: &[CertificateDer<'_>], request: Parts) -> Response<Full<Bytes>> {
        let (code, body) = match self.answer(chain, &request).await {
            Ok(body) => (StatusCode::OK, body),
            Err(status) => {
                if status.code.is_server_error() {
                    tracing::warn!(path = request.uri.path(), %status, "a request to the metrics APIs failed");
                }
                (status.code, status.to_json())
            }
        };
        self.requests.get_or_create(&[("code", code.as_str().to_owned())]).inc();
        let mut response = Response::new(Full::from(body.to_string()));
        *response.status_mut() = code;
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if code == StatusCode::UNAUTHORIZED {
            // The next connection may have another certificate.
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }

    async fn answer(&self, chain: &[CertificateDer<'_>], request: &Parts) -> Result<Value, Status> {
        let clock = &self.service.clock;
        let user = self.authenticator.trust().and_then(|trust| trust.user(chain, &request.headers, clock.wall_ms()));
        let user = user.map_err(|why| Status::new(StatusCode::UNAUTHORIZED, why.to_string()))?;
        let answer = clock.timeout(REQUEST_TIMEOUT, self.service.answer(&user, &request.method, &request.uri)).await;
        answer.unwrap_or_else(|| Err(Status::unavailable("the request timed out")))
    }
}

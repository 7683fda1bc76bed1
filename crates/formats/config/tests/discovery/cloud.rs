//! A mock of a cloud's API.
//!
//! It is a server on the loopback interface, with and without TLS, and a proxy that ends every tunnel at itself. It is also a
//! transport in the process, so that no request of a mechanism with fixed URLs reaches the network.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use http_client::{Body, HeaderMap, HttpError, Outgoing, Transport};
use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use serde_json::Value;
use stdx::{Clock, Tasks};
use telemetry::Registry;
use tempfile::TempDir;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use crate::prometheus::Prometheus;
use crate::{Pool, Targets, compare, complete, log, start_with};

/// The first byte of a TLS handshake.
const HANDSHAKE: u8 = 0x16;

/// A request.
pub(crate) struct Call {
    pub(crate) host: String,
    pub(crate) path: String,
    pub(crate) body: String,
    /// The fields of the query and of a form.
    pub(crate) fields: BTreeMap<String, String>,
    headers: HeaderMap,
}

impl Call {
    fn new(parts: Parts, body: &[u8]) -> Self {
        let query = parts.uri.query().unwrap_or_default().as_bytes();
        let fields = [query, body].into_iter().flat_map(url::form_urlencoded::parse);
        let host = parts.uri.authority().map_or_else(|| parts.headers["host"].to_str().unwrap(), |host| host.as_str());
        Self {
            host: host.to_owned(),
            path: parts.uri.path().to_owned(),
            body: String::from_utf8(body.to_vec()).unwrap(),
            fields: fields.map(|(name, value)| (name.into_owned(), value.into_owned())).collect(),
            headers: parts.headers,
        }
    }

    /// A field; empty if it is missing.
    pub(crate) fn field(&self, name: &str) -> &str {
        self.fields.get(name).map_or("", String::as_str)
    }

    /// A header; empty if it is missing.
    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap())
    }

    /// The text in which [`Cloud::fail`] and [`Cloud::count`] look for a part.
    fn text(&self) -> String {
        format!("{}{} {} {} {:?}", self.host, self.path, self.header("x-amz-target"), self.body, self.fields)
    }
}

pub(crate) type Reply = Response<String>;

pub(crate) fn ok(body: Value) -> Reply {
    reply(200, &body.to_string())
}

pub(crate) fn reply(status: u16, body: &str) -> Reply {
    Response::builder().status(status).header("content-type", "application/json").body(body.to_owned()).unwrap()
}

/// A running mock, which is stopped on drop.
pub(crate) struct Cloud {
    /// Host and port.
    pub(crate) address: String,
    /// The file with its self-signed certificate.
    pub(crate) ca_file: String,
    folder: TempDir,
    shared: Arc<Shared>,
    tasks: Tasks,
}

struct Shared {
    api: Box<dyn Fn(&Call) -> Reply + Send + Sync>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    calls: Vec<String>,
    /// A part of requests, the reply that they get instead of the API's, and how many more get it.
    failure: Option<(String, Reply, usize)>,
    running_count: usize,
    max_running_count: usize,
}

impl Drop for Cloud {
    fn drop(&mut self) {
        self.tasks.stop();
    }
}

impl Cloud {
    /// Starts a mock with a certificate for `hosts`.
    pub(crate) async fn start(hosts: &[&str], api: Box<dyn Fn(&Call) -> Reply + Send + Sync>) -> Self {
        log::capture();
        let names: Vec<_> = hosts.iter().chain(&["127.0.0.1"]).map(|host| (*host).to_owned()).collect();
        let certified = rcgen::generate_simple_self_signed(names).unwrap();
        let key = PrivateKeyDer::try_from(certified.signing_key.serialize_der()).unwrap();
        let tls = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let tls = tls.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let tls = TlsAcceptor::from(Arc::new(tls.with_single_cert(vec![certified.cert.der().clone()], key).unwrap()));

        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let shared = Arc::new(Shared { api, state: Mutex::default() });
        let tasks = Tasks::new();
        let folder = tempfile::tempdir().unwrap();
        let mut cloud = Self { address, ca_file: String::new(), folder, shared: shared.clone(), tasks: tasks.clone() };
        cloud.ca_file = cloud.file("ca.pem", &certified.cert.pem());
        cloud.tasks.spawn_until_stopped("listener", async move {
            while let Ok((stream, _)) = listener.accept().await {
                // Clients may leave at any time.
                tasks.spawn_until_stopped("connection", serve(shared.clone(), tls.clone(), stream).map(drop));
            }
        });
        cloud
    }

    /// Writes a file, and returns its path.
    pub(crate) fn file(&self, name: &str, text: &str) -> String {
        let path = self.folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, text).unwrap();
        path.display().to_string()
    }

    /// The HTTP client settings that lead every request to this mock.
    pub(crate) fn proxy_settings(&self) -> String {
        format!("proxy_url: 'http://{}', tls_config: {{ca_file: '{}'}}", self.address, self.ca_file)
    }

    /// Answers the next `count` requests that contain `part` with `reply`.
    pub(crate) fn fail(&self, part: &str, reply: Reply, count: usize) {
        self.shared.state.lock().failure = Some((part.to_owned(), reply, count));
    }

    /// The number of requests so far that contain `part`.
    pub(crate) fn count(&self, part: &str) -> usize {
        self.shared.state.lock().calls.iter().filter(|call| call.contains(part)).count()
    }

    /// The highest number of concurrent requests in the process so far.
    pub(crate) fn max_concurrency(&self) -> usize {
        self.shared.state.lock().max_running_count
    }

    /// Starts the pools of a configuration with this mock as their transport, and returns them with their metrics.
    pub(crate) fn pools(&self, text: &str, variables: &[(&str, &str)]) -> (Vec<Pool>, Registry) {
        start_with(text, variables, Some(self.shared.clone()))
    }

    /// The first warning or error that a configuration causes.
    pub(crate) async fn error(&self, text: &str, variables: &[(&str, &str)]) -> String {
        log::capture();
        let _pools = self.pools(text, variables);
        log::next().await
    }

    /// Checks the number of targets in each pool, in order of the pools' names, and that Prometheus finds the same targets.
    pub(crate) async fn compare(
        &self,
        text: &str,
        variables: &[(&str, &str)],
        counts: &[usize],
    ) -> BTreeMap<String, Targets> {
        let (pools, _) = self.pools(text, variables);
        let expected = complete(&pools).await;
        assert_eq!(expected.values().map(Vec::len).collect::<Vec<_>>(), counts);
        // Prometheus also sends here what the SDKs request without its client settings.
        let proxy = format!("http://{}", self.address);
        let redirected = [("HTTP_PROXY", proxy.as_str()), ("HTTPS_PROXY", &proxy), ("SSL_CERT_FILE", &self.ca_file)];
        let folder = tempfile::tempdir().unwrap();
        if let Some(prometheus) = Prometheus::start_with(folder.path(), text, &[&redirected, variables].concat()).await
        {
            compare(&expected, &pools, &prometheus, || ()).await;
        }
        expected
    }
}

impl Shared {
    fn answer(&self, call: &Call) -> Reply {
        let mut state = self.state.lock();
        let text = call.text();
        state.calls.push(text.clone());
        if let Some((_, reply, count)) =
            state.failure.as_mut().filter(|(part, _, count)| *count > 0 && text.contains(part))
        {
            *count -= 1;
            return reply.clone();
        }
        (self.api)(call)
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the mock of a cloud")
    }
}

impl Transport for Shared {
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<Response<Body>, HttpError>> {
        Box::pin(async move {
            let (parts, body) = outgoing.request.into_parts();
            let call = Call::new(parts, &body.collect().await.unwrap().to_bytes());
            {
                let mut state = self.state.lock();
                state.running_count += 1;
                state.max_running_count = state.max_running_count.max(state.running_count);
            }
            // The latency lets concurrent requests overlap.
            Clock::system().sleep(Duration::from_millis(5)).await;
            self.state.lock().running_count -= 1;
            Ok(self.answer(&call).map(|text| Full::from(text).map_err(|never| match never {}).boxed_unsync()))
        })
    }
}

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

async fn serve(shared: Arc<Shared>, tls: TlsAcceptor, mut stream: TcpStream) -> std::io::Result<()> {
    let mut first = [0];
    stream.peek(&mut first).await?;
    if first == *b"C" {
        let mut connect = Vec::new();
        while !connect.ends_with(b"\r\n\r\n") {
            connect.push(stream.read_u8().await?);
        }
        stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
        stream.peek(&mut first).await?;
    }
    let stream: Box<dyn Stream> =
        if first == [HANDSHAKE] { Box::new(tls.accept(stream).await?) } else { Box::new(stream) };
    let service = service_fn(move |request: Request<Incoming>| {
        let shared = shared.clone();
        async move {
            let (parts, body) = request.into_parts();
            let body = body.collect().await.unwrap_or_default().to_bytes();
            Ok::<_, Infallible>(shared.answer(&Call::new(parts, &body)))
        }
    });
    http1::Builder::new().serve_connection(TokioIo::new(stream), service).await.map_err(std::io::Error::other)
}

//! The server.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use http_body_util::BodyExt;
use hyper::Request;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use parking_lot::Mutex;
use rcgen::generate_simple_self_signed;
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use serde_json::Value;
use stdx::{Clock, Tasks};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;

use crate::objects::{Objects, Refusal};
use crate::request::Wanted;
use crate::response::{answer, respond};

/// How many requests a client can have at the same time on an HTTP/2 connection: the limit of real API servers.
const MAX_STREAMS: u32 = 100;

/// A Kubernetes API server on a free port of the loopback interface. Stopped on drop.
///
/// A resource is the path of a kind's objects: `/api/v1/pods`.
pub struct FakeKubernetes {
    shared: Arc<Shared>,
    address: SocketAddr,
    tls: Option<TlsAcceptor>,
    /// The listener and all connections.
    tasks: Mutex<Tasks>,
}

pub(crate) struct Shared {
    pub(crate) objects: Mutex<Objects>,
    pub(crate) clock: Clock,
    /// Wakes watches.
    pub(crate) changed: watch::Sender<()>,
    refusals: Mutex<BTreeMap<String, Refusal>>,
    /// The refusal of all new watches.
    pub(crate) watch_refusal: Mutex<Option<Refusal>>,
    requests: Mutex<Vec<(String, String)>>,
    answers: Mutex<BTreeMap<String, Answer>>,
}

/// Makes the body of a response from that of the request.
type Answer = Arc<dyn Fn(&Value) -> Value + Send + Sync>;

impl FakeKubernetes {
    /// Starts a server without objects.
    ///
    /// # Errors
    /// If no port is free.
    pub async fn start() -> io::Result<Self> {
        Self::start_with(None).await
    }

    /// Starts a server as pods see it: with TLS and HTTP/2, and a directory with the files `ca.crt`, `token` and `namespace`.
    ///
    /// # Errors
    /// If no port is free, or the files cannot be written.
    pub async fn start_for_pods(directory: &Path) -> io::Result<Self> {
        let made = generate_simple_self_signed(["127.0.0.1".to_owned()]).map_err(io::Error::other)?;
        fs::write(directory.join("ca.crt"), made.cert.pem())?;
        fs::write(directory.join("token"), "first\n")?;
        fs::write(directory.join("namespace"), "monitoring")?;
        let key = PrivateKeyDer::try_from(made.signing_key.serialize_der()).map_err(io::Error::other)?;
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let tls = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let tls = tls.map_err(io::Error::other)?.with_no_client_auth();
        let mut tls = tls.with_single_cert(vec![made.cert.der().clone()], key).map_err(io::Error::other)?;
        tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Self::start_with(Some(TlsAcceptor::from(Arc::new(tls)))).await
    }

    async fn start_with(tls: Option<TlsAcceptor>) -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let shared = Shared {
            objects: Mutex::default(),
            clock: Clock::system(),
            changed: watch::Sender::new(()),
            refusals: Mutex::default(),
            watch_refusal: Mutex::default(),
            requests: Mutex::default(),
            answers: Mutex::default(),
        };
        let address = listener.local_addr()?;
        let server = Self { shared: Arc::new(shared), address, tls, tasks: Mutex::default() };
        server.listen(listener);
        Ok(server)
    }

    fn listen(&self, listener: TcpListener) {
        let tasks = self.tasks.lock().clone();
        let shared = self.shared.clone();
        let tls = self.tls.clone();
        let connections = tasks.clone();
        tasks.spawn_until_stopped("listener", async move {
            while let Ok((stream, _)) = listener.accept().await {
                let shared = shared.clone();
                let tls = tls.clone();
                connections.spawn_until_stopped("connection", async move {
                    match tls {
                        None => serve(stream, shared).await,
                        Some(tls) => {
                            if let Ok(stream) = tls.accept(stream).await {
                                serve(stream, shared).await;
                            }
                        }
                    }
                });
            }
        });
    }

    /// The address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The URL for clients.
    pub fn url(&self) -> String {
        format!("{}://{}", if self.tls.is_some() { "https" } else { "http" }, self.address)
    }

    /// Creates an object, or replaces the one with its name.
    pub fn put(&self, resource: &str, object: Value) {
        self.shared.objects.lock().put(resource, object);
        self.shared.changed.send_replace(());
    }

    /// Creates all objects of a list.
    pub fn put_list(&self, resource: &str, list: &Value) {
        for object in list["items"].as_array().into_iter().flatten() {
            self.put(resource, object.clone());
        }
    }

    /// Writes all objects of a resource again as they are.
    pub fn touch(&self, resource: &str) {
        let objects = self.shared.objects.lock().all(resource);
        objects.into_iter().for_each(|object| self.put(resource, object));
    }

    /// Deletes an object.
    pub fn delete(&self, resource: &str, namespace: &str, name: &str) {
        self.shared.objects.lock().delete(resource, namespace, name);
        self.shared.changed.send_replace(());
    }

    /// Forgets the history, so that all watches end with status 410.
    pub fn forget(&self) {
        self.shared.objects.lock().forget();
        self.shared.changed.send_replace(());
    }

    /// Answers the requests for a path that has no objects, such as those of discovery. `answer` gets the body, or null.
    pub fn answer(&self, path: &str, answer: impl Fn(&Value) -> Value + Send + Sync + 'static) {
        self.shared.answers.lock().insert(path.to_owned(), Arc::new(answer));
    }

    /// Refuses requests for a resource, or for its part in a namespace (`/api/v1/namespaces/a/pods`), or accepts them again. Watches
    /// that run go on.
    pub fn refuse(&self, resource: &str, refusal: Option<Refusal>) {
        let mut refusals = self.shared.refusals.lock();
        match refusal {
            Some(refusal) => refusals.insert(resource.to_owned(), refusal),
            None => refusals.remove(resource),
        };
    }

    /// Refuses all new watches while lists are still answered, or accepts watches again.
    pub fn refuse_watches(&self, refusal: Option<Refusal>) {
        *self.shared.watch_refusal.lock() = refusal;
    }

    /// Breaks all connections and stops listening.
    pub async fn stop(&self) {
        let tasks = std::mem::take(&mut *self.tasks.lock());
        tasks.stop();
        tasks.wait().await;
    }

    /// Listens again after [`Self::stop`], on the same port.
    ///
    /// # Errors
    /// If the port was taken.
    pub async fn restart(&self) -> io::Result<()> {
        let listener = TcpListener::bind(self.address).await?;
        self.listen(listener);
        Ok(())
    }

    /// The paths and queries of all requests that contain a text.
    pub fn requests(&self, text: &str) -> Vec<String> {
        let requests = self.shared.requests.lock();
        requests.iter().map(|(path, _)| path).filter(|path| path.contains(text)).cloned().collect()
    }

    /// The header `Authorization` of the last request.
    pub fn last_authorization(&self) -> String {
        self.shared.requests.lock().last().map(|(_, authorization)| authorization.clone()).unwrap_or_default()
    }
}

impl Drop for FakeKubernetes {
    fn drop(&mut self) {
        self.tasks.lock().stop();
    }
}

impl Shared {
    pub(crate) fn refusal(&self, wanted: &Wanted) -> Option<Refusal> {
        let refusals = self.refusals.lock();
        refusals.get(&wanted.path).or_else(|| refusals.get(&wanted.resource)).cloned()
    }
}

async fn serve(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static, shared: Arc<Shared>) {
    let service = service_fn(move |request: Request<Incoming>| {
        let authorization = request.headers().get("authorization").and_then(|value| value.to_str().ok());
        let seen = (request.uri().to_string(), authorization.unwrap_or_default().to_owned());
        shared.requests.lock().push(seen);
        let shared = shared.clone();
        let wanted = Wanted::parse(request.uri());
        let own = shared.answers.lock().get(&wanted.path).filter(|_| shared.refusal(&wanted).is_none()).cloned();
        async move {
            let Some(own) = own else { return Ok(respond(&shared, wanted)) };
            let body = request.into_body().collect().await?.to_bytes();
            Ok::<_, hyper::Error>(answer(200, &own(&serde_json::from_slice(&body).unwrap_or_default())))
        }
    });
    // Clients may leave at any time.
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http2().max_concurrent_streams(MAX_STREAMS);
    drop(builder.serve_connection(TokioIo::new(stream), service).await);
}

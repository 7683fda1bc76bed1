//! An HTTP server with fixed answers.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;

use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::header::HeaderValue;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use serde_json::Value;
use stdx::Tasks;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, UnixListener};
use tokio::sync::watch;

/// A server with one answer for each path, all of one version. Like Consul, it waits for the next version if a request names the
/// current one. Stopped on drop.
pub(crate) struct Answers {
    /// Host and port.
    pub(crate) address: String,
    shared: Arc<Shared>,
    tasks: Tasks,
}

struct Shared {
    answers: Mutex<BTreeMap<String, Value>>,
    version: watch::Sender<u64>,
}

impl Drop for Answers {
    fn drop(&mut self) {
        self.tasks.stop();
    }
}

impl Answers {
    pub(crate) async fn start(answers: &[(&str, Value)]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let shared = Arc::new(Shared { answers: Mutex::default(), version: watch::Sender::new(0) });
        let server = Self { address: listener.local_addr().unwrap().to_string(), shared, tasks: Tasks::new() };
        server.set(answers);
        let shared = server.shared.clone();
        let tasks = server.tasks.clone();
        server.tasks.spawn_until_stopped("listener", async move {
            while let Ok((stream, _)) = listener.accept().await {
                tasks.spawn_until_stopped("connection", serve(shared.clone(), stream));
            }
        });
        server
    }

    /// Also listens on a Unix socket.
    pub(crate) fn listen_on(&self, socket: &Path) {
        let listener = UnixListener::bind(socket).unwrap();
        let shared = self.shared.clone();
        let tasks = self.tasks.clone();
        self.tasks.spawn_until_stopped("socket listener", async move {
            while let Ok((stream, _)) = listener.accept().await {
                tasks.spawn_until_stopped("connection", serve(shared.clone(), stream));
            }
        });
    }

    /// Replaces all answers.
    pub(crate) fn set(&self, answers: &[(&str, Value)]) {
        *self.shared.answers.lock() =
            answers.iter().map(|(path, answer)| ((*path).to_owned(), answer.clone())).collect();
        self.shared.version.send_modify(|version| *version += 1);
    }
}

async fn serve(shared: Arc<Shared>, stream: impl AsyncRead + AsyncWrite + Unpin) {
    let service = service_fn(move |request| answer(shared.clone(), request));
    // Clients may leave at any time.
    drop(http1::Builder::new().serve_connection(TokioIo::new(stream), service).await);
}

async fn answer(shared: Arc<Shared>, request: Request<Incoming>) -> Result<Response<String>, Infallible> {
    if request.headers().get("authorization").is_some_and(|value| value.as_bytes().starts_with(b"AWS4-HMAC-SHA256")) {
        return Ok(answer_form(&shared, request).await);
    }
    let query = request.uri().query().unwrap_or_default();
    let known = query.split('&').find_map(|pair| pair.strip_prefix("index=")?.parse::<u64>().ok());
    let mut version = shared.version.subscribe();
    let version = *version.wait_for(|version| known != Some(*version)).await.expect("the server has the sender");
    // Docker's clients put the version of the API in front.
    let path = request.uri().path();
    let path = path.strip_prefix("/v1.").and_then(|rest| rest.find('/').map(|at| &rest[at..])).unwrap_or(path);
    let found = shared.answers.lock().get(path).cloned();
    let mut response = Response::new(found.as_ref().map(Value::to_string).unwrap_or_default());
    if found.is_none() {
        *response.status_mut() = hyper::StatusCode::NOT_FOUND;
    }
    let headers = response.headers_mut();
    headers.insert("content-type", HeaderValue::from_static("application/json"));
    headers.insert("api-version", HeaderValue::from_static("1.47"));
    headers.insert("x-consul-index", version.into());
    Ok(response)
}

/// Answers a request to AWS with a text. The sorted fields of its form take the place of the path.
async fn answer_form(shared: &Shared, request: Request<Incoming>) -> Response<String> {
    let form = request.into_body().collect().await.unwrap().to_bytes();
    let mut fields: Vec<_> = str::from_utf8(&form).unwrap().split('&').collect();
    fields.sort_unstable();
    let found = shared.answers.lock().get(&fields.join("&")).cloned();
    Response::new(found.unwrap_or_else(|| panic!("no answer for {fields:?}")).as_str().unwrap().to_owned())
}

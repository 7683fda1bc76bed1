//! S3 servers: one in this process, and a real one if it is installed.

use std::env;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode, header};
use hyper_util::rt::{TokioExecutor, TokioIo};
use s3s::auth::SimpleAuth;
use s3s::service::{S3Service, S3ServiceBuilder};
use s3s_fs::FileSystem;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

pub(crate) const ACCESS_KEY: &str = "a-key-to-test-with";
pub(crate) const SECRET_KEY: &str = "a-secret-to-test-with";

/// How a store differs from S3.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quirk {
    None,
    /// Requests with `If-None-Match` are refused.
    RefusesConditions,
    /// `If-None-Match` is ignored.
    IgnoresConditions,
    /// An upload is completed without a response, and a retry returns `NoSuchUpload`.
    LosesCompletions,
    /// The client lacks `s3:ListBucket`: listings are denied, and so are requests for missing objects.
    DeniesListBucket,
    /// The client lacks `s3:DeleteObject`: a bulk deletion has the status 200, and an error for its object.
    DeniesDeleteObject,
    /// The request DeleteObjects is not implemented.
    LacksBulkDeletion,
    /// Requests with this method, and this text in their query, are denied.
    Denies(&'static str, &'static str),
}

/// An S3 server in this process. The subdirectories of its directory are the buckets. It stops when it is dropped.
pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    _tasks: JoinSet<()>,
}

impl Server {
    pub(crate) async fn start(folder: &Path) -> Self {
        Self::start_with(folder, Quirk::None).await
    }

    pub(crate) async fn start_with(folder: &Path, quirk: Quirk) -> Self {
        let mut builder = S3ServiceBuilder::new(FileSystem::new(folder).unwrap());
        builder.set_auth(SimpleAuth::from_single(ACCESS_KEY, SECRET_KEY));
        let service = builder.build();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut tasks = JoinSet::new();
        let folder = folder.to_owned();
        let completions = Arc::new(AtomicUsize::new(0));
        let service =
            service_fn(move |request| answer(service.clone(), quirk, folder.clone(), completions.clone(), request));
        tasks.spawn(async move {
            let server = hyper_util::server::conn::auto::Builder::new(TokioExecutor::new());
            let mut connections = JoinSet::new();
            while let Ok((socket, _)) = listener.accept().await {
                let connection = server.serve_connection(TokioIo::new(socket), service.clone()).into_owned();
                connections.spawn(async move { drop(connection.await) });
            }
        });
        Self { address, _tasks: tasks }
    }
}

async fn answer(
    service: S3Service,
    quirk: Quirk,
    folder: PathBuf,
    completions: Arc<AtomicUsize>,
    request: Request<Incoming>,
) -> Result<Response<s3s::Body>, s3s::HttpError> {
    let is_conditional = request.headers().contains_key(header::IF_NONE_MATCH);
    let completes = request.method() == Method::POST && request.uri().query().is_some_and(|it| it.contains("uploadId"));
    let denied = || Ok(refusal(StatusCode::FORBIDDEN, "AccessDenied", "Access Denied"));
    let query = request.uri().query().unwrap_or_default();
    match quirk {
        Quirk::DeniesListBucket if query.contains("list-type") => return denied(),
        Quirk::Denies(method, text) if request.method() == method && query.contains(text) => return denied(),
        Quirk::LacksBulkDeletion if query.starts_with("delete") => {
            return Ok(refusal(StatusCode::NOT_IMPLEMENTED, "NotImplemented", "POST ?delete is not implemented."));
        }
        Quirk::DeniesDeleteObject if request.method() == Method::DELETE && query.is_empty() => return denied(),
        Quirk::DeniesDeleteObject if query.starts_with("delete") => {
            let body = request.into_body().collect().await.unwrap().to_bytes();
            let body = String::from_utf8_lossy(&body);
            let key = body.split_once("<Key>").unwrap().1.split_once('<').unwrap().0;
            let error = format!("<Key>{key}</Key><Code>AccessDenied</Code><Message>Access Denied</Message>");
            return Ok(Response::new(format!("<DeleteResult><Error>{error}</Error></DeleteResult>").into()));
        }
        Quirk::RefusesConditions if is_conditional => {
            return Ok(refusal(StatusCode::NOT_IMPLEMENTED, "NotImplemented", "If-None-Match is not implemented."));
        }
        Quirk::IgnoresConditions if is_conditional => {
            let _ = std::fs::remove_file(folder.join(request.uri().path().trim_start_matches('/')));
        }
        Quirk::LosesCompletions if completes && completions.fetch_add(1, Ordering::Relaxed) > 0 => {
            return Ok(refusal(StatusCode::NOT_FOUND, "NoSuchUpload", "The upload does not exist."));
        }
        _ => {}
    }
    #[expect(clippy::disallowed_methods, reason = "a real store also finishes a request whose client has given up")]
    let answer = tokio::spawn(async move { service.call(request.map(s3s::Body::from)).await }).await.unwrap();
    if quirk == Quirk::DeniesListBucket && answer.as_ref().is_ok_and(|it| it.status() == StatusCode::NOT_FOUND) {
        return denied();
    }
    if quirk == Quirk::LosesCompletions && completes {
        std::future::pending::<()>().await;
    }
    answer
}

fn refusal(status: StatusCode, code: &str, message: &str) -> Response<s3s::Body> {
    let body = format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>");
    Response::builder().status(status).body(body.into()).unwrap()
}

/// A real S3 server for a directory, if it is installed. It stops when it is dropped.
pub(crate) struct RealServer {
    pub(crate) address: SocketAddr,
    process: Child,
}

impl RealServer {
    pub(crate) async fn start(folder: &Path) -> Option<Self> {
        let program = program()?;
        let address = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
        let process = Command::new(program)
            .args(["--port", &address.to_string(), "posix"])
            .arg(folder)
            .env("ROOT_ACCESS_KEY", ACCESS_KEY)
            .env("ROOT_SECRET_KEY", SECRET_KEY)
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        let server = Self { address, process };
        let listening = async {
            while TcpStream::connect(address).await.is_err() {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(std::time::Duration::from_secs(120), listening).await.expect("versitygw does not listen");
        Some(server)
    }
}

impl Drop for RealServer {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn program() -> Option<PathBuf> {
    let program = env::var_os("RINGWOOD_VERSITYGW").map(PathBuf::from).or_else(|| testkit::tool("versitygw"));
    if program.is_none() {
        testkit::skip("a test with an S3 server", "there is no versitygw: `make s3-server` builds it");
    }
    program
}

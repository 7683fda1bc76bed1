//! A small HTTP server on a free local port.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use stdx::{Clock, Tasks};
use tokio::net::TcpListener;

/// The response of a server.
#[derive(Clone, Debug)]
pub(crate) struct TestResponse {
    pub(crate) status: u16,
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) body: Bytes,
    /// No response is sent.
    pub(crate) is_silent: bool,
    /// How long the server takes to answer.
    pub(crate) delay: Duration,
    /// The body is repeated without end, and has no `Content-Length`.
    pub(crate) is_endless: bool,
}

impl TestResponse {
    pub(crate) fn page(body: impl Into<Bytes>) -> Self {
        let headers = vec![("content-type", "text/plain; version=0.0.4".to_owned())];
        Self { status: 200, headers, body: body.into(), is_silent: false, delay: Duration::ZERO, is_endless: false }
    }
}

/// A server with one page, which records all requests.
#[derive(Clone)]
pub(crate) struct Server {
    pub(crate) address: String,
    answer: Arc<Mutex<TestResponse>>,
    asked: Arc<Mutex<Vec<Request<()>>>>,
}

impl Server {
    pub(crate) async fn start(answer: TestResponse, tasks: &Tasks) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let server = Self { address, answer: Arc::new(Mutex::new(answer)), asked: Arc::default() };
        let serving = server.clone();
        let connections = tasks.clone();
        tasks.spawn_until_stopped("http-server", async move {
            loop {
                let Ok((stream, _)) = listener.accept().await else { continue };
                let server = serving.clone();
                let service = service_fn(move |request| server.clone().answer(request));
                let connection = http1::Builder::new().serve_connection(TokioIo::new(stream), service);
                connections.spawn_until_stopped("http-connection", async move {
                    let _ = connection.await;
                });
            }
        });
        server
    }

    async fn answer(self, request: Request<Incoming>) -> Result<Response<BoxBody<Bytes, Infallible>>, Infallible> {
        self.asked.lock().push(request.map(drop));
        let answer = self.answer.lock().clone();
        if answer.is_silent {
            std::future::pending::<()>().await;
        }
        if !answer.delay.is_zero() {
            Clock::system().sleep(answer.delay).await;
        }
        let mut response = Response::builder().status(answer.status);
        for (name, value) in &answer.headers {
            response = response.header(*name, value);
        }
        let body = if answer.is_endless {
            BodyExt::boxed(StreamBody::new(futures::stream::repeat_with(move || Ok(Frame::data(answer.body.clone())))))
        } else {
            Full::new(answer.body).boxed()
        };
        Ok(response.body(body).unwrap())
    }

    pub(crate) fn set(&self, answer: TestResponse) {
        *self.answer.lock() = answer;
    }

    pub(crate) fn asked(&self) -> Vec<Request<()>> {
        self.asked.lock().clone()
    }
}

//! Accepts and serves connections.

mod places;
mod stall;
mod targets;

use std::any::Any;
use std::sync::Arc;

use access::CertificateNames;
use axum::Router;
use axum::extract::Request;
use axum::middleware::{Next, from_fn, map_response};
use axum::response::{IntoResponse, Response};
use futures::future::select;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt};
use http::header::AUTHORIZATION;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use stdx::{Clock, Tasks};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::oneshot;
use tower::util::MapRequest;
use tower_http::timeout::RequestBodyTimeoutLayer;

use crate::answer::holding;
use crate::caller::TENANT_HEADER;
use crate::config::ServeConfig;
use crate::error::{ApiError, ErrorKind};
use places::{Place, Places};
pub(crate) use targets::query_of;
use targets::{Connection, LongQueries, Targets};

/// The maximum size of request headers. Dashboards put long expressions into URLs.
const MAX_HEAD_BYTES: u32 = 1 << 20;

/// Serves `router` on all connections, in HTTP/1.1 or HTTP/2, until the owner of the tasks stops them.
///
/// Requests in progress may then continue for [`ServeConfig::grace`]; no others are accepted.
pub fn serve<C>(
    connections: impl Stream<Item = C> + Send + 'static,
    router: Router,
    config: ServeConfig,
    clock: &Clock,
    tasks: &Tasks,
) where
    C: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    serve_clients(connections, |_| Client::default(), router, config, clock, tasks);
}

/// What a connection shows of its client. Both become extensions of its requests.
#[derive(Default)]
pub struct Client {
    /// Its IP address.
    pub address: Option<std::net::IpAddr>,
    /// The names in its verified certificate.
    pub certificate: Option<CertificateNames>,
}

/// Like [`serve`], for connections that know their clients. `client_of` is called after the first bytes were read.
pub fn serve_clients<C>(
    connections: impl Stream<Item = C> + Send + 'static,
    client_of: fn(&C) -> Client,
    router: Router,
    config: ServeConfig,
    clock: &Clock,
    tasks: &Tasks,
) where
    C: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let connections = connections.map(|connection| Box::new(connection) as Box<dyn Connection>);
    let client_of =
        move |connection: &dyn Any| client_of(connection.downcast_ref().expect("all connections have one type"));
    start(connections.boxed(), Arc::new(client_of), router, config, clock, tasks);
}

type Connections = BoxStream<'static, Box<dyn Connection>>;
type ClientOf = Arc<dyn Fn(&dyn Any) -> Client + Send + Sync>;

fn start(
    connections: Connections,
    client_of: ClientOf,
    router: Router,
    config: ServeConfig,
    clock: &Clock,
    tasks: &Tasks,
) {
    let stall_clock = clock.clone();
    let stall_tasks = tasks.clone();
    let end_stalled = move |response| stall::end_stalled(response, config.stall_timeout, &stall_clock, &stall_tasks);
    let router = router
        .layer(RequestBodyTimeoutLayer::new(config.read_timeout))
        .layer(map_response(move |response| std::future::ready(end_stalled(response))))
        .layer(from_fn(occupy));
    let server = Server { router, client_of, config, clock: clock.clone(), tasks: tasks.clone() };
    tasks.spawn_until_stopped("http-server", server.take_in(connections));
}

#[derive(Clone)]
struct Server {
    router: Router,
    client_of: ClientOf,
    config: ServeConfig,
    clock: Clock,
    tasks: Tasks,
}

impl Server {
    async fn take_in(self, mut connections: Connections) {
        let places = Places::new(self.config.max_connections, self.clock.clone());
        while let Some(connection) = connections.next().await {
            let (place, lost) = places.take().await;
            self.tasks.spawn("http-connection", self.clone().serve(connection, place, lost));
        }
    }

    async fn serve(self, connection: Box<dyn Connection>, place: Arc<Place>, mut lost: oneshot::Receiver<()>) {
        let mut builder = auto::Builder::new(InTasks(self.tasks.clone()));
        builder.http1().timer(TokioTimer::new()).header_read_timeout(self.config.read_timeout);
        builder.http1().max_buf_size(MAX_HEAD_BYTES as usize);
        builder.http2().timer(TokioTimer::new()).max_header_list_size(MAX_HEAD_BYTES);
        let long = LongQueries::default();
        let mut connection = Targets::new(connection, long.clone(), MAX_HEAD_BYTES as usize);
        let has_begun = tokio::select! {
            begun = self.clock.timeout(self.config.read_timeout, connection.has_begun()) => begun,
            _ = &mut lost => return,
            () = self.tasks.stopped() => return,
        };
        if !matches!(has_begun, Some(Ok(true))) {
            return tracing::debug!("a client sent no request");
        }
        let client = (self.client_of)(connection.inner());
        let service = MapRequest::new(self.router, move |request| {
            let mut request = long.attach(request);
            request.extensions_mut().insert(place.clone());
            if let Some(address) = client.address {
                request.extensions_mut().insert(address);
            }
            if let Some(names) = &client.certificate {
                request.extensions_mut().insert(names.clone());
            }
            request
        });
        let service = TowerToHyperService::new(service);
        let mut serving = std::pin::pin!(builder.serve_connection(TokioIo::new(connection), service));
        let stopped = std::pin::pin!(self.tasks.stopped());
        let ended = tokio::select! {
            ended = serving.as_mut() => Some(ended),
            _ = select(lost, stopped) => {
                serving.as_mut().graceful_shutdown();
                self.clock.timeout(self.config.grace, serving).await
            }
        };
        if let Some(Err(error)) = ended {
            // The client disconnected, or did not speak HTTP, which is not an error of the server.
            tracing::debug!(%error, "a connection broke");
        }
    }
}

/// Keeps the connection of a request open until its response is written.
async fn occupy(request: Request, next: Next) -> Response {
    let client = request.headers().get(TENANT_HEADER).or_else(|| request.headers().get(AUTHORIZATION));
    let busy = request.extensions().get::<Arc<Place>>().expect("the connection has added it").begin(client.cloned());
    let is_probe = ["/-/healthy", "/-/ready"].iter().any(|path| request.uri().path().ends_with(path));
    if busy.is_excess() && !is_probe {
        let why = "this tenant has too many requests under way for --web.max-connections: send it again later";
        return ApiError::new(ErrorKind::Overloaded, why).into_response();
    }
    holding(next.run(request).await, busy)
}

/// Spawns the tasks of a connection as tasks of the server's owner.
#[derive(Clone)]
struct InTasks(Tasks);

impl<F> hyper::rt::Executor<F> for InTasks
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    fn execute(&self, work: F) {
        self.0.spawn("http-stream", work);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};

    use super::*;

    /// The client side of a connection to a server that responds after a delay, and the server's tasks.
    fn connect(answer_takes: Duration) -> (DuplexStream, Tasks) {
        let tasks = Tasks::new();
        let clock = Clock::system();
        let (client, connection) = tokio::io::duplex(1 << 16);
        let answer = {
            let clock = clock.clone();
            move || async move {
                clock.sleep(answer_takes).await;
                "done"
            }
        };
        let router = Router::new().route("/", get(answer));
        let connections = futures::stream::iter([connection]).chain(futures::stream::pending());
        serve(connections, router, ServeConfig::default(), &clock, &tasks);
        (client, tasks)
    }

    async fn answer_of_a_stopping_server(answer_takes: Duration) -> String {
        let (mut client, tasks) = connect(answer_takes);
        client.write_all(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
        Clock::system().sleep(Duration::from_millis(1)).await;
        tasks.stop();
        let mut answer = String::new();
        client.read_to_string(&mut answer).await.unwrap();
        tasks.wait().await;
        answer
    }

    #[tokio::test(start_paused = true)]
    async fn idle_connections_are_closed() {
        for sent in ["", "G", "PRI * HTTP/2.0\r\n\r\n"] {
            let (mut client, _tasks) = connect(Duration::ZERO);
            client.write_all(sent.as_bytes()).await.unwrap();
            let clock = Clock::system();
            let begun = Clock::system().now();
            assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
            assert_eq!((clock.now() - begun).as_secs(), ServeConfig::default().read_timeout.as_secs(), "{sent:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn requests_in_progress_finish_when_the_server_stops() {
        let answer = answer_of_a_stopping_server(Duration::from_secs(3)).await;
        assert!(answer.starts_with("HTTP/1.1 200 OK\r\n") && answer.ends_with("\r\n\r\ndone"), "{answer}");
    }

    #[tokio::test(start_paused = true)]
    async fn slow_requests_do_not_delay_the_stop() {
        assert_eq!(answer_of_a_stopping_server(Duration::from_secs(30)).await, "");
    }
}

//! Ends the HTTP requests to a store when they make no progress, and hedges reads.
//!
//! A limit for a whole request would fail large ones on a slow link. Instead, the head of the response and each piece of its body have a
//! limit. The progress of an upload is seen only by the kernel, which ends a connection whose data are not taken for 30 seconds
//! (reqwest's default for `TCP_USER_TIMEOUT`). The limit for its response grows with its size, and again whenever it was too short.

use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use futures::future::select_ok;
use futures::stream;
use http::Method;
use http::header::CONTENT_LENGTH;
use http_body_util::{BodyExt, StreamBody};
use object_store::client::{
    DnsFuture, DnsResolver, HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService, ReqwestConnector,
};
use object_store::{ClientConfigKey, ClientOptions};
use stdx::{Clock, Resolver};
use tokio::sync::Notify;

/// A read that receives nothing for this long is sent a second time, as Amazon recommends for small requests.
const HEDGE_AFTER: Duration = Duration::from_secs(2);
/// A response of up to this size counts as answered only when it is whole.
const SMALL_BYTES: u64 = 512 << 10;
/// The bytes per second that an upload is expected to reach at first, and at least.
const FIRST_RATE: u64 = 64 << 10;
const LEAST_RATE: u64 = 1 << 10;

/// Makes the HTTP clients of a store.
#[derive(Debug)]
pub(crate) struct Connector {
    /// How long a request may make no progress.
    pub(crate) stall_limit: Duration,
}

#[derive(Debug)]
struct Requests {
    client: HttpClient,
    stall_limit: Duration,
    upload_rate: AtomicU64,
    clock: Clock,
}

#[derive(Debug, thiserror::Error)]
#[error("the request timed out: the store has sent nothing for {0:?}")]
struct Stalled(Duration);

/// Looks up the name of a store. With `turn`, connections are spread over its addresses.
#[derive(Debug)]
struct Addresses {
    resolver: AssertUnwindSafe<Resolver>,
    turn: Option<AtomicUsize>,
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let is_spread = options.get_config_value(&ClientConfigKey::RandomizeAddresses).is_none_or(|it| it != "false");
        let addresses = Addresses { resolver: AssertUnwindSafe::default(), turn: is_spread.then(AtomicUsize::default) };
        let client = ReqwestConnector::default().connect(&options.clone().with_dns_resolver(Arc::new(addresses)))?;
        Ok(self.around(client))
    }
}

impl Connector {
    fn around(&self, client: HttpClient) -> HttpClient {
        let stall_limit = self.stall_limit;
        HttpClient::new(Requests { client, stall_limit, upload_rate: FIRST_RATE.into(), clock: Clock::system() })
    }
}

#[async_trait]
impl HttpService for Requests {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let is_listing = request.uri().query().is_some_and(|it| it.contains("list-type=") || it.contains("comp=list"));
        if is_listing || !matches!(*request.method(), Method::GET | Method::HEAD) {
            return self.send(request).await;
        }
        let progress = Notify::new();
        let mut first = pin!(self.read(request.clone(), &progress));
        let silence = async { while self.clock.timeout(HEDGE_AFTER, progress.notified()).await.is_some() {} };
        tokio::select! {
            biased;
            answer = first.as_mut() => return answer,
            () = silence => {}
        }
        let second = pin!(self.read(request, &progress));
        select_ok([first, second]).await.map(|(response, _)| response)
    }
}

impl Requests {
    async fn read(&self, request: HttpRequest, progress: &Notify) -> Result<HttpResponse, HttpError> {
        let response = self.send(request).await?;
        let length = response.headers().get(CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse::<u64>().ok());
        if length.is_none_or(|length| length > SMALL_BYTES) {
            return Ok(response);
        }
        let (head, body) = response.into_parts();
        progress.notify_one();
        let body = body.map_frame(|frame| {
            progress.notify_one();
            frame
        });
        Ok(HttpResponse::from_parts(head, body.collect().await?.to_bytes().into()))
    }

    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let rate = self.upload_rate.load(Ordering::Relaxed);
        let sending = Duration::from_secs(request.body().content_length() as u64 / rate);
        let limit = self.stall_limit + sending;
        let began = self.clock.now();
        let Some(response) = self.clock.timeout(limit, self.client.execute(request)).await else {
            if !sending.is_zero() {
                self.upload_rate.fetch_min((rate / 4).max(LEAST_RATE), Ordering::Relaxed);
            }
            return Err(stalled(limit));
        };
        let response = response?;
        if self.clock.now() - began < sending / 8 {
            self.upload_rate.fetch_max((rate * 2).min(FIRST_RATE), Ordering::Relaxed);
        }
        Ok(response.map(|body| self.watched(body)))
    }

    fn watched(&self, body: HttpResponseBody) -> HttpResponseBody {
        let limit = self.stall_limit;
        let frames = stream::try_unfold(body, move |mut body| async move {
            let frame = tokio::time::timeout(limit, body.frame()).await.map_err(|_| stalled(limit))?;
            Ok(frame.transpose()?.map(|frame| (frame, body)))
        });
        HttpResponseBody::new(StreamBody::new(frames))
    }
}

fn stalled(limit: Duration) -> HttpError {
    HttpError::new(HttpErrorKind::Timeout, Stalled(limit))
}

impl DnsResolver for Addresses {
    fn resolve(&self, host: &str) -> DnsFuture {
        let resolver = self.resolver.clone();
        let turn = self.turn.as_ref().map_or(0, |turn| turn.fetch_add(1, Ordering::Relaxed));
        let host = host.to_owned();
        Box::pin(async move {
            let mut found: Vec<_> = resolver.resolve(&host).await?.iter().map(|address| address.ip()).collect();
            let first = turn % found.len().max(1);
            found.rotate_left(first);
            Ok(found)
        })
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;

    use super::*;

    /// A store that answers each request after the next of these numbers of seconds.
    #[derive(Debug)]
    struct Delays(Mutex<std::vec::IntoIter<u64>>);

    #[async_trait]
    impl HttpService for Delays {
        async fn call(&self, _: HttpRequest) -> Result<HttpResponse, HttpError> {
            let delay = self.0.lock().next().unwrap();
            Clock::system().sleep(Duration::from_secs(delay)).await;
            Ok(HttpResponse::new(String::new().into()))
        }
    }

    fn client(delays: Vec<u64>) -> HttpClient {
        Connector { stall_limit: Duration::from_secs(30) }.around(HttpClient::new(Delays(delays.into_iter().into())))
    }

    /// Whether a request succeeds, and after how many seconds it ends.
    async fn outcome(client: &HttpClient, method: Method, bytes: usize) -> (bool, u64) {
        let began = Clock::system().now();
        let answer = client.execute(http::Request::builder().method(method).body(vec![0; bytes].into()).unwrap()).await;
        (answer.is_ok(), (Clock::system().now() - began).as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn only_reads_are_sent_a_second_time() {
        assert_eq!(outcome(&client(vec![1000, 1]), Method::GET, 0).await, (true, 3));
        assert_eq!(outcome(&client(vec![5, 1000]), Method::GET, 0).await, (true, 5));
        assert_eq!(outcome(&client(vec![1000]), Method::PUT, 10).await, (false, 30));
    }

    /// A store that sends ten bytes in ten seconds, to its first request only.
    #[derive(Debug, Default)]
    struct SlowLink(AtomicUsize);

    #[async_trait]
    impl HttpService for SlowLink {
        async fn call(&self, _: HttpRequest) -> Result<HttpResponse, HttpError> {
            assert_eq!(self.0.fetch_add(1, Ordering::Relaxed), 0);
            let frames = futures::StreamExt::then(stream::iter(0..10), |_| async {
                tokio::time::sleep(Duration::from_secs(1)).await;
                HttpResponseBody::from(vec![0u8]).frame().await.unwrap()
            });
            let body = HttpResponseBody::new(StreamBody::new(frames));
            Ok(http::Response::builder().header(CONTENT_LENGTH, 10).body(body).unwrap())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_read_that_makes_progress_is_sent_once() {
        let client = Connector { stall_limit: Duration::from_secs(30) }.around(HttpClient::new(SlowLink::default()));
        assert_eq!(outcome(&client, Method::GET, 0).await, (true, 10));
    }

    #[tokio::test(start_paused = true)]
    async fn uploads_get_more_time_on_a_slow_link() {
        let client = client(vec![100, 400, 400]);
        for expected in [(true, 100), (false, 158), (true, 400)] {
            assert_eq!(outcome(&client, Method::PUT, 8 << 20).await, expected);
        }
    }
}

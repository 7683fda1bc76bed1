//! Pages of scrapers that the cluster can't connect to, such as their lists of targets.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster_state::{GATEWAY, ScraperId};
use futures::Stream;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::gateway::gateway_client::GatewayClient;
use proto::gateway::scraper_message::Message;
use proto::gateway::{PageReply, PageRequest, ScraperHello, ScraperMessage};
use proto::peer::{ReadReply, ReadRequest};
use simd::xxhash::xxh3_64;
use stdx::{Classified, Clock, ErrorClass, Tasks};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};
use transport::{Nodes, RpcError, check_writer};

use crate::MESSAGE_BYTES;

/// How long a scraper may take to answer.
const LIMIT: Duration = Duration::from_secs(5);
/// The pause before a scraper connects again.
const PAUSE: Duration = Duration::from_secs(1);
/// How many requests are queued for a scraper.
const REQUESTS: usize = 16;
/// The version of the package `ringwood.peer`. A gateway of release 0.6.0 passes calls on only to scrapers that name this version.
const PEER_VERSION: u32 = 1;
/// What precedes the key of a scraper in its address.
const KEY_PREFIX: &str = "/gateway/";

/// The address at which other processes read the pages of a scraper: a path on the HTTP server of its gateway.
pub(crate) fn page_address(http_address: &str, ring: &str, name: &str) -> String {
    format!("{http_address}{KEY_PREFIX}{}", key_of(ring, name))
}

/// The key in the address of a scraper behind a gateway; `None` for the address of any other process.
pub fn scraper_key(address: &str) -> Option<&str> {
    let (_, key) = address.rsplit_once(KEY_PREFIX)?;
    (key.len() == 16 && key.bytes().all(|digit| digit.is_ascii_hexdigit())).then_some(key)
}

/// The name of a scraper in its address. Names of scrapers may have any characters.
fn key_of(ring: &str, name: &str) -> String {
    format!("{:016x}", xxh3_64(format!("{ring}\0{name}").as_bytes()))
}

/// The scrapers that are connected to this gateway. Cheap to clone.
#[derive(Clone)]
pub struct ScraperPages {
    clock: Clock,
    tasks: Tasks,
    scrapers: Arc<Mutex<BTreeMap<String, Arc<Connected>>>>,
}

/// The stream of a scraper.
struct Connected {
    hello: ScraperHello,
    requests: mpsc::Sender<Result<PageRequest, Status>>,
    awaited: Mutex<Awaited>,
}

#[derive(Default)]
struct Awaited {
    last_id: u64,
    replies: BTreeMap<u64, oneshot::Sender<PageReply>>,
}

/// Why a scraper has not answered a request.
#[derive(Debug, thiserror::Error)]
pub enum PageError {
    /// It may be connected to another gateway.
    #[error("the scraper is not connected to this gateway")]
    NotConnected,
    /// It has not answered within this time.
    #[error("the scraper did not answer within {0:?}")]
    Timeout(Duration),
    /// Its connection ended after the request.
    #[error("the scraper has disconnected")]
    Disconnected,
    /// It has answered with this error.
    #[error("{0}")]
    Failed(String),
}

impl Classified for PageError {
    fn class(&self) -> ErrorClass {
        ErrorClass::Unavailable
    }
}

impl ScraperPages {
    pub(crate) fn new(clock: Clock, tasks: Tasks) -> Self {
        Self { clock, tasks, scrapers: Arc::default() }
    }

    /// The status code and the body of a scraper's answer to a GET request. `key` is the scraper's name in the address that the
    /// gateway reports to meta, and `path` the path with the query.
    ///
    /// # Errors
    /// If the scraper is not connected, or does not answer in time.
    pub async fn get(&self, key: &str, path: &str) -> Result<(u16, Bytes), PageError> {
        let scraper = self.connected(key)?;
        let reply = self.ask(&scraper, PageRequest { path: path.to_owned(), ..PageRequest::default() }).await?;
        Ok((u16::try_from(reply.status).unwrap_or(502), reply.body))
    }

    /// The reply of the scraper with a key.
    ///
    /// # Errors
    /// If the scraper is not connected, fails, or does not answer in time.
    pub async fn read(&self, key: &str, request: ReadRequest) -> Result<ReadReply, PageError> {
        let scraper = self.connected(key)?;
        let reply = self.ask(&scraper, PageRequest { read: Some(request), ..PageRequest::default() }).await?;
        reply.read.ok_or(PageError::Failed(reply.error))
    }

    /// The ring of the scraper with a key.
    ///
    /// # Errors
    /// If the scraper is not connected.
    pub fn ring_of(&self, key: &str) -> Result<String, PageError> {
        Ok(self.connected(key)?.hello.ring.clone())
    }

    fn connected(&self, key: &str) -> Result<Arc<Connected>, PageError> {
        self.scrapers.lock().get(key).cloned().ok_or(PageError::NotConnected)
    }

    async fn ask(&self, scraper: &Connected, request: PageRequest) -> Result<PageReply, PageError> {
        let (sender, reply) = oneshot::channel();
        let id = {
            let mut awaited = scraper.awaited.lock();
            awaited.last_id += 1;
            let id = awaited.last_id;
            awaited.replies.insert(id, sender);
            id
        };
        let asked = async {
            scraper.requests.send(Ok(PageRequest { id, ..request })).await.ok()?;
            reply.await.ok()
        };
        let reply = self.clock.timeout(LIMIT, asked).await;
        scraper.awaited.lock().replies.remove(&id);
        reply.ok_or(PageError::Timeout(LIMIT))?.ok_or(PageError::Disconnected)
    }
}

pub(crate) type Requests = Pin<Box<dyn Stream<Item = Result<PageRequest, Status>> + Send>>;

impl ScraperPages {
    /// Accepts the stream of a scraper.
    pub(crate) async fn serve(
        &self,
        request: Request<Streaming<ScraperMessage>>,
    ) -> Result<Response<Requests>, Status> {
        let (_, sender, mut messages) = request.into_parts();
        let first = messages.message().await?.and_then(|message| message.message);
        let Some(Message::Hello(hello)) = first else {
            return Err(Status::invalid_argument("the first message must be a hello"));
        };
        check_writer(&sender, &hello.ring, "")?;
        let (requests, queued) = mpsc::channel(REQUESTS);
        let key = key_of(&hello.ring, &hello.name);
        let connected = Arc::new(Connected { hello, requests, awaited: Mutex::default() });
        self.scrapers.lock().insert(key.clone(), connected.clone());
        let scrapers = self.scrapers.clone();
        self.tasks.spawn_until_stopped("gateway-pages", async move {
            while let Ok(Some(message)) = messages.message().await {
                let Some(Message::Page(reply)) = message.message else { continue };
                if let Some(awaited) = connected.awaited.lock().replies.remove(&reply.id) {
                    // The request may have timed out.
                    drop(awaited.send(reply));
                }
            }
            let mut scrapers = scrapers.lock();
            // A scraper that has connected again has another stream.
            if scrapers.get(&key).is_some_and(|current| Arc::ptr_eq(current, &connected)) {
                scrapers.remove(&key);
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(queued))))
    }
}

/// Answers a request that the gateway has checked. The reply needs no id.
pub type AnswerPage = Arc<dyn Fn(PageRequest) -> BoxFuture<'static, PageReply> + Send + Sync>;

/// Lets the cluster read the pages of this scraper through its gateway. Never returns.
pub async fn serve_pages(nodes: Nodes, clock: Clock, scraper: ScraperId, answer: AnswerPage) {
    loop {
        if let Some(client) = nodes.client(GATEWAY) {
            let client = GatewayClient::new(client).max_encoding_message_size(MESSAGE_BYTES);
            let hello = ScraperHello {
                ring: scraper.ring.as_str().to_owned(),
                name: scraper.name.clone(),
                peer_version: PEER_VERSION,
            };
            if let Err(error) = answer_requests(client, hello, &answer).await {
                tracing::debug!(%error, "the stream for pages of this scraper broke");
            }
        }
        clock.sleep(PAUSE).await;
    }
}

async fn answer_requests(
    mut client: GatewayClient<transport::Client>,
    hello: ScraperHello,
    answer: &AnswerPage,
) -> Result<(), RpcError> {
    let (replies, sent) = mpsc::channel(REQUESTS);
    let message = |message| ScraperMessage { message: Some(message) };
    // The channel is new and has room.
    drop(replies.try_send(message(Message::Hello(hello))));
    let mut requests = client.serve(ReceiverStream::new(sent)).await?.into_inner();
    while let Some(request) = requests.message().await? {
        let id = request.id;
        let reply = PageReply { id, ..answer(request).await };
        if replies.send(message(Message::Page(reply))).await.is_err() {
            break;
        }
    }
    Ok(())
}

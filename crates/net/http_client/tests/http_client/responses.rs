//! Connections that close and responses of old servers, over local sockets.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use http_client::{HttpClient, HttpClientConfig, HttpError, Method, Request, Response};
use stdx::{Clock, Tasks};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// A server whose connections answer with these texts, one for each request. They end with the next request, or after a text that
/// breaks off before the end of the headers.
struct Server {
    url: String,
    requests: Arc<AtomicUsize>,
    _tasks: Tasks,
}

impl Server {
    async fn start(answers: &[&str]) -> Self {
        let answers: Arc<[String]> = answers.iter().map(|answer| (*answer).to_owned()).collect();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let tasks = Tasks::new();
        let requests = Arc::new(AtomicUsize::new(0));
        let connections = tasks.clone();
        let count = requests.clone();
        tasks.spawn_until_stopped("server", async move {
            while let Ok((stream, _)) = listener.accept().await {
                connections.spawn_until_stopped("connection", serve(stream, answers.clone(), count.clone()));
            }
        });
        Self { url, requests, _tasks: tasks }
    }

    fn request(&self, method: Method) -> Request {
        Request { method, ..Request::get(self.url.parse().unwrap(), Duration::from_secs(20)) }
    }

    fn received(&self) -> usize {
        self.requests.load(Ordering::Relaxed)
    }
}

async fn serve(mut stream: TcpStream, answers: Arc<[String]>, count: Arc<AtomicUsize>) {
    let mut answers = answers.iter();
    let mut received = Vec::new();
    while stream.read_buf(&mut received).await.is_ok_and(|read| read > 0) {
        if received.ends_with(b"\r\n\r\n") {
            count.fetch_add(1, Ordering::Relaxed);
            received.clear();
            let Some(answer) = answers.next() else { return };
            stream.write_all(answer.as_bytes()).await.unwrap();
            if !answer.contains("\r\n\r\n") {
                return;
            }
        }
    }
}

fn client() -> HttpClient {
    HttpClient::new(HttpClientConfig::default(), Clock::system()).unwrap()
}

const FINE: &str = "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nfine";

#[tokio::test]
async fn requests_are_repeated_if_a_reused_connection_closes() {
    let server = Server::start(&[FINE]).await;
    let client = client();
    for _ in 0..3 {
        assert_eq!(client.send(server.request(Method::GET)).await.unwrap().body, "fine");
    }
    assert_eq!(server.received(), 5, "all but the first one were sent twice");
}

#[tokio::test]
async fn redirected_requests_are_repeated_if_a_reused_connection_closes() {
    let server = Server::start(&["HTTP/1.1 302 Found\r\nLocation: /a\r\nContent-Length: 0\r\n\r\n"]).await;
    let error = client().send(server.request(Method::GET)).await.unwrap_err();
    assert!(matches!(error, HttpError::Redirects(10)), "{error}");
}

#[tokio::test]
async fn requests_that_may_have_had_an_effect_are_not_repeated() {
    let server = Server::start(&[FINE]).await;
    let client = client();
    client.send(server.request(Method::POST)).await.unwrap();
    let error = client.send(server.request(Method::POST)).await.unwrap_err();
    assert!(matches!(error, HttpError::Exchange { .. }), "{error}");
    assert_eq!(server.received(), 2);
}

#[tokio::test]
async fn connections_that_end_at_once_are_failures() {
    let server = Server::start(&[]).await;
    client().send(server.request(Method::GET)).await.unwrap_err();
    assert_eq!(server.received(), 1);
}

#[tokio::test]
async fn requests_are_not_repeated_after_a_partial_response() {
    let server = Server::start(&[FINE, "HTTP/1.1 20"]).await;
    let client = client();
    client.send(server.request(Method::GET)).await.unwrap();
    let error = client.send(server.request(Method::GET)).await.unwrap_err();
    assert!(matches!(error, HttpError::Exchange { .. }), "{error}");
    assert_eq!(server.received(), 2);
}

async fn answer(text: &str) -> Result<Response, HttpError> {
    let server = Server::start(&[text]).await;
    client().send(server.request(Method::GET)).await
}

#[tokio::test]
async fn obsolete_header_syntax_is_accepted() {
    let response = answer(
        "HTTP/1.1 200 OK\r\nX-Long: one\r\n  two\r\nServer : old\r\nNo Name: x\r\nContent-Length : 4\r\nX-Name: M\u{fc}ller\r\n\r\nfine",
    );
    let response = response.await.unwrap();
    assert_eq!(
        (&response.headers["x-long"], &response.headers["server"]),
        (&"one two".parse().unwrap(), &"old".parse().unwrap())
    );
    assert_eq!(response.body, "fine");
}

#[tokio::test]
async fn there_may_be_hundreds_of_headers() {
    let headers: String = (0..500).map(|number| format!("X-{number}: {number}\r\n")).collect();
    let response = answer(&format!("HTTP/1.1 200 OK\r\n{headers}Content-Length: 4\r\n\r\nfine")).await.unwrap();
    assert_eq!(response.headers.len(), 501);
}

#[tokio::test]
async fn reason_phrases_of_the_server_are_reported() {
    // The body is shorter than its `Content-Length`, and is not needed.
    for (line, expected) in
        [("500 My Own Words", "500 My Own Words"), ("503 ", "503"), ("404 Not Found", "404 Not Found")]
    {
        let text = format!("HTTP/1.1 {line}\r\nConnection: close\r\nContent-Length: 2\r\n\r\nno");
        assert_eq!(answer(&text).await.unwrap().status_line(), expected);
    }
}

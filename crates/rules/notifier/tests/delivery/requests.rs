//! Requests to an HTTP server.

use std::sync::Arc;
use std::time::Duration;

use notifier::Notifier;
use parking_lot::Mutex;
use stdx::{Clock, Tasks};
use telemetry::Registry;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::{alert, connect};

/// The requests that were received: request line and headers, and the body.
type Requests = Arc<Mutex<Vec<(String, String)>>>;

/// Answers the requests of a connection with 200, or with 307 if they are for another path than that of the API.
async fn serve(stream: TcpStream, requests: Requests) {
    let mut stream = BufReader::new(stream);
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if stream.read_line(&mut head).await.unwrap() == 0 {
                return;
            }
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
        let mut body = vec![0; length.parse().unwrap()];
        stream.read_exact(&mut body).await.unwrap();
        let is_redirected = !head.starts_with("POST /api/v2/alerts ");
        requests.lock().push((head, String::from_utf8(body).unwrap()));
        let answer = match is_redirected {
            true => "HTTP/1.1 307 Temporary Redirect\r\nLocation: /api/v2/alerts\r\nContent-Length: 0\r\n\r\n",
            false => "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n",
        };
        stream.write_all(answer.as_bytes()).await.unwrap();
    }
}

#[tokio::test]
async fn requests_are_those_of_prometheus() {
    let tasks = Tasks::new();
    let requests = Requests::default();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let connections = tasks.clone();
    let received = requests.clone();
    tasks.spawn_until_stopped("server", async move {
        while let Ok((stream, _)) = listener.accept().await {
            connections.spawn_until_stopped("connection", serve(stream, received.clone()));
        }
    });
    let notifier = Notifier::new(Clock::system(), &Registry::new(), &tasks);
    connect(&notifier, &[&address]);
    let moved = model::Labels::from_pairs([("__address__", address.as_str()), ("__alerts_path__", "/old")]);
    notifier.send(vec![alert("Down")]);
    notifier.set_targets("config-0", vec![moved]);
    notifier.send(vec![alert("Moved")]);
    notifier.drain(Duration::from_secs(20)).await;
    let body = |name: &str| {
        let times = r#""endsAt":"2026-07-13T12:04:00.000Z","startsAt":"2026-07-13T12:00:00.123Z""#;
        let url = r#""generatorURL":"http://localhost:9090/graph?g0.expr=up\u0026g0.tab=1""#;
        format!(r#"[{{"annotations":{{"summary":"It is down."}},{times},{url},"labels":{{"alertname":"{name}"}}}}]"#)
    };
    let head = |path: &str, name: &str| {
        let headers = ["content-type: application/json", concat!("user-agent: Ringwood/", env!("CARGO_PKG_VERSION"))];
        let length = body(name).len();
        format!(
            "POST {path} HTTP/1.1\r\n{}\r\nhost: {address}\r\ncontent-length: {length}\r\n\r\n",
            headers.join("\r\n")
        )
    };
    let mut requests = requests.lock().clone();
    requests.sort_by_key(|(head, body)| (body.contains("Moved"), head.contains("/api/")));
    let expected = [("/api/v2/alerts", "Down"), ("/old", "Moved"), ("/api/v2/alerts", "Moved")];
    assert_eq!(requests, expected.map(|(path, name)| (head(path, name), body(name))));
}

//! A minimal HTTP server for pages and alerts.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::Value;
use stdx::Clock;

/// When alerts arrived.
#[derive(Default)]
struct Arrivals {
    /// How many ms after its evaluation each alert arrived first, by the time of the evaluation in ms.
    delays_ms: BTreeMap<i64, i64>,
    /// Earlier evaluations do not count.
    since_ms: i64,
}

type Delays = Arc<Mutex<Arrivals>>;

/// A server that runs until the process exits.
pub(crate) struct Web {
    pub(crate) port: u16,
    delays: Delays,
}

impl Web {
    /// Serves these pages by path, and accepts alerts.
    pub(crate) fn serve(pages: Arc<BTreeMap<String, Vec<u8>>>) -> std::io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let port = listener.local_addr()?.port();
        let delays = Delays::default();
        let received = delays.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let pages = pages.clone();
                let received = received.clone();
                // A client that closes its connection is no error.
                std::thread::spawn(move || drop(answer(stream, &pages, &received)));
            }
        });
        Ok(Self { port, delays })
    }

    /// Forgets all alerts, and ignores those of evaluations before now.
    pub(crate) fn forget(&self) {
        *self.delays.lock() = Arrivals { since_ms: Clock::system().wall_ms(), ..Arrivals::default() };
    }

    /// The time from each evaluation to the arrival of its alert, ascending.
    pub(crate) fn delays_ms(&self) -> Vec<i64> {
        let mut delays: Vec<i64> = self.delays.lock().delays_ms.values().copied().collect();
        delays.sort_unstable();
        delays
    }
}

/// Answers the requests of one connection until it is closed.
fn answer(stream: TcpStream, pages: &BTreeMap<String, Vec<u8>>, delays: &Delays) -> std::io::Result<()> {
    let mut writer = stream.try_clone()?;
    let mut reader = BufReader::new(stream);
    loop {
        let mut first = String::new();
        let mut length = 0;
        if reader.read_line(&mut first)? == 0 {
            return Ok(());
        }
        loop {
            let mut line = String::new();
            if reader.read_line(&mut line)? == 0 || line.trim().is_empty() {
                break;
            }
            if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().map_err(std::io::Error::other)?;
            }
        }
        let mut body = vec![0; length];
        reader.read_exact(&mut body)?;
        if length > 0 {
            note_alerts(&serde_json::from_slice(&body)?, delays);
        }
        let page = first.split(' ').nth(1).and_then(|path| pages.get(path)).map_or(&[][..], Vec::as_slice);
        let head = "HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\nContent-Length:";
        write!(writer, "{head} {}\r\n\r\n", page.len())?;
        writer.write_all(page)?;
    }
}

/// Notes when an alert arrived that names the time of its evaluation. It is sent again when it is resolved.
fn note_alerts(alerts: &Value, delays: &Delays) {
    let now_ms = Clock::system().wall_ms();
    for alert in alerts.as_array().into_iter().flatten() {
        let Some(text) = alert["labels"]["evaluated"].as_str() else { continue };
        let Ok(evaluated) = text.parse::<f64>() else { continue };
        let evaluated_ms = (evaluated * 1000.0).round() as i64;
        let mut arrivals = delays.lock();
        if evaluated_ms >= arrivals.since_ms {
            arrivals.delays_ms.entry(evaluated_ms).or_insert(now_ms - evaluated_ms);
        }
    }
}

//! Many targets in one server, whose values identify the target and the scrape.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use processes::ServedPages;

/// The number of series of each page.
const SERIES: usize = 5;
/// The distance between the values of two targets, larger than the number of scrapes.
const STRIDE: u64 = 1_000_000;

/// The targets. They run until the process exits.
pub(crate) struct Fleet {
    pub(crate) port: u16,
    pub(crate) targets: usize,
    served: Arc<Mutex<Served>>,
}

#[derive(Default)]
struct Served {
    /// The number of scrapes of each target.
    counts: Vec<u64>,
}

impl Fleet {
    pub(crate) fn start(targets: usize) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let served = Arc::new(Mutex::new(Served { counts: vec![0; targets] }));
        let serving = served.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let served = serving.clone();
                std::thread::spawn(move || serve(stream, &served));
            }
        });
        Self { port, targets, served }
    }

    /// The value of target `target` in its scrape number `scrape`.
    fn value(target: usize, scrape: u64) -> u64 {
        target as u64 * STRIDE + scrape
    }

    /// The names of the series of each page.
    pub(crate) fn series() -> BTreeSet<String> {
        (0..SERIES).map(|number| format!("fleet_{number}")).collect()
    }
}

impl ServedPages for Fleet {
    fn names(&self) -> BTreeSet<String> {
        Self::series()
    }

    fn has_given(&self, target: usize, value: u64) -> bool {
        let scrapes = self.served.lock().unwrap().counts[target];
        (Self::value(target, 0)..Self::value(target, scrapes)).contains(&value)
    }
}

/// Answers `GET /<target>` on one connection until it is closed.
fn serve(stream: TcpStream, served: &Mutex<Served>) {
    let Ok(mut writer) = stream.try_clone() else { return };
    let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
    while let Some(request) = lines.next() {
        let target = request.split(' ').nth(1).and_then(|path| path.trim_start_matches('/').parse::<usize>().ok());
        while lines.next().is_some_and(|header| !header.is_empty()) {}
        let Some(target) = target else { return };
        let scrape = {
            let mut served = served.lock().unwrap();
            served.counts[target] += 1;
            served.counts[target] - 1
        };
        let value = Fleet::value(target, scrape);
        let page: String = Fleet::series().iter().map(|name| format!("{name} {value}\n")).collect();
        let head = "HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\nContent-Length:";
        if write!(writer, "{head} {}\r\n\r\n{page}", page.len()).is_err() {
            return;
        }
    }
}

//! Many targets like node_exporter in one process.
//!
//! `fleet PORT TARGETS SERIES [CHURN_SECONDS]` serves `/0`, `/1`, … : pages with this number of [`Series`]. With `CHURN_SECONDS`
//! a tenth of the series has a label `generation`, whose value changes at that interval. Pages are never compressed.

#![expect(clippy::print_stderr, reason = "a command line tool reports errors to its user")]

use std::fmt::Write as _;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::process::ExitCode;
use std::sync::{Arc, Mutex};

use fleet::Series;

/// The lifetime of a generation of series, in seconds.
type Churn = Option<usize>;

struct Target {
    /// Each with the start of its line: name and labels, with a trailing space.
    series: Vec<(String, Series)>,
    churn: Churn,
    rng: fastrand::Rng,
    page: String,
}

impl Target {
    fn new(number: usize, series: usize, churn: Churn) -> Self {
        let mut rng = fastrand::Rng::with_seed(number as u64);
        let series = (0..series).map(|at| Series::new(at, &mut rng)).map(|series| (head_of(&series), series)).collect();
        Self { series, churn, rng, page: String::new() }
    }

    /// The page of the next scrape.
    fn next_page(&mut self) -> &str {
        self.page.clear();
        let generation = self.churn.map(|seconds| seconds_now() / seconds.max(1));
        for (at, (head, series)) in self.series.iter_mut().enumerate() {
            let value = series.next_value(&mut self.rng);
            let written = match (generation, head.strip_suffix("} ")) {
                (Some(generation), Some(open)) if at % 10 == 9 => {
                    writeln!(self.page, "{open},generation=\"{generation}\"}} {value}")
                }
                _ => writeln!(self.page, "{head}{value}"),
            };
            written.expect("writing to a string cannot fail");
        }
        &self.page
    }
}

fn head_of(series: &Series) -> String {
    let labels = series.labels.iter().map(|(name, value)| format!("{name}=\"{value}\""));
    format!("{}{{{}}} ", series.name, labels.collect::<Vec<_>>().join(","))
}

/// Seconds since 1970.
fn seconds_now() -> usize {
    #[expect(clippy::disallowed_methods, reason = "a target runs in real time")]
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    since.map_or(0, |since| since.as_secs() as usize)
}

fn main() -> ExitCode {
    let arguments: Vec<usize> = std::env::args().skip(1).filter_map(|argument| argument.parse().ok()).collect();
    let (port, targets, series, churn) = match arguments[..] {
        [port, targets, series] => (port, targets, series, None),
        [port, targets, series, churn] => (port, targets, series, Some(churn)),
        _ => {
            eprintln!("usage: fleet PORT TARGETS SERIES [CHURN_SECONDS]");
            return ExitCode::FAILURE;
        }
    };
    match serve(port, targets, series, churn) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("fleet: port {port}: {error}");
            ExitCode::FAILURE
        }
    }
}

fn serve(port: usize, targets: usize, series: usize, churn: Churn) -> io::Result<()> {
    let targets: Arc<[Mutex<Target>]> =
        (0..targets).map(|number| Mutex::new(Target::new(number, series, churn))).collect();
    for stream in TcpListener::bind(format!("127.0.0.1:{port}"))?.incoming() {
        let (stream, targets) = (stream?, targets.clone());
        // The thread ends when the client disconnects.
        std::thread::spawn(move || drop(answer(stream, &targets)));
    }
    Ok(())
}

/// Answers requests on one connection until it is closed.
fn answer(mut stream: TcpStream, targets: &[Mutex<Target>]) -> io::Result<()> {
    let mut lines = BufReader::new(stream.try_clone()?).lines();
    while let Some(request) = lines.next().transpose()? {
        while lines.next().transpose()?.is_some_and(|header| !header.is_empty()) {}
        let number = request.split(' ').nth(1).and_then(|path| path.trim_start_matches('/').parse::<usize>().ok());
        let Some(target) = number.and_then(|number| targets.get(number)) else {
            stream.write_all(b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n")?;
            continue;
        };
        let Ok(mut target) = target.lock() else { return Ok(()) };
        let page = target.next_page();
        let length = page.len();
        let head =
            format!("HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\nContent-Length: {length}\r\n\r\n");
        stream.write_all(&[head.as_bytes(), page.as_bytes()].concat())?;
    }
    Ok(())
}

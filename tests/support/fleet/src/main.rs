//! Many targets like node_exporter in one process.
//!
//! `fleet [--nodes] PORT TARGETS SERIES [CHURN_SECONDS]` serves `/0`, `/1`, … : pages with this number of [`Series`]. With
//! `CHURN_SECONDS` a tenth of the series has a label `generation`, whose value changes at that interval. With `--nodes` the pages
//! are those of [`node_page`], and are sent with gzip to clients that accept it.

#![expect(clippy::print_stderr, reason = "a command line tool reports errors to its user")]

use std::fmt::Write as _;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::process::ExitCode;
use std::sync::{Arc, Mutex};

use flate2::Compression;
use flate2::write::GzEncoder;
use fleet::{Series, node_page};

/// The lifetime of a generation of series, in seconds.
type Churn = Option<usize>;

struct Target {
    /// Each with the start of its line: name and labels, with a trailing space, and any comments before it.
    series: Vec<(String, Series)>,
    churn: Churn,
    rng: fastrand::Rng,
    page: String,
}

impl Target {
    fn new(number: usize, series: usize, churn: Churn, is_node: bool) -> Self {
        let mut rng = fastrand::Rng::with_seed(number as u64);
        let series = match is_node {
            true => node_page(series, &mut rng),
            false => (0..series).map(|at| Series::new(at, &mut rng)).collect(),
        };
        let mut family = String::new();
        let with_head = |series: Series| {
            let is_described = is_node && std::mem::replace(&mut family, series.name.clone()) != series.name;
            (if is_described { comments_of(&series.name) } else { String::new() } + &head_of(&series), series)
        };
        let series = series.into_iter().map(with_head).collect();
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

fn comments_of(metric: &str) -> String {
    format!("# HELP {metric} Statistic {metric} of the kernel since boot.\n# TYPE {metric} untyped\n")
}

fn head_of(series: &Series) -> String {
    if series.labels.is_empty() {
        return format!("{} ", series.name);
    }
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
            eprintln!("usage: fleet [--nodes] PORT TARGETS SERIES [CHURN_SECONDS]");
            return ExitCode::FAILURE;
        }
    };
    match serve(port, targets, series, churn, std::env::args().any(|argument| argument == "--nodes")) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("fleet: port {port}: {error}");
            ExitCode::FAILURE
        }
    }
}

fn serve(port: usize, targets: usize, series: usize, churn: Churn, are_nodes: bool) -> io::Result<()> {
    let targets: Arc<[Mutex<Target>]> =
        (0..targets).map(|number| Mutex::new(Target::new(number, series, churn, are_nodes))).collect();
    for stream in TcpListener::bind(format!("127.0.0.1:{port}"))?.incoming() {
        let (stream, targets) = (stream?, targets.clone());
        // The thread ends when the client disconnects.
        std::thread::spawn(move || drop(answer(&stream, &targets, are_nodes)));
    }
    Ok(())
}

/// Answers requests on one connection until it is closed.
fn answer(mut stream: &TcpStream, targets: &[Mutex<Target>], may_compress: bool) -> io::Result<()> {
    let mut lines = BufReader::new(stream).lines();
    while let Some(request) = lines.next().transpose()? {
        let mut takes_gzip = false;
        while let Some(header) = lines.next().transpose()?.filter(|header| !header.is_empty()) {
            takes_gzip |= header.to_ascii_lowercase().starts_with("accept-encoding:") && header.contains("gzip");
        }
        let number = request.split(' ').nth(1).and_then(|path| path.trim_start_matches('/').parse::<usize>().ok());
        let Some(target) = number.and_then(|number| targets.get(number)) else {
            stream.write_all(b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n")?;
            continue;
        };
        let Ok(mut target) = target.lock() else { return Ok(()) };
        let page = target.next_page().as_bytes();
        let (body, encoding) = match may_compress && takes_gzip {
            true => (gzip(page)?, "Content-Encoding: gzip\r\n"),
            false => (page.to_vec(), ""),
        };
        let length = body.len();
        let head = format!(
            "HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\n{encoding}Content-Length: {length}\r\n\r\n"
        );
        stream.write_all(&[head.as_bytes(), &body].concat())?;
    }
    Ok(())
}

/// Compresses at the default level, as exporters do.
fn gzip(page: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(page)?;
    encoder.finish()
}

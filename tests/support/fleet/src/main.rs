//! Many targets like node_exporter in one process.
//!
//! `fleet [--nodes] PORT TARGETS SERIES [CHURN_SECONDS]` serves `/0`, `/1`, … : pages with this number of [`Series`]. With
//! `CHURN_SECONDS` a tenth of the series has a label `generation`, whose value changes at that interval. With `--nodes` the pages
//! are those of [`node_page`], each has its own time for that change, and they are sent with gzip to clients that accept it.
//! `/-/ready` reports that it has started.

use std::fmt::Write as _;
use std::io::{self, Write};
use std::process::ExitCode;
use std::sync::{Arc, Mutex};

use flate2::Compression;
use flate2::write::GzEncoder;
use fleet::{Series, node_page};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpSocket, TcpStream};

/// The lifetime of a generation of series, in seconds.
type Churn = Option<usize>;

struct Target {
    /// Each with the start of its line: name and labels, with a trailing space, and any comments before it.
    series: Vec<(String, Series)>,
    churn: Churn,
    /// The seconds by which its generations begin earlier than those of the first target.
    phase: usize,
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
        Self { series, churn, phase: if is_node { number } else { 0 }, rng, page: String::new() }
    }

    /// The page of the next scrape.
    fn next_page(&mut self) -> &str {
        self.page.clear();
        let generation = self.churn.map(|seconds| (seconds_now() + self.phase) / seconds.max(1));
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
    tokio::runtime::Builder::new_current_thread().enable_io().build()?.block_on(async {
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.bind(format!("127.0.0.1:{port}").parse().map_err(io::Error::other)?)?;
        let listener = socket.listen(4_096)?;
        loop {
            let stream = listener.accept().await?.0;
            let targets = targets.clone();
            #[expect(clippy::disallowed_methods, reason = "the task ends when the client disconnects")]
            tokio::spawn(async move { drop(answer(stream, &targets, are_nodes).await) });
        }
    })
}

/// Answers requests on one connection until it is closed.
async fn answer(mut stream: TcpStream, targets: &[Mutex<Target>], may_compress: bool) -> io::Result<()> {
    let (reader, mut writer) = stream.split();
    let mut lines = BufReader::new(reader).lines();
    while let Some(request) = lines.next_line().await? {
        let mut takes_gzip = false;
        while let Some(header) = lines.next_line().await?.filter(|header| !header.is_empty()) {
            takes_gzip |= header.to_ascii_lowercase().starts_with("accept-encoding:") && header.contains("gzip");
        }
        let path = request.split(' ').nth(1).unwrap_or_default();
        let number = path.trim_start_matches('/').parse::<usize>().ok();
        let response = match number.and_then(|number| targets.get(number)) {
            Some(target) => response(target, may_compress && takes_gzip)?,
            None if path == "/-/ready" => b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n".to_vec(),
            None => b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n".to_vec(),
        };
        writer.write_all(&response).await?;
    }
    Ok(())
}

/// The response with the next page of a target.
fn response(target: &Mutex<Target>, is_compressed: bool) -> io::Result<Vec<u8>> {
    let mut target = target.lock().map_err(|error| io::Error::other(error.to_string()))?;
    let page = target.next_page().as_bytes();
    let (body, encoding) =
        if is_compressed { (gzip(page)?, "Content-Encoding: gzip\r\n") } else { (page.to_vec(), "") };
    let length = body.len();
    let head = format!(
        "HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\n{encoding}Content-Length: {length}\r\n\r\n"
    );
    Ok([head.as_bytes(), &body].concat())
}

/// Compresses at the default level, as exporters do.
fn gzip(page: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(page)?;
    encoder.finish()
}

//! Reads the lines of a file or a response, which may be in gzip, in UTF-16 or UTF-8 with a byte order mark, and have CRLF.

use std::io::{self, BufRead, BufReader, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use flate2::read::MultiGzDecoder;
use go_compat::{Decimals, format_rfc3339};

use crate::error::SourceError;

/// The longest line. One of VictoriaMetrics' export has all samples of a series, unless `max_rows_per_line` is set.
const MOST_LINE_BYTES: u64 = 256 << 20;
const BUFFER_BYTES: usize = 256 << 10;
const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];

/// The lines of a text, without empty ones.
pub(crate) struct Lines {
    name: String,
    input: BufReader<Box<dyn Read + Send>>,
    line: Vec<u8>,
    /// The number of `line`, from 1.
    number: u64,
    /// Whether `line` is to be returned again.
    is_peeked: bool,
    /// The bytes that are read and that there are, before decompression. The latter is 0 if it is unknown.
    read_bytes: Arc<AtomicU64>,
    size: u64,
}

/// What is wrong with a line.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LineError {
    #[error(transparent)]
    Io(io::Error),
    #[error("the line has more than 256 MiB")]
    TooLong,
    #[error(transparent)]
    OpenMetrics(exposition::ParseError),
    #[error("the file ends without `# EOF`, so it is incomplete, or not OpenMetrics")]
    NoEof,
    #[error("the file continues after `# EOF`")]
    AfterEof,
    #[error("the sample has no timestamp")]
    NoTimestamp,
    #[error("the timestamp {} is in the future or before 1900. Timestamps of OpenMetrics are in seconds", format_rfc3339(*time_ms, Decimals::Shortest))]
    NotSeconds { time_ms: i64 },
    #[error("the label {0} is repeated")]
    RepeatedLabel(String),
    #[error("the line is not UTF-8")]
    NotUtf8,
    #[error("the key {0:?} is none of \"metric\", \"values\" and \"timestamps\"")]
    UnknownKey(String),
    #[error("the line continues after its object")]
    AfterObject,
    #[error("\"metric\" is missing or empty")]
    NoMetric,
    #[error("there are {values} values and {timestamps} timestamps")]
    Counts { values: usize, timestamps: usize },
    #[error("the timestamp {0} is in the future or before 1900. Timestamps are in milliseconds")]
    NotMilliseconds(i64),
    #[error("expected `{token}` before {rest:?}")]
    Expected { token: char, rest: String },
    #[error("the line ends early")]
    EarlyEnd,
    #[error("invalid JSON from {rest:?} on: {source}")]
    Json { rest: String, source: serde_json::Error },
    #[error("the line ends within an array")]
    OpenArray,
    #[error("{text:?} is not a valid {noun}")]
    Number { text: String, noun: &'static str },
}

struct Counted<R>(R, Arc<AtomicU64>);

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        self.1.fetch_add(count as u64, Ordering::Relaxed);
        Ok(count)
    }
}

impl Lines {
    pub(crate) fn new(name: &str, input: impl Read + Send + 'static, size: u64) -> Result<Self, SourceError> {
        let read_bytes = Arc::<AtomicU64>::default();
        let mut input = Counted(input, read_bytes.clone());
        let mut magic = Vec::new();
        input
            .by_ref()
            .take(GZIP_MAGIC.len() as u64)
            .read_to_end(&mut magic)
            .map_err(|source| SourceError::Io { name: name.to_owned(), source })?;
        let is_gzip = magic == GZIP_MAGIC;
        let input = io::Cursor::new(magic).chain(input);
        let input: Box<dyn Read + Send> = if is_gzip { Box::new(MultiGzDecoder::new(input)) } else { Box::new(input) };
        let input: Box<dyn Read + Send> = Box::new(stdx::decode_stream(input));
        let input = BufReader::with_capacity(BUFFER_BYTES, input);
        Ok(Self { name: name.to_owned(), input, line: Vec::new(), number: 0, is_peeked: false, read_bytes, size })
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// The number of the last line that was returned.
    pub(super) fn number(&self) -> u64 {
        self.number
    }

    /// The next line, without its end.
    pub(super) fn next(&mut self) -> Result<Option<&[u8]>, SourceError> {
        if std::mem::take(&mut self.is_peeked) {
            return Ok(Some(&self.line));
        }
        loop {
            self.line.clear();
            let read = self.input.by_ref().take(MOST_LINE_BYTES).read_until(b'\n', &mut self.line);
            match read.map_err(|error| self.error(self.number + 1, LineError::Io(error)))? as u64 {
                0 => return Ok(None),
                MOST_LINE_BYTES => return Err(self.error(self.number + 1, LineError::TooLong)),
                _ => self.number += 1,
            }
            while self.line.pop_if(|byte| matches!(byte, b'\n' | b'\r')).is_some() {}
            if !self.line.trim_ascii().is_empty() {
                return Ok(Some(&self.line));
            }
        }
    }

    /// The line that [`Self::next`] will return.
    pub(super) fn peek(&mut self) -> Result<Option<&[u8]>, SourceError> {
        self.is_peeked = self.next()?.is_some();
        Ok(self.is_peeked.then_some(&self.line))
    }

    /// An error in a line.
    pub(super) fn error(&self, number: u64, source: LineError) -> SourceError {
        SourceError::Line { name: self.name.clone(), number, source }
    }

    /// The part that is read, from 0 to 1; 0 if the size is unknown.
    pub(super) fn progress(&self) -> f64 {
        if self.size == 0 { 0.0 } else { self.read_bytes.load(Ordering::Relaxed) as f64 / self.size as f64 }
    }
}

//! Reads the lines of a file or a response, which may be in gzip, begin with a BOM, and have CRLF.

use std::fmt::Display;
use std::io::{self, BufRead, BufReader, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use flate2::read::MultiGzDecoder;

/// The longest line. One of VictoriaMetrics' export has all samples of a series, unless `max_rows_per_line` is set.
const MOST_LINE_BYTES: u64 = 256 << 20;
const BUFFER_BYTES: usize = 256 << 10;
const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];
const BOM: &[u8] = "\u{feff}".as_bytes();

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

struct Counted<R>(R, Arc<AtomicU64>);

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        self.1.fetch_add(count as u64, Ordering::Relaxed);
        Ok(count)
    }
}

impl Lines {
    pub(crate) fn new(name: &str, input: impl Read + Send + 'static, size: u64) -> Result<Self, String> {
        let read_bytes = Arc::<AtomicU64>::default();
        let mut input = Counted(input, read_bytes.clone());
        let mut magic = Vec::new();
        input
            .by_ref()
            .take(GZIP_MAGIC.len() as u64)
            .read_to_end(&mut magic)
            .map_err(|error| format!("{name}: {error}"))?;
        let is_gzip = magic == GZIP_MAGIC;
        let input = io::Cursor::new(magic).chain(input);
        let input: Box<dyn Read + Send> = if is_gzip { Box::new(MultiGzDecoder::new(input)) } else { Box::new(input) };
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
    pub(super) fn next(&mut self) -> Result<Option<&[u8]>, String> {
        if std::mem::take(&mut self.is_peeked) {
            return Ok(Some(&self.line));
        }
        loop {
            self.line.clear();
            let read = self.input.by_ref().take(MOST_LINE_BYTES).read_until(b'\n', &mut self.line);
            match read.map_err(|error| self.error(self.number + 1, error))? as u64 {
                0 => return Ok(None),
                MOST_LINE_BYTES => return Err(self.error(self.number + 1, "the line has more than 256 MiB")),
                _ => self.number += 1,
            }
            if self.number == 1 && self.line.starts_with(BOM) {
                self.line.drain(..BOM.len());
            }
            while self.line.pop_if(|byte| matches!(byte, b'\n' | b'\r')).is_some() {}
            if !self.line.trim_ascii().is_empty() {
                return Ok(Some(&self.line));
            }
        }
    }

    /// The line that [`Self::next`] will return.
    pub(super) fn peek(&mut self) -> Result<Option<&[u8]>, String> {
        self.is_peeked = self.next()?.is_some();
        Ok(self.is_peeked.then_some(&self.line))
    }

    /// A message about a line.
    pub(super) fn error(&self, number: u64, reason: impl Display) -> String {
        format!("{}, line {number}: {reason}", self.name)
    }

    /// The part that is read, from 0 to 1; 0 if the size is unknown.
    pub(super) fn progress(&self) -> f64 {
        if self.size == 0 { 0.0 } else { self.read_bytes.load(Ordering::Relaxed) as f64 / self.size as f64 }
    }
}

//! The end of the log, in memory.

use std::collections::VecDeque;
use std::io;

use parking_lot::Mutex;

const KEPT_BYTES: usize = 256 << 10;

static RECENT: Mutex<VecDeque<u8>> = Mutex::new(VecDeque::new());

/// The last 256 KiB of the log.
pub fn recent_log() -> String {
    String::from_utf8_lossy(RECENT.lock().make_contiguous()).into_owned()
}

/// Takes one whole line at a time.
pub(super) struct Writer;

impl io::Write for Writer {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let kept = &line[line.len().saturating_sub(KEPT_BYTES)..];
        let mut recent = RECENT.lock();
        while recent.len() + kept.len() > KEPT_BYTES {
            let oldest = recent.iter().position(|byte| *byte == b'\n').map_or(recent.len(), |end| end + 1);
            recent.drain(..oldest);
        }
        recent.extend(kept);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

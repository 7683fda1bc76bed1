//! Divides the memory for batches among the streams that deliver a backlog.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The bytes that all these streams may have unanswered, ...
const TOTAL_BYTES: u64 = 32 << 20;
/// ... and the range for one of them.
const LEAST_BYTES: u64 = 256 << 10;
const MOST_BYTES: u64 = 16 << 20;

/// Counts the streams with a backlog. Clones share the count.
#[derive(Clone, Default)]
pub(crate) struct Windows(Arc<AtomicU64>);

/// The window of one stream.
pub(crate) struct Window {
    all: Windows,
    has_backlog: bool,
    /// What the scraper was told last; 0: nothing yet.
    told_bytes: u64,
}

impl Windows {
    pub(crate) fn open(&self) -> Window {
        Window { all: self.clone(), has_backlog: false, told_bytes: 0 }
    }
}

impl Window {
    /// Records whether the last batch was part of a backlog.
    pub(crate) fn set_backlog(&mut self, has_backlog: bool) {
        match (std::mem::replace(&mut self.has_backlog, has_backlog), has_backlog) {
            (false, true) => self.all.0.fetch_add(1, Ordering::Relaxed),
            (true, false) => self.all.0.fetch_sub(1, Ordering::Relaxed),
            _ => return,
        };
    }

    /// Its size for the next reply; 0 if the scraper knows it.
    pub(crate) fn take_change(&mut self) -> u64 {
        let sharing = if self.has_backlog { self.all.0.load(Ordering::Relaxed) } else { 1 };
        let bytes = (TOTAL_BYTES / sharing.next_power_of_two()).clamp(LEAST_BYTES, MOST_BYTES);
        if std::mem::replace(&mut self.told_bytes, bytes) == bytes { 0 } else { bytes }
    }
}

impl Drop for Window {
    fn drop(&mut self) {
        self.set_backlog(false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backlogs_share_the_memory_until_they_end() {
        let windows = Windows::default();
        let mut streams: Vec<Window> = (0..100).map(|_| windows.open()).collect();
        streams.iter_mut().for_each(|stream| stream.set_backlog(true));
        assert!(streams.iter_mut().map(Window::take_change).sum::<u64>() <= TOTAL_BYTES);
        assert_eq!(windows.open().take_change(), MOST_BYTES);
        streams.truncate(1);
        assert_eq!([streams[0].take_change(), streams[0].take_change()], [MOST_BYTES, 0]);
    }
}

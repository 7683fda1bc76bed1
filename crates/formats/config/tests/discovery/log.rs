//! The warnings and errors of a test whose runtime has one thread.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::Once;
use std::time::Duration;

use stdx::Clock;
use tracing_subscriber::filter::LevelFilter;

thread_local! {
    static LINES: RefCell<VecDeque<String>> = RefCell::default();
}

struct Lines;

impl Write for Lines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        LINES.with_borrow_mut(|lines| lines.push_back(String::from_utf8_lossy(line).replace("\\\"", "\"")));
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Begins an empty log for this thread.
pub(crate) fn capture() {
    static SUBSCRIBE: Once = Once::new();
    SUBSCRIBE.call_once(|| {
        tracing_subscriber::fmt().with_max_level(LevelFilter::WARN).with_ansi(false).with_writer(|| Lines).init();
    });
    LINES.take();
}

/// Removes and returns all lines.
pub(crate) fn take() -> String {
    LINES.take().into_iter().collect()
}

/// Waits for a line, and removes it. Call it in virtual time.
pub(crate) async fn next() -> String {
    for _ in 0..6000 {
        if let Some(line) = LINES.with_borrow_mut(VecDeque::pop_front) {
            return line;
        }
        Clock::system().sleep(Duration::from_millis(100)).await;
    }
    panic!("nothing was logged for ten minutes");
}

#[track_caller]
pub(crate) fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in {text}");
}

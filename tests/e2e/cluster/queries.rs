//! A client that sends queries continuously.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use serde_json::Value;

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, get_with};

/// The pause between a response and the next query.
const PAUSE: Duration = Duration::from_millis(20);
/// The number of the fleet's targets with a recent scrape that failed after the whole timeout of a second.
const TIMED_OUT: &str =
    "count(min_over_time(up{job='fleet'}[15s]) == 0 and max_over_time(scrape_duration_seconds[15s]) > 0.9)";

/// Sends queries to a querier one after another, and records failures.
pub(crate) struct Queries {
    shared: Arc<Shared>,
    asking: Option<JoinHandle<()>>,
}

struct Shared {
    port: AtomicU16,
    path: String,
    /// The expected result.
    expected: usize,
    /// Whether the result may lack targets whose scrape has timed out.
    excuses_timeouts: bool,
    is_over: AtomicBool,
    answered: AtomicU64,
    failed: Mutex<Vec<String>>,
}

impl Queries {
    /// Starts to query the querier at `port` for the number of the fleet's current series, which must always be `series`.
    pub(crate) fn start(port: u16, series: usize) -> Self {
        Self::ask_for(port, "count(fleet_0)", series)
    }

    /// The same, but a target may lack after its scrape has timed out, as happens on a busy machine. Not for tests that pause
    /// scrapers: a timeout must not end series there.
    pub(crate) fn start_excusing_timeouts(port: u16, series: usize) -> Self {
        Self::spawn(port, "count(fleet_0)", series, true)
    }

    /// Starts to query the querier at `port` for a percent-encoded expression, whose value must always be `expected`
    /// once it has reached that.
    pub(crate) fn ask_for(port: u16, expression: &str, expected: usize) -> Self {
        Self::spawn(port, expression, expected, false)
    }

    fn spawn(port: u16, expression: &str, expected: usize, excuses_timeouts: bool) -> Self {
        let shared = Arc::new(Shared {
            port: AtomicU16::new(port),
            path: format!("/api/v1/query?query={expression}"),
            expected,
            excuses_timeouts,
            is_over: AtomicBool::new(false),
            answered: AtomicU64::new(0),
            failed: Mutex::default(),
        });
        // A number of scrapes does not show that each target was scraped.
        wait_until(&format!("{expression} is {expected}"), TIMEOUT, || {
            get(port, &shared.path).filter(|(_, body)| count_in(body) == Some(expected))
        });
        let asking = std::thread::spawn({
            let shared = shared.clone();
            move || {
                while !shared.is_over.load(Ordering::Relaxed) {
                    shared.ask();
                    #[expect(clippy::disallowed_methods, reason = "real processes run in real time")]
                    std::thread::sleep(PAUSE);
                }
            }
        });
        Self { shared, asking: Some(asking) }
    }

    /// Switches to another querier; returns once no query to the previous one is in progress.
    pub(crate) fn move_to(&self, port: u16) {
        self.shared.port.store(port, Ordering::Relaxed);
        let answered = self.shared.answered.load(Ordering::Relaxed);
        wait_until("the other querier answers", TIMEOUT, || {
            (self.shared.answered.load(Ordering::Relaxed) > answered + 1).then_some(())
        });
    }

    /// Stops, and returns the number of successful queries. Panics if any failed.
    pub(crate) fn end(mut self) -> u64 {
        self.shared.is_over.store(true, Ordering::Relaxed);
        if let Some(asking) = self.asking.take() {
            asking.join().unwrap();
        }
        let failed = self.shared.failed.lock().unwrap();
        let answered = self.shared.answered.load(Ordering::Relaxed);
        assert!(
            failed.is_empty(),
            "{} of {answered} queries failed: {:#?}",
            failed.len(),
            &failed[..failed.len().min(5)]
        );
        answered
    }
}

impl Shared {
    fn ask(&self) {
        let answer = get(self.port.load(Ordering::Relaxed), &self.path);
        match answer {
            Some((200, body)) if count_in(&body).is_some_and(|count| self.is_expected(count)) => {}
            other => self.failed.lock().unwrap().push(format!("{other:?}")),
        }
        self.answered.fetch_add(1, Ordering::Relaxed);
    }

    fn is_expected(&self, count: usize) -> bool {
        if count >= self.expected || !self.excuses_timeouts {
            return count == self.expected;
        }
        self.timed_out().is_some_and(|excused| count + excused >= self.expected)
    }

    /// The result of [`TIMED_OUT`], with all scrapes that an earlier query has seen.
    fn timed_out(&self) -> Option<usize> {
        let encoded: String = TIMED_OUT.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let querier = SocketAddr::from((Ipv4Addr::LOCALHOST, self.port.load(Ordering::Relaxed)));
        let path = format!("/api/v1/query?query={encoded}");
        let (_, body) = get_with(querier, &path, &[("X-Read-Consistency", "strong")])?;
        count_in(&body)
    }
}

/// The value in the response to an instant query that counts; `None` for an error.
fn count_in(body: &str) -> Option<usize> {
    let answer: Value = serde_json::from_str(body).ok()?;
    let Some(series) = answer["data"]["result"].as_array()?.first() else { return Some(0) };
    series["value"][1].as_str()?.parse().ok()
}

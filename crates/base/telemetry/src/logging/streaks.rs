//! Finds the warnings and errors that keep coming, whatever the log level is.

use std::collections::HashMap;
use std::sync::LazyLock;
use std::time::Duration;

use parking_lot::Mutex;
use stdx::{Clock, Instant, event};
use tracing::callsite::Identifier;
use tracing::{Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::Context;
use tracing_subscriber::registry::LookupSpan;

use super::fields::Fields;
use super::level::is_trouble;
use super::repeats::OMISSIONS;

/// A statement keeps warning once it has done so for this long, and this often.
const LEAST_DURATION: Duration = Duration::from_secs(30);
const LEAST_LINES: u32 = 3;
/// Lines that are closer together count as one.
const SHORTEST_PAUSE: Duration = Duration::from_secs(5);
/// A longer pause ends a streak.
const LONGEST_PAUSE: Duration = Duration::from_secs(90);

static STREAKS: LazyLock<Mutex<HashMap<Identifier, Streak>>> = LazyLock::new(Mutex::default);

/// The recent lines of one statement.
struct Streak {
    began: Instant,
    last: Instant,
    longest_pause: Duration,
    line_count: u32,
    text: String,
}

impl Streak {
    fn new(now: Instant) -> Self {
        Self { began: now, last: now, longest_pause: SHORTEST_PAUSE, line_count: 1, text: String::new() }
    }

    /// Returns whether the line counts.
    fn note(&mut self, now: Instant) -> bool {
        let pause = now.saturating_duration_since(self.last);
        if pause > LONGEST_PAUSE {
            *self = Self::new(now);
        } else if pause >= SHORTEST_PAUSE {
            self.last = now;
            self.longest_pause = pause.max(self.longest_pause);
            self.line_count = self.line_count.saturating_add(1);
        }
        pause >= SHORTEST_PAUSE
    }

    fn lasts(&self, now: Instant) -> bool {
        self.line_count >= LEAST_LINES
            && self.last >= self.began + LEAST_DURATION
            && now <= self.last + LONGEST_PAUSE.min(2 * self.longest_pause + SHORTEST_PAUSE)
    }
}

/// A recent line of each statement that keeps logging warnings or errors. The one that began first comes first.
pub fn lasting_warnings() -> Vec<String> {
    let now = Clock::system().now();
    let mut lasting: Vec<_> =
        STREAKS.lock().values().filter(|it| it.lasts(now)).map(|it| (it.began, it.text.clone())).collect();
    lasting.sort_unstable();
    lasting.into_iter().map(|(_, text)| text).collect()
}

pub(super) fn layer<S: Subscriber + for<'a> LookupSpan<'a>>() -> impl Layer<S> {
    // Events and the audit log tell of other processes, and of users.
    let is_own_trouble = |line: &Metadata<'_>| {
        line.is_event()
            && is_trouble(line)
            && line.target() != "audit"
            && line.name() != OMISSIONS
            && !line.name().starts_with(event::PREFIX)
    };
    Keeper.with_filter(filter_fn(is_own_trouble).with_max_level_hint(Level::WARN))
}

struct Keeper;

impl<S: Subscriber> Layer<S> for Keeper {
    fn on_event(&self, line: &tracing::Event<'_>, _: Context<'_, S>) {
        let now = Clock::system().now();
        let mut streaks = STREAKS.lock();
        let streak = streaks.entry(line.metadata().callsite()).or_insert_with(|| Streak::new(now));
        if streak.note(now) {
            streak.text = Fields::of(line).text();
        }
    }
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;

    #[test]
    fn a_warning_lasts_while_it_comes_at_its_usual_pace() {
        let start = Clock::system().now();
        let lasts = |seconds: &[u64], now| {
            let mut streak = Streak::new(start);
            for second in seconds {
                streak.note(start + Duration::from_secs(*second));
            }
            streak.lasts(start + Duration::from_secs(now))
        };
        assert!(lasts(&[10, 20, 30], 55));
        assert!(!lasts(&[10, 20, 30], 56));
        assert!(lasts(&[60, 120], 200));
        assert!(!lasts(&[5, 10, 15], 15), "a burst");
        assert!(!lasts(&[1, 2, 40, 41], 41), "two bursts");
        assert!(!lasts(&[20, 120, 140], 140), "a long pause");
    }

    #[test]
    fn lines_that_the_default_level_hides_begin_no_streak() {
        tracing::subscriber::with_default(tracing_subscriber::registry().with(layer()), || {
            tracing::warn!(target: "openraft::core::heartbeat", "a reply is late");
            tracing::error!(target: "openraft::raft", "a call has timed out");
            tracing::error!(target: "openraft::storage", "a write has failed");
            tracing::warn!(target: "query_log", "a write has failed");
        });
        let has = |target| STREAKS.lock().keys().any(|statement| statement.0.metadata().target() == target);
        assert!(has("openraft::storage") && has("query_log"));
        assert!(!has("openraft::core::heartbeat") && !has("openraft::raft"));
    }
}

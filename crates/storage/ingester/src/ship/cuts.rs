//! Decides when a shard is cut.

use std::time::Duration;

use head::HeadView;
use proto::entry::Cut;
use stdx::Instant;

/// A search for samples to cut visits every pushed series. Shards with more series are searched less often.
const MANY_SERIES: u64 = 1_000;
const SEARCHES_PER_WINDOW: i64 = 240;
/// The most cuts during one window. Without a limit, a backlog would become a block every second.
const CUTS_PER_WINDOW: u32 = 4;
/// A backlog of this size is cut at once, because blocks are built in memory.
const LARGE_BACKLOG_BYTES: usize = 128 << 20;
/// How many past windows get cuts of their own. Older ones share the first cut.
const SEPARATE_WINDOWS: i64 = 16;
/// How long senders take to find a new leader.
const FINDING_TIME: Duration = Duration::from_secs(3);

/// What the leader of a shard remembers between two checks.
#[derive(Debug, Default)]
pub(super) struct CutSchedule {
    /// When this node made its last cut.
    last_cut: Option<Instant>,
    /// The last part of a window in which a search found nothing to cut.
    searched: Option<i64>,
    /// The first check since this node leads.
    first_check: Option<Instant>,
}

impl CutSchedule {
    /// The cut that is due, if any: at the end of the first window with open data, once its grace period is over. Samples of
    /// windows that were cut before are gathered for a part of a window, and then share one cut.
    pub(super) fn due(&mut self, view: &HeadView, wall_ms: i64, now: Instant) -> Option<Cut> {
        self.first_check.get_or_insert(now);
        let limits = view.limits();
        let window_ms = limits.window_ms;
        let closed_ms = wall_ms - limits.tick_window_ms.max(limits.out_of_order_ms);
        let latest = closed_ms.div_euclid(window_ms) * window_ms;
        let last_end = view.cut_end_ms().unwrap_or(i64::MIN);
        let pause = Duration::from_millis(window_ms.unsigned_abs()) / CUTS_PER_WINDOW;
        let is_recent = self.last_cut.is_some_and(|last| now.duration_since(last) < pause);
        if latest < last_end || latest == last_end && is_recent && view.uncut_bytes_before(latest) < LARGE_BACKLOG_BYTES
        {
            return None;
        }
        let part = Some(closed_ms.div_euclid((window_ms / SEARCHES_PER_WINDOW).max(1)));
        let is_costly = view.series_count() > MANY_SERIES;
        if (is_costly && self.searched == part) || !view.has_open_before(latest) {
            self.searched = part;
            return None;
        }
        let cut = view.last_cuts().0 + 1;
        if view.has_open_before(last_end) {
            // A backlog is arriving. A cut for each further window would have only the samples of a second.
            return Some(Cut { cut, end_ms: latest, ..Cut::default() });
        }
        let after = last_end.max(latest - SEPARATE_WINDOWS * window_ms);
        let first = (after.div_euclid(window_ms) + 1) * window_ms;
        let mut ends = (0..).map(|number| first + number * window_ms).take_while(|end| *end < latest);
        Some(Cut { cut, end_ms: ends.find(|end| view.has_open_before(*end)).unwrap_or(latest), ..Cut::default() })
    }

    /// Whether this node has led for so short a time that senders may still have backlogs for it. A cut waits for them, because it
    /// makes the targets without newer samples dormant, and their buffered scrapes would then write no staleness markers.
    pub(super) fn awaits_backlogs(&self, now: Instant) -> bool {
        self.first_check.is_some_and(|first| now < first + FINDING_TIME)
    }

    pub(super) fn note_follower(&mut self) {
        self.first_check = None;
    }

    pub(super) fn note_cut(&mut self, now: Instant) {
        self.last_cut = Some(now);
    }
}

#[cfg(test)]
mod tests {
    use head::{Head, HeadLimits};
    use model::{Labels, TenantId, Value};
    use record::{BACKLOGS, PushOptions, PushedSeries};
    use stdx::Clock;

    use super::*;

    const HOUR_MS: i64 = 3_600_000;
    const NOW_MS: i64 = 10_001 * HOUR_MS;

    /// Pushes samples at these times in each second of half an hour. Returns the ends of the cuts, in hours before the present.
    fn cuts(mut times_of_second: impl FnMut(i64) -> Vec<i64>) -> Vec<i64> {
        let mut head = Head::new(HeadLimits::default());
        let mut schedule = CutSchedule::default();
        let mut ends = Vec::new();
        let began = Clock::system().now();
        let options = PushOptions { feature_level: BACKLOGS, ..Default::default() };
        for second in 0..1_900 {
            let samples: Vec<_> = times_of_second(second).into_iter().map(|time| (time, Value::Float(1.0))).collect();
            let labels = Labels::from_pairs([("__name__", "a")]);
            let count = samples.len() as u32;
            let series = PushedSeries { labels, samples, starts: Vec::new(), exemplars: Vec::new() };
            assert_eq!(head.append_pushed(&TenantId::default(), &[series], &options).stored, count);
            let now = began + Duration::from_secs(second.unsigned_abs());
            if let Some(cut) = schedule.due(&head.view(), NOW_MS + second * 1000, now) {
                assert!(head.cut(cut.cut, cut.end_ms));
                schedule.note_cut(now);
                ends.push((NOW_MS - cut.end_ms) / HOUR_MS);
            }
        }
        ends
    }

    #[test]
    fn past_windows_get_a_cut_each() {
        let past = [8, 6, 2].map(|hours| NOW_MS - hours * HOUR_MS);
        assert_eq!(cuts(|second| if second == 0 { past.into() } else { Vec::new() }), [7, 5, 1]);
    }

    #[test]
    fn a_backlog_that_arrives_slowly_gets_few_cuts() {
        assert_eq!(cuts(|second| vec![NOW_MS - 72 * HOUR_MS + second * 60_000]), [31, 1, 1]);
    }
}

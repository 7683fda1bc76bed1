//! Finds the series of a late site that keep arriving, such as those of a probe. Rules that read them do not wait.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use go_compat::quote;
use model::{Labels, METRIC_NAME, Matcher, Value};
use promql::Descend;
use rules::Rule;
use series::Consistency;
use stdx::Instant;

use super::{Lateness, Pace};
use crate::configured::Configured;
use crate::failure::Failure;
use crate::group_loop::Shared;

/// Rules run on time until a site is known to be late, so their results are up to this much newer than its samples, in ms.
const NOTICE_MS: i64 = 7_000;
/// How far back samples count as present, in ms.
const WINDOW_MS: i64 = 300_000;
/// The range of the pause between two rounds. Within it, the pause is this many times as long as the last round.
const SHORTEST_PAUSE: Duration = Duration::from_millis(1500);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
const PAUSE_PER_WORK: u32 = 20;
/// How long the scrapes of a ring that returns may arrive before the report that it is back.
const LONGEST_LEAD: Duration = Duration::from_secs(10);
/// If more series arrive, any rule may read some of them.
const MOST_SERIES: usize = 10_000;

/// What the rounds have found for a late site.
#[derive(Clone, Debug, Default)]
pub(crate) struct Findings {
    /// The newest finding after which the ring has not returned for [`LONGEST_LEAD`].
    settled: Option<Arc<OtherSenders>>,
    /// The later ones with their times, oldest first. Their series may be those of the ring.
    doubtful: VecDeque<(Instant, Arc<OtherSenders>)>,
}

/// The series of a late site that have present samples.
#[derive(Debug, Default)]
struct OtherSenders {
    /// By metric; `None` if they are too many.
    series: Option<BTreeMap<String, BTreeSet<Labels>>>,
    /// The metrics that have no other series.
    whole_metrics: BTreeSet<String>,
}

/// Who sends the series that a rule reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Senders {
    LateRing,
    Both,
    Others,
}

impl Findings {
    /// A doubtful finding counts only where an alert could start later without it, and not after the return of the ring.
    pub(crate) fn senders_of(&self, rule: &Rule, pace: Pace, configured: &Configured) -> Senders {
        let takes_doubtful = match pace {
            // Alerts are evaluated in any case.
            Pace::Silent => rule.alerting().is_none(),
            Pace::Trailing => true,
            Pace::CatchingUp => false,
        };
        let doubtful = self.doubtful.back().filter(|_| takes_doubtful).map(|(_, found)| found);
        doubtful.or(self.settled.as_ref()).map_or(Senders::LateRing, |found| found.senders_of(rule, configured))
    }

    /// Adds the finding of the last round, if the ring has not begun to catch up since.
    fn add(&mut self, found_at: Instant, found: OtherSenders, now: Instant) {
        self.doubtful.push_back((found_at, Arc::new(found)));
        while let Some((_, found)) = self.doubtful.pop_front_if(|(found_at, _)| *found_at + LONGEST_LEAD <= now) {
            self.settled = Some(found);
        }
    }
}

impl OtherSenders {
    fn senders_of(&self, rule: &Rule, configured: &Configured) -> Senders {
        let Some(series) = &self.series else { return Senders::Both };
        let recordings = |name: &str| configured.recordings(name, &Labels::empty());
        // The results of rules keep arriving, too. They are as late as what these rules read.
        let is_sent = |name: &str| !name.starts_with("ALERTS") && recordings(name).is_empty();
        let (mut reads_others, mut reads_ring) = (false, false);
        let mut followed = BTreeSet::new();
        let mut next = vec![rule];
        while let Some(rule) = next.pop() {
            rule.expr.walk(&mut |expr, _| {
                let Some(selector) = expr.selector() else { return Descend::Into };
                let name = selector.name();
                let recording = recordings(name);
                if recording.is_empty() {
                    let allows =
                        |name: &str| selector.matchers.iter().all(|it| it.name() != METRIC_NAME || it.matches(name));
                    let matches =
                        |labels: &Labels| selector.matchers.iter().all(|it: &Matcher| it.matches_labels(labels));
                    let mut of_metrics = series.iter().filter(|(name, _)| allows(name) && is_sent(name));
                    reads_others |= of_metrics.any(|(_, series)| series.iter().any(matches));
                    reads_ring |= !self.whole_metrics.contains(name) || !is_sent(name);
                } else if followed.insert(name.to_owned()) {
                    next.extend(recording.into_iter().map(|(_, rule)| rule));
                }
                Descend::Over
            });
        }
        match (reads_others, reads_ring) {
            (false, _) => Senders::LateRing,
            (true, true) => Senders::Both,
            (true, false) => Senders::Others,
        }
    }
}

/// Never returns.
pub(super) async fn follow(shared: &Shared) {
    let mut known = shared.sites.subscribe();
    let mut seen_once: BTreeMap<Arc<str>, (Instant, OtherSenders)> = BTreeMap::new();
    let mut interval = shared.sites.interval.subscribe();
    loop {
        // Only the parts of divided groups ask.
        if interval.borrow().is_none() {
            seen_once.clear();
            shared.sites.other_senders.lock().clear();
            drop(interval.wait_for(Option::is_some).await);
        }
        let sites = shared.sites.get().unwrap_or_default();
        shared.sites.other_senders.lock().retain(|site, _| sites.late.contains_key(site));
        let began = shared.clock.now();
        let mut before = std::mem::take(&mut seen_once);
        for (site, lateness) in &sites.late {
            if lateness.pace == Pace::CatchingUp {
                shared.sites.other_senders.lock().entry(site.clone()).or_default().doubtful.clear();
                continue;
            }
            // A backlog may arrive before the report that its ring is back, so a finding counts only a round later.
            if let Some((found_at, found)) = before.remove(site) {
                shared.sites.other_senders.lock().entry(site.clone()).or_default().add(found_at, found, began);
            }
            match find(shared, site, *lateness).await {
                Ok(found) => drop(seen_once.insert(site.clone(), (shared.clock.now(), found))),
                Err(error) => tracing::debug!(%site, %error, "can't read the present series of a late site"),
            }
        }
        if sites.late.is_empty() {
            drop(known.wait_for(|sites| sites.as_ref().is_some_and(|it| !it.late.is_empty())).await);
        } else {
            let work = shared.clock.now().duration_since(began);
            shared.clock.sleep((PAUSE_PER_WORK * work).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)).await;
        }
    }
}

async fn find(shared: &Shared, site: &str, lateness: Lateness) -> Result<OtherSenders, Failure> {
    let now_ms = shared.clock.wall_ms();
    let late_ms = now_ms - lateness.delivered_ms;
    // While a ring delivers, some of its shards are ahead of the others.
    let ahead_ms = if lateness.pace == Pace::Silent { lateness.heard_ms - lateness.delivered_ms } else { late_ms / 2 };
    let ahead_ms = ahead_ms.max(NOTICE_MS);
    let window_ms = (late_ms - ahead_ms).min(WINDOW_MS);
    let mut series: BTreeMap<String, BTreeSet<Labels>> = BTreeMap::new();
    let of_site = format!("{}={}", quote(&shared.site_label), quote(site));
    let queries = shared.storage.queries(Consistency::Bounded);
    if window_ms > 0 {
        let _permit = shared.late_permits.acquire().await;
        match queries.evaluate(&format!("last_over_time({{{of_site}}}[{window_ms}ms])"), now_ms, None).await {
            Ok(found) if found.len() <= MOST_SERIES => found.into_iter().for_each(|sample| {
                series.entry(sample.labels.value(METRIC_NAME).to_owned()).or_default().insert(sample.labels);
            }),
            Err(failure) if failure.is_temporary => return Err(failure),
            _ => return Ok(OtherSenders::default()),
        }
    }
    let mut whole_metrics: BTreeSet<String> = series.keys().cloned().collect();
    if !series.is_empty() {
        let names = quote(&series.keys().map(|name| regex_syntax::escape(name)).collect::<Vec<_>>().join("|"));
        let counts = format!("count by ({METRIC_NAME}) ({{{of_site},{METRIC_NAME}=~{names}}})");
        for sample in queries.evaluate(&counts, lateness.delivered_ms, None).await? {
            let name = sample.labels.value(METRIC_NAME);
            let present = series.get(name).map_or(0, BTreeSet::len);
            if matches!(sample.value, Value::Float(count) if count > present as f64) {
                whole_metrics.remove(name);
            }
        }
    }
    Ok(OtherSenders { series: Some(series), whole_metrics })
}

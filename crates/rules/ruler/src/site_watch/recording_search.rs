//! Finds the sites that push series of the metrics which divided rules record, and the external labels of these sites.
//!
//! One search covers all rules of the tenant. So a rule has no further query unless a site pushes its metric.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt;
use model::{Labels, METRIC_NAME, MatchOp, Matcher, TimeRange, Timestamp};
use series::{Consistency, Hints, QueryError, Samples, Series, matcher_of_values};

use crate::failure::Failure;
use crate::reading::queries::EngineQueries;
use crate::services::Services;
use crate::sites::{LateRings, PushedRecordings, Recordings, SiteRecordings, Sites};
use crate::time::wall_time;

/// The range of the pause between two searches. Within it, that is the shortest interval of a divisible group.
const SHORTEST_PAUSE: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// The pause after a failure of storage, while rules wait for the first search.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(20);
/// How far a search looks back from the present, or from the start of an outage. Missed ticks are evaluated that late by default.
const RECENT: Duration = Duration::from_secs(3600);
/// A series is current if its newest sample is at most this much older than that of its site.
const CURRENT: Duration = Duration::from_secs(120);
/// Every target has these labels, so `up` does not prove that they are external.
const TARGET_LABELS: [&str; 2] = ["job", "instance"];

type Found = BTreeMap<String, SiteRecordings>;

/// Keeps [`crate::sites::KnownSites::pushed_recordings`] current. Never returns.
pub(super) async fn follow(services: &Services) {
    let known = &services.sites;
    let mut configured = known.recordings.subscribe();
    drop(known.current.subscribe().wait_for(Option::is_some).await);
    loop {
        let recordings = configured.borrow_and_update().clone();
        let before = known.pushed_recordings.borrow().clone();
        let searching = services.clock.timeout(TIMEOUT, search(&recordings, &before, services));
        let outcome = searching.await.unwrap_or_else(|| Err(Failure::temporary("storage did not answer in time")));
        let mut pause = known.interval.borrow().unwrap_or(LONGEST_PAUSE).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
        let publish = |sites| known.pushed_recordings.send_replace(Arc::new(PushedRecordings::new(recordings, sites)));
        match outcome {
            Ok(sites) => drop(publish(sites)),
            Err(error) if error.is_temporary => {
                tracing::debug!(%error, "can't find the sites that push recorded series");
                if !known.has_searched_recordings() {
                    pause = RETRY_PAUSE;
                }
            }
            Err(error) => {
                tracing::warn!(%error, "can't find the sites that push recorded series, which may be counted twice");
                publish(before.sites.clone());
            }
        }
        services.clock.timeout(pause, configured.changed()).await;
    }
}

/// The sites whose shards have no leader stay as they were `before`.
async fn search(recordings: &Recordings, before: &PushedRecordings, services: &Services) -> Result<Found, Failure> {
    if recordings.metrics.is_empty() {
        return Ok(Found::new());
    }
    let sites = services.sites.now();
    let now = wall_time(&services.clock);
    let since = oldest_outage(&sites).map_or(now, |since| since.min(now));
    let search = Search {
        recordings,
        queries: services.storage.queries(Consistency::Bounded),
        range: TimeRange::inclusive(since.saturating_sub(RECENT), now),
    };
    let unreadable = services.storage.outage.unreadable_sites();
    // The sites of rings are left out, so that a fleet of rings has nothing to search.
    let skipped = sites.labels.keys().chain(&unreadable).map(String::as_str).chain([""]).collect();
    let mut found = search.recorded_series(skipped).await?;
    search.keep_labels_of_up(&mut found).await?;
    found.retain(|_, site| !site.external.is_empty());
    found.extend(unreadable.into_iter().filter_map(|name| before.sites.get(&name).cloned().map(|site| (name, site))));
    Ok(found)
}

/// The earliest time from which a site without a ring may still be replayed.
fn oldest_outage(sites: &Sites) -> Option<Timestamp> {
    let start = |rings: &LateRings| {
        let late = rings.awaited.values().chain(rings.expired.values()).map(|ring| ring.missing_since);
        late.chain(rings.ended.map(|period| Timestamp(period.since_ms))).min()
    };
    sites.late.iter().filter(|(site, _)| sites.labels_of(site).is_none()).filter_map(|(_, rings)| start(rings)).min()
}

struct Search<'a> {
    recordings: &'a Recordings,
    queries: EngineQueries,
    range: TimeRange,
}

impl Search<'_> {
    /// The sites with pushed series of the recorded metrics, each with the labels that may be external.
    async fn recorded_series(&self, skipped: Vec<&str>) -> Result<Found, Failure> {
        let Recordings { site_label, metrics, .. } = self.recordings;
        let matchers = [
            matcher_of_values(MatchOp::Regex, METRIC_NAME, metrics.iter().map(String::as_str)),
            matcher_of_values(MatchOp::NotRegex, site_label, skipped),
        ];
        let mut surveys: BTreeMap<String, Survey> = BTreeMap::new();
        let mut samples = Samples::new();
        let add = |series: &Series| {
            if self.recordings.has_only_own_labels(&series.labels) {
                return Ok(());
            }
            series.read(self.range, &mut samples)?;
            if let Some(newest) = samples.iter().last() {
                let survey = surveys.entry(series.labels.value(site_label).to_owned()).or_default();
                survey.add(&series.labels, newest.timestamp, site_label);
            }
            Ok(())
        };
        self.for_each_pushed(matchers, Hints { newest_only: true, ..Hints::default() }, add).await?;
        Ok(surveys.into_iter().map(|(site, survey)| (site, survey.finish())).collect())
    }

    /// Keeps only those labels of each site that one of its `up` series has too. A site without `up` keeps all.
    async fn keep_labels_of_up(&self, found: &mut Found) -> Result<(), Failure> {
        if found.is_empty() {
            return Ok(());
        }
        let site_label = &self.recordings.site_label;
        let of_sites = matcher_of_values(MatchOp::Regex, site_label, found.keys().map(String::as_str));
        let mut confirmed: BTreeMap<String, BTreeMap<String, BTreeSet<String>>> = BTreeMap::new();
        let confirm = |Series { labels: up, .. }: &Series| {
            let Some((name, site)) = found.get_key_value(up.value(site_label)) else { return Ok(()) };
            let external = confirmed.entry(name.clone()).or_default();
            for (name, value) in up.iter().filter(|(name, value)| site.is_external(name, value)) {
                external.entry(name.to_owned()).or_default().insert(value.to_owned());
            }
            Ok(())
        };
        let hints = Hints { labels_only: true, ..Hints::default() };
        self.for_each_pushed([Some(Matcher::equal(METRIC_NAME, "up")), of_sites], hints, confirm).await?;
        for (name, site) in found {
            if let Some(external) = confirmed.remove(name) {
                site.external = external;
            }
        }
        Ok(())
    }

    async fn for_each_pushed(
        &self,
        matchers: [Option<Matcher>; 2],
        hints: Hints,
        mut visit: impl FnMut(&Series) -> Result<(), QueryError>,
    ) -> Result<(), Failure> {
        let mut batches = self.queries.select_pushed(matchers, self.range, hints).await?;
        while let Some(batch) = batches.try_next().await? {
            batch.iter().try_for_each(&mut visit)?;
            tokio::task::yield_now().await;
        }
        Ok(())
    }
}

/// The pushed series of the recorded metrics at one site.
#[derive(Default)]
struct Survey {
    metrics: BTreeSet<String>,
    values: BTreeMap<String, BTreeSet<String>>,
    /// The time of the newest sample of the series with each set of label names.
    newest: BTreeMap<Vec<String>, Timestamp>,
}

impl Survey {
    fn add(&mut self, series: &Labels, newest: Timestamp, site_label: &str) {
        self.metrics.insert(series.metric().to_owned());
        let mut names = Vec::new();
        for (name, value) in series.iter() {
            if name != METRIC_NAME && name != site_label && !TARGET_LABELS.contains(&name) {
                self.values.entry(name.to_owned()).or_default().insert(value.to_owned());
                names.push(name.to_owned());
            }
        }
        let known = self.newest.entry(names).or_insert(newest);
        *known = newest.max(*known);
    }

    /// A label may be external only if all current series have it. The older series may be from before the site has got the label.
    fn finish(self) -> SiteRecordings {
        let Self { metrics, mut values, newest } = self;
        let current_since = newest.values().max().copied().unwrap_or_default().saturating_sub(CURRENT);
        for (names, _) in newest.iter().filter(|(_, time)| **time >= current_since) {
            values.retain(|name, _| names.contains(name));
        }
        SiteRecordings { metrics, external: values }
    }
}

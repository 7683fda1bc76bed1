//! The series of HA pairs: two Prometheus servers that scrape the same targets.
//!
//! The series of a target may be spread over the shards of its site, so one of these elects its replica before any of them is sent.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_state::PUSHING_SITES;
use model::{Labels, Value};
use proto::entry::record::Record as Body;
use proto::entry::{Claim, RecordAnswer};
use record::{COVERED_TIMES, FAILED_SCRAPES, PushedBatch, PushedRef};
use ring::SITE_LABEL;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

use crate::collisions::Sent;

/// How many timestamps a claim has for measuring the scrape interval.
const PROBE_TIMES: usize = 3;
/// The series besides `up` that Prometheus stores for each scrape, even a failed one.
const REPORT_METRICS: [&str; 7] = [
    "scrape_body_size_bytes",
    "scrape_duration_seconds",
    "scrape_sample_limit",
    "scrape_samples_post_metric_relabeling",
    "scrape_samples_scraped",
    "scrape_series_added",
    "scrape_timeout_seconds",
];

/// What the samples of a time show about their scrape. A later variant is stronger evidence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Scrape {
    Unknown,
    Failed,
    Succeeded,
}

/// The names of the labels by which series belong to an HA pair. A series needs both.
#[derive(Clone, Copy, Debug)]
pub struct PairLabels<'a> {
    /// Names the pair.
    pub cluster: &'a str,
    /// Names the replica.
    pub replica: &'a str,
}

/// The series of a request that has some of pairs.
pub(crate) struct Paired<'a> {
    /// By the hashes of their target and their replica.
    paired: BTreeMap<(u128, u64), Vec<Member<'a>>>,
    others: Vec<PushedRef<'a>>,
    feature_level: u32,
}

/// The series of a request that are stored.
#[derive(Default)]
pub(crate) struct Kept {
    /// Those of elected replicas, without the label of the replica.
    pub(crate) elected: PushedBatch,
    /// Their staleness markers that are stored only if their series has no later sample.
    pub(crate) ends: PushedBatch,
    /// Those of no pair.
    pub(crate) others: PushedBatch,
    /// Failed scrapes, as they were sent, that are stored unless the other replica has a result for their time, ...
    pub(crate) undecided: PushedBatch,
    /// ... which is known after this long.
    pub(crate) undecided_for: Duration,
}

/// A series of a pair.
struct Member<'a> {
    /// Its labels without that of the replica.
    labels: Labels,
    sent: PushedRef<'a>,
}

impl<'a> Paired<'a> {
    /// `None` if no series belongs to a pair.
    pub(crate) fn find(series: &'a PushedBatch, names: PairLabels<'_>, feature_level: u32) -> Option<Self> {
        let replica_of =
            |one: PushedRef<'a>| one.labels.get(names.replica).filter(|_| one.labels.get(names.cluster).is_some());
        series.iter().find_map(replica_of)?;
        let mut paired = BTreeMap::<_, Vec<_>>::new();
        let mut others = Vec::new();
        for sent in series.iter() {
            let Some(replica) = replica_of(sent) else {
                others.push(sent);
                continue;
            };
            let labels = Labels::from_sorted(sent.labels.iter().filter(|(name, _)| *name != names.replica));
            let target = target_of(&labels, names.cluster, feature_level);
            paired.entry((target, xxh3_64(replica.as_bytes()))).or_default().push(Member { labels, sent });
        }
        Some(Self { paired, others, feature_level })
    }

    /// A claim for each target and replica, with the name of its site.
    pub(crate) fn claims(&self, is_final: bool) -> Vec<(&str, Body)> {
        let claims = self.paired.iter().map(|((target, replica), series)| {
            let site = series[0].labels.get(SITE_LABEL).filter(|_| self.feature_level >= PUSHING_SITES);
            let claim = Claim { is_final, ..claim(*target, *replica, series, self.feature_level) };
            (site.unwrap_or_default(), Body::Claim(claim))
        });
        claims.collect()
    }

    /// The values of the label `cluster` under which samples are dropped for those of another site, each with a number of samples.
    /// Samples from before `since_ms` are a backlog, whose series may have ended.
    pub(crate) fn colliding(
        &self,
        answers: &[RecordAnswer],
        cluster: &str,
        since_ms: i64,
        collides: impl Fn(Sent<&mut dyn Iterator<Item = u64>>) -> bool,
    ) -> Vec<(&str, usize)> {
        let mut found = Vec::new();
        for ((&(target, replica), series), answer) in self.paired.iter().zip(answers) {
            let Some(time_ms) = series.iter().flat_map(times).next().filter(|time_ms| *time_ms >= since_ms) else {
                continue;
            };
            let is_dropped = !answer.terms.iter().any(|term| (term.first_ms..=term.last_ms).contains(&time_ms));
            let series_hashes = &mut series.iter().map(|one| one.labels.series_hash().0);
            if collides(Sent { target, replica, is_dropped, series_hashes }) {
                found.push((series[0].labels.get(cluster).unwrap_or_default(), series.iter().flat_map(times).count()));
            }
        }
        found
    }

    /// The request without what replicas have sent while they were not elected, by the answers to the claims.
    pub(crate) fn keep_elected(self, answers: &[RecordAnswer]) -> Kept {
        let mut others = PushedBatch::default();
        self.others.into_iter().for_each(|series| others.add_series(series, |_| true));
        let mut elected = PushedBatch::default();
        let mut ends = PushedBatch::default();
        let mut undecided = PushedBatch::default();
        for (series, answer) in self.paired.into_values().zip(answers) {
            let is_elected = |time| answer.terms.iter().any(|term| (term.first_ms..=term.last_ms).contains(&time));
            // Exemplars are older than their scrape, which may be the first one of a term.
            let has_elected_samples = series.iter().flat_map(times).any(is_elected);
            let end_times = end_times(&series, answer);
            let is_end = |time| end_times.contains(&time);
            for Member { labels, sent } in series {
                if answer.undecided_ms > 0 {
                    undecided.add_series(PushedRef { exemplars: &[], ..sent }, |time| !is_elected(time));
                }
                let sent = PushedRef { labels: labels.borrowed(), ..sent };
                ends.add_series(PushedRef { exemplars: &[], ..sent }, is_end);
                elected.add_series(PushedRef { exemplars: &[], ..sent }, |time| is_elected(time) && !is_end(time));
                elected.add_series(PushedRef { samples: &[], ..sent }, |time| has_elected_samples || is_elected(time));
            }
        }
        let undecided_ms = answers.iter().map(|answer| answer.undecided_ms).max().unwrap_or(0);
        Kept { elected, ends, others, undecided, undecided_for: Duration::from_millis(undecided_ms) }
    }
}

/// The times of a target that have only staleness markers, although its replica has scraped it without a break before and after.
/// These end a former target with the same labels, and fill no gap.
fn end_times(series: &[Member<'_>], answer: &RecordAnswer) -> BTreeSet<i64> {
    let samples = || series.iter().flat_map(|one| one.sent.samples);
    let is_within_term = |time: &i64| answer.terms.iter().any(|term| term.first_ms < *time && *time < term.last_ms);
    let markers = samples().filter(|(_, value)| value.is_stale());
    let mut times: BTreeSet<i64> = markers.map(|(time, _)| *time).filter(is_within_term).collect();
    if !times.is_empty() {
        for (time, _) in samples().filter(|(_, value)| !value.is_stale()) {
            times.remove(time);
        }
    }
    times
}

/// The hash of the series that share an election with this one.
fn target_of(labels: &Labels, cluster: &str, feature_level: u32) -> u128 {
    // Other series may come from several pairs that divide the targets of a cluster. The results of rules show nothing about the
    // scrapes of their target.
    let is_of_rule = labels.metric().contains(':') || labels.metric().starts_with("ALERTS");
    let is_of_target = labels.get("job").is_some() && labels.get("instance").is_some() && !is_of_rule;
    if is_of_target || feature_level < COVERED_TIMES {
        // Pairs of different sites may have one name, and their targets one address.
        xxh3_128(labels.only(&[cluster, SITE_LABEL, "job", "instance"]).canonical_bytes())
    } else {
        xxh3_128(labels.canonical_bytes())
    }
}

fn claim(target: u128, replica: u64, series: &[Member<'_>], feature_level: u32) -> Claim {
    // `up` has the times of the scrapes. Other series may be results of rules, or have timestamps of their own.
    let rank = |one: &Member<'_>| u64::from(one.labels.metric() != "up") << 63 | one.labels.series_hash().0 >> 1;
    let probe = series.iter().min_by_key(|one| rank(one)).expect("a target has a series");
    let mut probe_times_ms: Vec<i64> = series.iter().filter(|one| one.labels == probe.labels).flat_map(times).collect();
    probe_times_ms.sort_unstable();
    probe_times_ms.drain(..probe_times_ms.len().saturating_sub(PROBE_TIMES));
    let exemplar_times =
        || series.iter().flat_map(|one| one.sent.exemplars).map(|sent| sent.exemplar.timestamp.as_ms());
    let mut scrapes: BTreeMap<i64, Scrape> = BTreeMap::new();
    for one in series {
        let metric = one.labels.metric();
        for (time_ms, value) in one.sent.samples {
            let shown = if feature_level >= FAILED_SCRAPES { scrape_of(metric, value) } else { Scrape::Succeeded };
            let known = scrapes.entry(*time_ms).or_insert(shown);
            *known = shown.max(*known);
        }
    }
    let times_of = |kind| scrapes.iter().filter(|(_, scrape)| **scrape == kind).map(|(time_ms, _)| *time_ms).collect();
    Claim {
        target_id: target.to_be_bytes().to_vec().into(),
        replica,
        newest_ms: scrapes.keys().next_back().copied().or_else(|| exemplar_times().max()).unwrap_or(i64::MIN),
        probe: rank(probe),
        probe_times_ms,
        times_ms: times_of(Scrape::Succeeded),
        failed_times_ms: times_of(Scrape::Failed),
        unknown_times_ms: times_of(Scrape::Unknown),
        is_final: false,
    }
}

fn scrape_of(metric: &str, value: &Value) -> Scrape {
    match value {
        _ if value.is_stale() || REPORT_METRICS.contains(&metric) => Scrape::Unknown,
        Value::Float(up) if metric == "up" && *up == 0.0 => Scrape::Failed,
        _ => Scrape::Succeeded,
    }
}

fn times(series: &Member<'_>) -> impl Iterator<Item = i64> {
    series.sent.samples.iter().map(|(time, _)| *time)
}

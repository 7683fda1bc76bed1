//! The series of HA pairs: two Prometheus servers that scrape the same targets.
//!
//! The series of a target are spread over shards, so one shard elects its replica before any of them is sent.

use std::collections::BTreeMap;

use model::Timestamp;
use proto::entry::record::Record as Body;
use proto::entry::{Claim, RecordAnswer, Term};
use receiver::WrittenSeries;
use series::Samples;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// How many timestamps a claim has for measuring the scrape interval.
const PROBE_TIMES: usize = 3;

/// The names of the labels by which series belong to an HA pair. A series needs both.
#[derive(Clone, Copy, Debug)]
pub struct PairLabels<'a> {
    /// Names the pair.
    pub cluster: &'a str,
    /// Names the replica.
    pub replica: &'a str,
}

/// Series without their replica label, by the hashes of their target and their replica.
pub(crate) struct Paired(BTreeMap<(u128, u64), Vec<WrittenSeries>>);

impl Paired {
    /// Takes the series of pairs out of `series`.
    pub(crate) fn take_from(series: &mut Vec<WrittenSeries>, names: PairLabels<'_>) -> Self {
        let mut paired: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let is_paired =
            |one: &mut WrittenSeries| [names.replica, names.cluster].iter().all(|name| one.labels.get(name).is_some());
        for mut one in series.extract_if(.., is_paired) {
            let target = xxh3_128(one.labels.only(&[names.cluster, "job", "instance"]).canonical_bytes());
            let replica = xxh3_64(one.labels.value(names.replica).as_bytes());
            one.labels = one.labels.without(&[names.replica]);
            paired.entry((target, replica)).or_default().push(one);
        }
        Self(paired)
    }

    /// A claim for each target and replica.
    pub(crate) fn claims(&self) -> Vec<Body> {
        self.0.iter().map(|((target, replica), series)| Body::Claim(claim(*target, *replica, series))).collect()
    }

    /// Adds what elected replicas have sent to `kept`, by the answers to the claims. Returns the number of the other samples.
    pub(crate) fn keep_elected(self, answers: &[RecordAnswer], kept: &mut Vec<WrittenSeries>) -> u64 {
        let mut dropped = 0;
        for (series, answer) in self.0.into_values().zip(answers) {
            for mut one in series {
                let before = one.samples.len();
                keep_terms(&mut one, &answer.terms);
                dropped += (before - one.samples.len()) as u64;
                if !one.samples.is_empty() || !one.exemplars.is_empty() {
                    kept.push(one);
                }
            }
        }
        dropped
    }
}

fn claim(target: u128, replica: u64, series: &[WrittenSeries]) -> Claim {
    // `up` has the times of the scrapes. Other series may be results of rules, or have timestamps of their own.
    let rank = |one: &WrittenSeries| u64::from(one.labels.metric() != "up") << 63 | one.labels.series_hash().0 >> 1;
    let probe = series.iter().min_by_key(|one| rank(one)).expect("a target has a series");
    let mut probe_times_ms: Vec<i64> = series.iter().filter(|one| one.labels == probe.labels).flat_map(times).collect();
    probe_times_ms.sort_unstable();
    probe_times_ms.drain(..probe_times_ms.len().saturating_sub(PROBE_TIMES));
    let exemplar_times = || series.iter().flat_map(|one| &one.exemplars).map(|exemplar| exemplar.timestamp.as_ms());
    let newest_ms = series.iter().flat_map(times).max().or_else(|| exemplar_times().max()).unwrap_or(i64::MIN);
    Claim { target_id: target.to_be_bytes().to_vec().into(), replica, newest_ms, probe: rank(probe), probe_times_ms }
}

fn times(series: &WrittenSeries) -> impl Iterator<Item = i64> {
    series.samples.float_times.iter().chain(&series.samples.histogram_times).copied()
}

/// Removes the samples and exemplars outside these terms.
fn keep_terms(series: &mut WrittenSeries, terms: &[Term]) {
    let is_elected = |time: Timestamp| terms.iter().any(|term| (term.first_ms..=term.last_ms).contains(&time.as_ms()));
    series.exemplars.retain(|exemplar| is_elected(exemplar.timestamp));
    if times(series).map(Timestamp).all(is_elected) {
        return;
    }
    let mut kept = Samples::new();
    for (sample, start_ms) in series.samples.iter_with_starts().filter(|(sample, _)| is_elected(sample.timestamp)) {
        kept.push(&sample, start_ms);
    }
    series.samples = kept;
}

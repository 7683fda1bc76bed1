//! The default for samples that arrive out of order.
//!
//! A sender with parallel queues, such as vmagent, delivers the requests of an outage in any order. All requests are first sent to
//! the shards without a window, so a sender that keeps the order costs nothing. The series that shards reject as out of order are
//! sent again with a window, unless a shard has found another sender's samples in their place. A staleness marker is not sent again
//! if its series has continued without a break. The decision is thus made here, and the replicas of a shard apply only records that
//! every release treats alike.

use std::collections::HashSet;

use model::{Labels, LabelsRef, METRIC_NAME};
use receiver::Rejection;
use record::{COLLIDING_SAMPLE, INTERRUPTING_MARKER, OUT_OF_BOUNDS, OUT_OF_ORDER_SAMPLE, PushedBatch, TOO_OLD_SAMPLE};

/// The series of a request that get a second attempt with a window.
pub(crate) struct Overtaken {
    pub(crate) series: PushedBatch,
    /// How many of their samples the first attempt has rejected for their order.
    pub(crate) sample_count: u64,
}

impl Overtaken {
    /// Finds these series by the rejections of the first attempt. Removes their rejections, since the second attempt has its own.
    pub(crate) fn take(sent: &PushedBatch, rejections: &mut Vec<Rejection>) -> Self {
        let collides = |rejection: &Rejection| {
            rejection.reason == COLLIDING_SAMPLE
                && rejection.series.as_ref().is_none_or(|series| has_one_source(series.borrowed()))
        };
        let is_late = |rejection: &Rejection| {
            [OUT_OF_ORDER_SAMPLE, OUT_OF_BOUNDS, COLLIDING_SAMPLE].contains(&&*rejection.reason) && !collides(rejection)
        };
        let hash_of = |rejection: &Rejection| rejection.series.as_ref().map(Labels::series_hash);
        let mut hashes: HashSet<_> = rejections.iter().filter(|it| is_late(it)).filter_map(hash_of).collect();
        for colliding in rejections.iter().filter(|it| collides(it)).filter_map(hash_of) {
            hashes.remove(&colliding);
        }
        let mut overtaken = Self { series: PushedBatch::default(), sample_count: 0 };
        if hashes.is_empty() {
            return overtaken;
        }
        let is_marker = |rejection: &Rejection| rejection.reason == INTERRUPTING_MARKER;
        let continued: HashSet<_> = rejections.iter().filter(|it| is_marker(it)).filter_map(hash_of).collect();
        for series in sent.iter().filter(|series| hashes.contains(&series.labels.series_hash())) {
            // A rejection has no time, so all markers of its series are left out.
            let omits_markers = continued.contains(&series.labels.series_hash());
            let omitted = series.samples.iter().filter(|(_, value)| omits_markers && value.is_stale());
            let omitted: HashSet<_> = omitted.map(|(time, _)| *time).collect();
            overtaken.series.add_series(series, |time| !omitted.contains(&time));
        }
        let taken =
            rejections.extract_if(.., |it| !is_marker(it) && hash_of(it).is_some_and(|hash| hashes.contains(&hash)));
        overtaken.sample_count = taken.filter(is_late).map(|it| sample_count(&it)).sum();
        overtaken
    }
}

/// Whether the samples of a series come from one source, so that samples between them point to a second sender.
///
/// `target_info` is the exception. It is derived from each batch of an OpenTelemetry resource, by the receiver or by a collector
/// that uses remote write. For example, the scrapes of three paths of a kubelet all write it, each with its own delay.
pub(crate) fn has_one_source(series: LabelsRef<'_>) -> bool {
    series.get(METRIC_NAME) != Some("target_info")
}

/// Replaces a reason in all rejections that have it.
pub(crate) fn reword(rejections: &mut [Rejection], from: &str, to: &str) {
    for rejection in rejections.iter_mut().filter(|rejection| rejection.reason == from) {
        to.clone_into(&mut rejection.reason);
    }
}

/// The series whose samples are lost because of their age, each with the number of these samples.
pub(crate) fn expired(rejections: &[Rejection]) -> impl Iterator<Item = (LabelsRef<'_>, u64)> {
    let too_old = rejections.iter().filter(|it| [OUT_OF_BOUNDS, TOO_OLD_SAMPLE].contains(&&*it.reason));
    too_old.filter_map(|it| Some((it.series.as_ref()?.borrowed(), sample_count(it))))
}

pub(crate) fn sample_count(rejection: &Rejection) -> u64 {
    rejection.floats + rejection.histograms
}

#[cfg(test)]
mod tests {
    use model::{STALE_NAN, Value};

    use super::*;

    #[test]
    fn late_samples_are_sent_again_without_a_marker_that_interrupts_their_series() {
        let labels = |name| Labels::from_pairs([("__name__", name)]);
        let mut sent = PushedBatch::default();
        for name in ["continued", "failed"] {
            sent.begin(labels(name).borrowed());
            sent.add_sample(1, Value::Float(1.0), 0);
            sent.add_sample(2, Value::Float(STALE_NAN), 0);
        }
        let rejection = |name, reason: &str, floats| Rejection {
            series: Some(labels(name)),
            reason: reason.to_owned(),
            floats,
            histograms: 0,
            exemplars: 0,
        };
        let mut rejections = vec![
            rejection("continued", OUT_OF_ORDER_SAMPLE, 1),
            rejection("continued", INTERRUPTING_MARKER, 1),
            rejection("failed", OUT_OF_ORDER_SAMPLE, 2),
        ];
        let overtaken = Overtaken::take(&sent, &mut rejections);
        assert_eq!(Vec::from_iter(overtaken.series.times()), [1, 1, 2]);
        assert_eq!(overtaken.sample_count, 3);
        assert_eq!(Vec::from_iter(rejections.iter().map(|it| &*it.reason)), [INTERRUPTING_MARKER]);
    }

    #[test]
    fn only_target_info_is_sent_again_although_it_fills_no_gap() {
        let mut sent = PushedBatch::default();
        let mut rejections = Vec::new();
        for metric in ["target_info", "up"] {
            let labels = Labels::from_pairs([(METRIC_NAME, metric), ("job", "kubelet")]);
            sent.begin(labels.borrowed());
            sent.add_sample(1000, Value::Float(1.0), 0);
            let reason = COLLIDING_SAMPLE.to_owned();
            rejections.push(Rejection { series: Some(labels), reason, floats: 1, histograms: 0, exemplars: 0 });
        }
        let of_up = rejections[1].clone();
        let overtaken = Overtaken::take(&sent, &mut rejections);
        let metrics = Vec::from_iter(overtaken.series.iter().map(|series| series.labels.get(METRIC_NAME)));
        assert_eq!((metrics, overtaken.sample_count), (vec![Some("target_info")], 1));
        assert_eq!(rejections, [of_up]);
    }
}

//! The default for samples that arrive out of order.
//!
//! A sender with parallel queues, such as vmagent, delivers the requests of an outage in any order. All requests are first sent to
//! the shards without a window, so a sender that keeps the order costs nothing. The series that shards reject as out of order are
//! sent again with a window, unless a shard has found another sender's samples in their place. The decision is thus made here, and
//! the replicas of a shard apply only records that every release treats alike.

use std::collections::HashSet;

use model::{Labels, LabelsRef};
use receiver::Rejection;
use record::{COLLIDING_SAMPLE, OUT_OF_BOUNDS, OUT_OF_ORDER_SAMPLE, PushedBatch, TOO_OLD_SAMPLE};

/// The series of a request that get a second attempt with a window.
pub(crate) struct Overtaken {
    pub(crate) series: PushedBatch,
    /// How many of their samples the first attempt has rejected for their order.
    pub(crate) sample_count: u64,
}

impl Overtaken {
    /// Finds these series by the rejections of the first attempt. Removes their rejections, since the second attempt has its own.
    pub(crate) fn take(sent: &PushedBatch, rejections: &mut Vec<Rejection>) -> Self {
        let is_late = |rejection: &Rejection| [OUT_OF_ORDER_SAMPLE, OUT_OF_BOUNDS].contains(&&*rejection.reason);
        let hash_of = |rejection: &Rejection| rejection.series.as_ref().map(Labels::series_hash);
        let mut hashes: HashSet<_> = rejections.iter().filter(|it| is_late(it)).filter_map(hash_of).collect();
        for colliding in rejections.iter().filter(|it| it.reason == COLLIDING_SAMPLE).filter_map(hash_of) {
            hashes.remove(&colliding);
        }
        let mut overtaken = Self { series: PushedBatch::default(), sample_count: 0 };
        if hashes.is_empty() {
            return overtaken;
        }
        for series in sent.iter().filter(|series| hashes.contains(&series.labels.series_hash())) {
            overtaken.series.add_series(series, |_| true);
        }
        let taken = rejections.extract_if(.., |it| hash_of(it).is_some_and(|hash| hashes.contains(&hash)));
        overtaken.sample_count = taken.filter(is_late).map(|it| sample_count(&it)).sum();
        overtaken
    }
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

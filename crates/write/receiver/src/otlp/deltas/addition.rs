//! Sums of data points.

use std::collections::BTreeMap;

use prost::Message;

use crate::otlp::messages::{Buckets, ExplicitPoint, ExponentialPoint, NumberPoint, Point};

/// The most buckets on one side of a sum of exponential histograms, as in OpenTelemetry's SDKs. A wider sum gets a lower scale.
const MAX_BUCKETS: i64 = 160;

/// A data point that may be a delta.
pub(super) trait Additive: Point + Message + Default {
    /// A copy without attributes and exemplars.
    fn without_details(&self) -> Self;

    /// Takes everything but attributes and exemplars from another point.
    fn take_values(&mut self, other: Self);

    /// The total after this delta.
    fn plus(self, before: Self) -> Self;
}

macro_rules! details {
    () => {
        fn without_details(&self) -> Self {
            Self { attributes: Vec::new(), exemplars: Vec::new(), ..self.clone() }
        }

        fn take_values(&mut self, other: Self) {
            let Self { attributes, exemplars, .. } = std::mem::take(self);
            *self = Self { attributes, exemplars, ..other };
        }
    };
}

impl Additive for NumberPoint {
    details!();

    fn plus(self, before: Self) -> Self {
        let value = |point: &Self| point.as_double.or(point.as_int.map(|value| value as f64)).unwrap_or_default();
        let as_int = self.as_int.zip(before.as_int).and_then(|(delta, total)| total.checked_add(delta));
        let as_double = as_int.is_none().then(|| value(&before) + value(&self));
        Self { start_time_unix_nano: before.start_time_unix_nano, as_int, as_double, ..self }
    }
}

impl Additive for ExplicitPoint {
    details!();

    fn plus(mut self, before: Self) -> Self {
        // Other buckets begin a new total.
        if self.explicit_bounds != before.explicit_bounds || self.bucket_counts.len() != before.bucket_counts.len() {
            return self;
        }
        for (count, more) in self.bucket_counts.iter_mut().zip(before.bucket_counts) {
            *count = count.wrapping_add(more);
        }
        Self {
            start_time_unix_nano: before.start_time_unix_nano,
            count: self.count.wrapping_add(before.count),
            sum: self.sum.zip(before.sum).map(|(delta, total)| total + delta),
            ..self
        }
    }
}

impl Additive for ExponentialPoint {
    details!();

    fn plus(self, before: Self) -> Self {
        let finest = self.scale.min(before.scale);
        let sides = [[&self.positive, &before.positive], [&self.negative, &before.negative]];
        let mut sides = sides.map(|[delta, total]| {
            let of = |buckets, scale: i32| lowered(populated(buckets), scale.abs_diff(finest));
            summed(of(delta, self.scale).chain(of(total, before.scale)))
        });
        let mut scale = finest;
        while sides.iter().any(|side| width(side) > MAX_BUCKETS) {
            sides = sides.map(|side| summed(lowered(side.into_iter(), 1)));
            scale = scale.saturating_sub(1);
        }
        let [positive, negative] = sides.map(|side| dense(&side));
        Self {
            start_time_unix_nano: before.start_time_unix_nano,
            count: self.count.wrapping_add(before.count),
            zero_count: self.zero_count.wrapping_add(before.zero_count),
            sum: self.sum.zip(before.sum).map(|(delta, total)| total + delta),
            scale,
            positive,
            negative,
            ..self
        }
    }
}

/// Counts by the indexes of their buckets.
type Side = BTreeMap<i64, u64>;

fn populated(buckets: &Option<Buckets>) -> impl Iterator<Item = (i64, u64)> {
    let all =
        buckets.iter().flat_map(|buckets| (i64::from(buckets.offset)..).zip(buckets.bucket_counts.iter().copied()));
    all.filter(|(_, count)| *count > 0)
}

/// The same counts at a scale that is lower by `steps`.
fn lowered(buckets: impl Iterator<Item = (i64, u64)>, steps: u32) -> impl Iterator<Item = (i64, u64)> {
    buckets.map(move |(index, count)| (index >> steps.min(63), count))
}

fn summed(buckets: impl Iterator<Item = (i64, u64)>) -> Side {
    let mut side = Side::new();
    for (index, more) in buckets {
        let count = side.entry(index).or_default();
        *count = count.wrapping_add(more);
    }
    side
}

fn width(side: &Side) -> i64 {
    side.keys().next().zip(side.keys().next_back()).map_or(0, |(first, last)| last - first + 1)
}

fn dense(side: &Side) -> Option<Buckets> {
    let first = *side.keys().next()?;
    let bucket_counts = (first..first + width(side)).map(|index| side.get(&index).copied().unwrap_or(0)).collect();
    Some(Buckets { offset: i32::try_from(first).unwrap_or(i32::MAX), bucket_counts })
}

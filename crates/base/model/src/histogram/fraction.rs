//! Fractions of the observations.

use super::{Bucket, Histogram};

impl Histogram {
    /// Estimates which fraction of the observations lies between two values, as [`Self::quantile`] would, and whether there are
    /// NaN observations, which are in no bucket.
    ///
    /// NaN without observations or if a bound is NaN; 0 if nothing can lie between the two.
    pub fn fraction(&self, lower: f64, upper: f64) -> (f64, bool) {
        if self.count == 0.0 || lower.is_nan() || upper.is_nan() {
            return (f64::NAN, false);
        }
        if lower >= upper {
            return (0.0, false);
        }
        let mut rank = 0.0;
        let mut count = 0.0;
        let mut lower_rank = None;
        let mut upper_rank = None;
        let mut buckets = self.buckets();
        for mut bucket in buckets.by_ref() {
            count += bucket.count;
            let is_linear = self.has_custom_buckets() || is_around_zero(&bucket);
            if self.has_custom_buckets() {
                // Only the first one has no lower bound. Without bounds at or below 0 there are no negative observations.
                if bucket.lower == f64::NEG_INFINITY && bucket.upper > 0.0 {
                    bucket.lower = 0.0;
                }
            } else if is_linear {
                (bucket.lower, bucket.upper) = self.zero_bucket_bounds(bucket.lower, bucket.upper);
            }
            for (value, found) in [(lower, &mut lower_rank), (upper, &mut upper_rank)] {
                if found.is_none() {
                    *found = bucket.rank_of(value, rank, is_linear);
                }
            }
            if lower_rank.is_some() && upper_rank.is_some() {
                break;
            }
            rank += bucket.count;
        }
        let mut has_nans = false;
        if self.sum.is_nan() {
            count = buckets.fold(count, |count, bucket| count + bucket.count);
            has_nans = count < self.count;
        } else {
            count = self.count;
        }
        let within = |rank: Option<f64>| rank.filter(|rank| *rank <= count).unwrap_or(count);
        ((within(upper_rank) - within(lower_rank)) / self.count, has_nans)
    }
}

fn is_around_zero(bucket: &Bucket) -> bool {
    bucket.lower <= 0.0 && bucket.upper >= 0.0
}

impl Bucket {
    /// The number of observations below `value`, given that `rank` are below the bucket; `None` if it depends on later buckets.
    fn rank_of(&self, value: f64, rank: f64, is_linear: bool) -> Option<f64> {
        if self.lower >= value {
            return Some(rank);
        }
        if self.upper <= value || self.lower.is_nan() || self.upper.is_nan() {
            return None;
        }
        // Interpolation to infinity is impossible: no observation of the first bucket is assumed to be above.
        if is_linear && self.lower == f64::NEG_INFINITY {
            return Some(self.count);
        }
        Some(rank + self.count * self.fraction_below(value, is_linear))
    }
}

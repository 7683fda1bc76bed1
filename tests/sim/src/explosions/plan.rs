//! What a plan says about its explosion.

use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use stdx::Rng;

use super::Shape;
use super::offer::STEP;
use crate::plan::seconds;

/// What ingesters charge for each series.
const SERIES_BYTES: u64 = 600;

/// A label that gets too many values, until it is rolled back.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub struct Explosion {
    /// What sends the series.
    pub source: Source,
    /// Whether each series ends after its first sample. Otherwise all series live until the rollback.
    pub has_ending_series: bool,
    /// Whether the series belong to a site, which gets more slots as it grows. Otherwise they belong to the default tenant, and have
    /// no site.
    pub is_at_site: bool,
    /// The form of the series.
    #[serde(default)]
    pub shape: Shape,
    /// Whether another job fills four fifths of the heads when the run begins, and ends with the rollback.
    #[serde(default)]
    pub has_burst: bool,
    /// How many series fit into the heads of the smallest ingester.
    pub limit_series: u32,
    /// Whether all ingesters but the first have room for half as many series again.
    #[serde(default)]
    pub has_unequal_limits: bool,
    /// When the explosion begins, after the start of the run.
    #[serde(with = "seconds")]
    pub at: Duration,
    /// The time until the rollback.
    #[serde(with = "seconds")]
    pub lasts: Duration,
}

/// A kind of sender.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Source {
    /// A scraper.
    Scrapes,
    /// A client that pushes.
    Pushes,
    /// A ruler with recording rules.
    Rules,
}

impl Explosion {
    /// The explosion of a seed. It has random numbers of its own, so it leaves the rest of the seed's plan as it is.
    ///
    /// `has_churn` says whether other senders of the plan add series all the time. They add less than a twentieth of the limit for
    /// each tenant, so that they fit into the reserve.
    pub(crate) fn from_seed(seed: u64, has_churn: bool) -> Self {
        let rng = Rng::from_seed(seed ^ 0xe8b1_05e5);
        // The kinds take turns, so that a few seeds have all of them.
        let kind = seed / 4 % 6;
        let source = [Source::Scrapes, Source::Pushes, Source::Rules][kind as usize % 3];
        let shapes = Shape::all_of(source);
        Self {
            source,
            has_ending_series: kind >= 3,
            is_at_site: rng.below(3) == 0,
            limit_series: if has_churn { 20_000 } else { 8_000 },
            at: STEP * (2 + rng.below(3) as u32),
            lasts: STEP * (8 + rng.below(7) as u32),
            shape: shapes[rng.below(shapes.len() as u64) as usize],
            has_burst: rng.below(5) == 0,
            has_unequal_limits: rng.below(3) == 0,
        }
    }

    /// The limit of the heads of the smallest ingester.
    pub(crate) fn limit_bytes(&self) -> u64 {
        u64::from(self.limit_series) * SERIES_BYTES
    }

    /// The steps from the beginning to the rollback.
    pub(super) fn steps(&self) -> Range<u32> {
        let step = |time: Duration| time.div_duration_f64(STEP) as u32;
        step(self.at)..step(self.at + self.lasts)
    }
}

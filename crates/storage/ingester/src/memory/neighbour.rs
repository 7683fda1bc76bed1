//! Estimates how full the heads of a neighbour are between its reports, which come once a second.

use std::collections::BTreeMap;

use capacity::{Fill, Growth};
use proto::pressure::HeadPressure;

use super::scopes::growth_from_proto;

/// The last report of a neighbour.
pub(super) struct Neighbour {
    pub(super) reported_fill: Fill,
    /// What the neighbour has admitted into the reserve.
    pub(super) growth: Growth,
    /// The memory of the reported series that the neighbour had admitted, and had yet to store.
    unstored_bytes: u64,
    /// The shards of the neighbour, by their numbers.
    shards: BTreeMap<u32, Charges>,
}

/// The charges of a shard's series when a report arrived, in bytes.
struct Charges {
    reported: u64,
    /// 0 if this node had no replica of the shard.
    own: u64,
}

/// The heads of this node.
pub(super) struct OwnHeads {
    /// The charges of the stored series, by the number of their shard. A replica that is still loading is left out.
    pub(super) charged_bytes: BTreeMap<u32, u64>,
    /// The memory of the admitted series that are not stored yet.
    pub(super) unstored_bytes: u64,
}

impl Neighbour {
    /// `own_charged_bytes` has the charges of this node's series, by the number of their shard.
    pub(super) fn new(report: &HeadPressure, own_charged_bytes: &BTreeMap<u32, u64>) -> Self {
        let with_own = |(shard, reported): (&u32, &u64)| {
            (*shard, Charges { reported: *reported, own: own_charged_bytes.get(shard).copied().unwrap_or(0) })
        };
        Self {
            reported_fill: Fill { needed_bytes: report.needed_bytes, limit_bytes: report.limit_bytes },
            growth: growth_from_proto(&report.growth),
            unstored_bytes: report.unstored_bytes,
            shards: report.charged_bytes.iter().map(with_own).collect(),
        }
    }

    /// The neighbour is assumed to have gained or lost as much as this node since its report, in the shards that both have. A
    /// neighbour that is down will, too.
    ///
    /// A leader stores new series before its followers do. So the first gains of this node are those that the report has already.
    pub(super) fn fill(&self, own: &OwnHeads) -> Fill {
        let (mut gained_bytes, mut lost_bytes) = (own.unstored_bytes, 0);
        for (shard, then) in &self.shards {
            let Some(now) = own.charged_bytes.get(shard) else { continue };
            gained_bytes += now.saturating_sub(then.own.max(then.reported));
            lost_bytes += then.own.saturating_sub(*now);
        }
        let needed_bytes = self.reported_fill.with(gained_bytes.saturating_sub(self.unstored_bytes)).needed_bytes;
        Fill { needed_bytes: needed_bytes.saturating_sub(lost_bytes), ..self.reported_fill }
    }

    /// The estimate as a report, in which the neighbour's shards have the charges that they have on this node.
    pub(super) fn to_save(&self, own: &OwnHeads) -> HeadPressure {
        let Fill { needed_bytes, limit_bytes } = self.fill(own);
        let now = |(shard, then): (&u32, &Charges)| (*shard, own.charged_bytes.get(shard).copied().unwrap_or(then.own));
        let charged_bytes = self.shards.iter().map(now).collect();
        HeadPressure { needed_bytes, limit_bytes, charged_bytes, ..HeadPressure::default() }
    }
}

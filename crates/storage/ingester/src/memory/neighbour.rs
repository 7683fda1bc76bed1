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
    /// What this node needed when the report arrived.
    own_needed_bytes: u64,
    /// The memory of the reported series that this node had yet to store then.
    lead_bytes: u64,
}

impl Neighbour {
    /// `own_charged_bytes` has the charges of this node's series, by the number of their shard.
    pub(super) fn new(report: &HeadPressure, own_needed_bytes: u64, own_charged_bytes: &BTreeMap<u32, u64>) -> Self {
        let lead_in = |(shard, bytes): (&u32, &u64)| Some(bytes.saturating_sub(*own_charged_bytes.get(shard)?));
        Self {
            reported_fill: Fill { needed_bytes: report.needed_bytes, limit_bytes: report.limit_bytes },
            growth: growth_from_proto(&report.growth),
            own_needed_bytes,
            lead_bytes: report
                .charged_bytes
                .iter()
                .filter_map(lead_in)
                .fold(report.unstored_bytes, u64::saturating_add),
        }
    }

    /// The neighbour is assumed to have gained or lost as much as this node since its report. A neighbour that is down will, too.
    ///
    /// A leader stores new series before its followers do. So the first gains of this node are those that the report has already.
    pub(super) fn fill(&self, own_needed_bytes: u64) -> Fill {
        let gained_bytes = own_needed_bytes.saturating_sub(self.own_needed_bytes).saturating_sub(self.lead_bytes);
        let lost_bytes = self.own_needed_bytes.saturating_sub(own_needed_bytes);
        let needed_bytes = self.reported_fill.with(gained_bytes).needed_bytes.saturating_sub(lost_bytes);
        Fill { needed_bytes, ..self.reported_fill }
    }
}

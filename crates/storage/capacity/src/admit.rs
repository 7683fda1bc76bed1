//! The decision about the series of one record that ask for memory.

use crate::scope::{Kind, Scope};
use crate::shares::{Shares, without_freed};
use crate::{Charge, Fill, Growth, Line, Refusal, Variety};

/// Series that replace ended ones are no growth, up to this part of the reserve. Without a bound, an id that changes with each scrape
/// would pass for a rollout, and take all.
const EXCUSED_PART: u64 = 3;

/// What the leader of a shard knows about the heads that would store a record.
#[derive(Clone, Copy, Debug)]
pub struct Heads<'a> {
    /// The fullest node among the replicas of the shard.
    pub fill: Fill,
    /// What this leader has admitted into the reserve.
    pub own_growth: &'a Growth,
    /// What the leaders on other nodes have admitted into the reserve.
    pub others_growth: &'a Growth,
    /// The ended series of each leaf that has at least as many live ones, as a job has during its rollout.
    pub replaced: &'a Growth,
    /// Which kinds of senders the heads have.
    pub variety: Variety,
}

/// Which exception from the limits applies to a series.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SeriesKind {
    /// The series is new, and all limits apply.
    Ordinary,
    /// The series reports on its target, as `up` does. It takes memory, but does not count for the limits of its tenant.
    Report,
    /// The series is stored in another part of its target, which has been split. No limit refuses it.
    Continued,
    /// The series is stored, and has a larger histogram than it is charged for. Below [`Line::Overrun`], no limit refuses it.
    Growing,
}

/// A series that asks for memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wanted {
    /// The narrowest scope of the series.
    pub leaf: Scope,
    /// What the series costs, or what a growing series costs in addition.
    pub charge: Charge,
    /// Which exception applies to the series.
    pub kind: SeriesKind,
}

/// What has become of some series.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// For each series, in their order: whether it is admitted.
    pub verdicts: Vec<Result<(), Refusal>>,
    /// What the admitted series take of the reserve.
    pub growth: Growth,
}

/// Decides which series get memory. Report series come first, and then the jobs and the metrics that want the least.
pub fn admit(heads: Heads<'_>, wanted: &[Wanted]) -> Decision {
    let mut verdicts = vec![Ok(()); wanted.len()];
    // An explosion has millions of equal series in a row. Once one is refused, so are the rest of its run.
    let mut later_verdicts = &mut verdicts[..];
    let with_verdicts = |run: &[Wanted]| Some((run[0], later_verdicts.split_off_mut(..run.len())?));
    let mut runs = Vec::from_iter(wanted.chunk_by(Wanted::eq).map_while(with_verdicts));
    let by_leaf: Growth = runs.iter().map(|(it, run)| (it.leaf, it.charge.bytes() * run.len() as u64)).collect();
    let by_job = by_leaf.sums_by(Kind::JOB_AT_SITE);
    runs.sort_by_cached_key(|(Wanted { leaf, kind, .. }, _)| {
        (*kind != SeriesKind::Report, leaf.widened_to(Kind::JOB_AT_SITE).map(|job| by_job.of(job)), by_leaf.of(*leaf))
    });
    let counted = counted_growth(heads);
    let mut shares =
        Shares::new(heads.fill.reserve_bytes(), &counted, heads.others_growth.total_bytes(), heads.variety);
    let (mut fill, mut growth) = (heads.fill, Growth::default());
    for (Wanted { leaf, kind, charge }, run) in runs {
        let line = if kind == SeriesKind::Growing { Line::Overrun } else { Line::Reserve };
        for at in 0..run.len() {
            let share_bytes = charge.bytes().saturating_sub(fill.free_bytes(line));
            if share_bytes > 0
                && let Err(refusal) = shares.take(leaf, share_bytes)
            {
                run[at..].fill(Err(refusal));
                break;
            }
            fill = fill.with(charge.bytes());
            growth.add(leaf, share_bytes);
        }
    }
    Decision { verdicts, growth }
}

/// The growth of all leaders, without the series that only replace ended ones: an early drop will soon free their memory.
fn counted_growth(heads: Heads<'_>) -> Growth {
    let of_all: Growth = heads.own_growth.iter().chain(heads.others_growth.iter()).collect();
    let growth = without_freed(&of_all, heads.fill, heads.variety);
    let mut replaced = heads.replaced.clone();
    // A bounded table lists small leaves under their job or their site.
    let unlisted: Growth = heads.replaced.iter().filter(|(leaf, _)| growth.of(*leaf) == 0).collect();
    replaced.extend([Kind::JOB_AT_SITE, Kind::SITE].map(|kind| unlisted.sums_by(kind)).iter().flat_map(Growth::iter));
    let replacing = growth.without(&growth.without(&replaced));
    growth.without(&replacing.scaled_to(heads.fill.reserve_bytes() / EXCUSED_PART))
}

#[cfg(test)]
mod tests;

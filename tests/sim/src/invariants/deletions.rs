//! No block and no file of a run is deleted before it is as old as the deletion delay.

use std::time::Duration;

use crate::compactors::DELETION_DELAY;
use crate::plan::{Fault, Plan};
use crate::simulation::Shared;

/// The leader of meta measures the delay by the cluster's time. A heartbeat that is late by up to its timeout of two seconds shifts
/// that time as much, and a late reply by half of that.
const CLOCK_ERROR: Duration = Duration::from_secs(3);
/// Clocks that differ by no more than this agree, so the cluster's time may follow such a jump of one of them.
const AGREEMENT: Duration = Duration::from_secs(5);

/// The age below which no file may be deleted in the run of a plan.
pub(super) fn least_age(plan: &Plan) -> Duration {
    let jumps = plan.faults.iter().filter_map(|planned| match planned.fault {
        Fault::ClockJump { by_ms, .. } => Some(Duration::from_millis(by_ms.unsigned_abs())),
        _ => None,
    });
    DELETION_DELAY - CLOCK_ERROR - jumps.filter(|jump| *jump <= AGREEMENT).max().unwrap_or_default()
}

pub(super) fn look(shared: &Shared, least_age: Duration) {
    let youngest = shared.world.files.youngest_deleted();
    if let Some((age, key)) = youngest.filter(|(age, _)| *age < least_age) {
        shared.violated(format!("{key} was deleted {age:?} after its upload"));
    }
}

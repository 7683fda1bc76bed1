//! No block and no file of a run is deleted before it is as old as the deletion delay.

use std::time::Duration;

use crate::compactors::DELETION_DELAY;
use crate::simulation::Shared;

/// The leader of meta measures the delay by the cluster's time. A heartbeat that is late by up to its timeout of two seconds shifts
/// that time as much, and a late reply by half of that.
const CLOCK_ERROR: Duration = Duration::from_secs(3);

pub(super) fn look(shared: &Shared) {
    let youngest = shared.world.files.youngest_deleted();
    if let Some((age, key)) = youngest.filter(|(age, _)| *age < DELETION_DELAY - CLOCK_ERROR) {
        shared.violated(format!("{key} was deleted {age:?} after its upload"));
    }
}

//! No block and no file of a run is deleted before it is as old as the deletion delay.

use crate::compactors::DELETION_DELAY;
use crate::simulation::Shared;

pub(super) fn look(shared: &Shared) {
    // The leader of meta measures the delay by the cluster's time, which is not exact.
    if let Some((age, key)) = shared.world.files.youngest_deleted().filter(|(age, _)| *age < DELETION_DELAY * 9 / 10) {
        shared.violated(format!("{key} was deleted {age:?} after its upload"));
    }
}

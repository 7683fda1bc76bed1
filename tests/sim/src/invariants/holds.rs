//! Retention never takes the time for wrong: only one clock is wrong at a time, and by less than retention tolerates.

use cluster_state::Hold;

use crate::simulation::Shared;

pub(super) fn look(shared: &Shared) {
    let state = shared.outsider.client.state();
    if state.lifecycle.retention.as_ref().is_some_and(|retention| retention.holds.contains(&Hold::Clock)) {
        shared.violated("retention is on hold for a jump of the clock".to_owned());
    }
}

//! Updates from mechanisms to their discoverer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use telemetry::Counter;
use tokio::sync::Notify;

use crate::discoverer::Discovered;
use crate::group::TargetGroup;

/// Identifies a mechanism of a discoverer. Never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MechanismId(pub(crate) u64);

/// The current target groups of a discoverer's mechanisms.
#[derive(Debug, Default)]
pub(crate) struct Board {
    known: Mutex<Known>,
    pub(crate) changed: Notify,
}

/// The target groups of one mechanism.
type BySource = BTreeMap<String, Arc<TargetGroup>>;

#[derive(Debug, Default)]
struct Known {
    /// The mechanisms that run, in the order of their settings, with their groups by source; `None` until its first update.
    mechanisms: Vec<(MechanismId, Option<BySource>)>,
    /// Those whose last attempt has failed.
    failing: BTreeSet<MechanismId>,
}

impl Board {
    /// Sets the registered mechanisms and their order. Groups of all others are dropped.
    pub(crate) fn set_mechanisms(&self, ids: &[MechanismId]) {
        let mut known = self.known.lock();
        let mut before: BTreeMap<_, _> = std::mem::take(&mut known.mechanisms).into_iter().collect();
        known.mechanisms = ids.iter().map(|id| (*id, before.remove(id).unwrap_or_default())).collect();
        known.failing.retain(|id| ids.contains(id));
        self.changed.notify_one();
    }

    /// Whether each mechanism has reported, and its last attempt has not failed.
    pub(crate) fn succeeds(&self) -> bool {
        let known = self.known.lock();
        known.mechanisms.iter().all(|(id, groups)| groups.is_some() && !known.failing.contains(id))
    }

    /// All groups in order.
    pub(crate) fn discovered(&self) -> Discovered {
        let known = self.known.lock();
        let groups = known.mechanisms.iter().flat_map(|(_, groups)| groups.iter().flat_map(BTreeMap::values).cloned());
        Discovered {
            groups: groups.collect(),
            is_complete: known.mechanisms.iter().all(|(_, groups)| groups.is_some()),
        }
    }
}

/// The channel through which a mechanism reports target groups.
#[derive(Clone, Debug)]
pub struct Updates {
    board: Arc<Board>,
    id: MechanismId,
    received: Counter,
}

impl Updates {
    pub(crate) fn new(board: Arc<Board>, id: MechanismId, received: Counter) -> Self {
        Self { board, id, received }
    }

    /// Notes whether the last attempt to find targets has failed.
    pub(crate) fn set_failing(&self, is_failing: bool) {
        let failing = &mut self.board.known.lock().failing;
        if is_failing {
            failing.insert(self.id);
        } else {
            failing.remove(&self.id);
        }
    }

    /// Replaces the groups with the same sources; a group without targets removes the old one. Other groups are kept. Never
    /// waits.
    pub fn send(&self, groups: Vec<TargetGroup>) {
        self.received.inc();
        let mut known = self.board.known.lock();
        // A mechanism that was just stopped may still send an update, which is dropped.
        let Some((_, current)) = known.mechanisms.iter_mut().find(|(id, _)| *id == self.id) else { return };
        let mut has_changed = current.is_none();
        let current = current.get_or_insert_default();
        for group in groups {
            if group.targets.is_empty() {
                has_changed |= current.remove(&group.source).is_some();
            } else if current.get(&group.source).is_none_or(|before| **before != group) {
                current.insert(group.source.clone(), Arc::new(group));
                has_changed = true;
            }
        }
        if has_changed {
            self.board.changed.notify_one();
        }
    }
}

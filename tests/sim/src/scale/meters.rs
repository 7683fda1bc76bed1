//! Counts the packets, the bytes and the running time of each machine.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::runtime::Builder;
use tokio::task::Id;

/// What a machine has used.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Used {
    /// The pieces of data that it has sent or received. Messages that are written together share one.
    pub(super) packets: u64,
    pub(super) bytes: u64,
    /// The real time for which its tasks have run.
    pub(super) running: Duration,
}

/// The meters of all machines. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Meters(Arc<Mutex<Inner>>);

#[derive(Default)]
struct Inner {
    used: BTreeMap<Arc<str>, Used>,
    /// The machine of each task: that of the task that has spawned it.
    owners: HashMap<Id, Arc<str>>,
    /// The machine whose task is running, and since when.
    current: Option<(Arc<str>, Instant)>,
}

#[expect(clippy::disallowed_methods, reason = "the virtual clock stands still during work")]
fn real_now() -> Instant {
    Instant::now()
}

impl Inner {
    fn of(&mut self, machine: &str) -> &mut Used {
        if !self.used.contains_key(machine) {
            self.used.insert(machine.into(), Used::default());
        }
        self.used.get_mut(machine).unwrap()
    }
}

impl Meters {
    /// Makes a runtime with one thread report its tasks.
    pub(super) fn attach(&self, runtime: &mut Builder) {
        let [spawned, resumed, paused, ended] = [(); 4].map(|()| self.0.clone());
        runtime.on_task_spawn(move |task| {
            let mut inner = spawned.lock();
            if let Some((machine, _)) = inner.current.clone() {
                inner.owners.insert(task.id(), machine);
            }
        });
        runtime.on_before_task_poll(move |task| {
            let mut inner = resumed.lock();
            inner.current = inner.owners.get(&task.id()).map(|machine| (machine.clone(), real_now()));
        });
        runtime.on_after_task_poll(move |_| {
            let mut inner = paused.lock();
            if let Some((machine, since)) = inner.current.take() {
                inner.of(&machine).running += since.elapsed();
            }
        });
        runtime.on_task_terminate(move |task| drop(ended.lock().owners.remove(&task.id())));
    }

    /// Counts the tasks that `spawn` starts for a machine.
    pub(super) fn on<T>(&self, machine: &str, spawn: impl FnOnce() -> T) -> T {
        let before = self.0.lock().current.replace((machine.into(), real_now()));
        let spawned = spawn();
        self.0.lock().current = before;
        spawned
    }

    /// Counts a packet for its sender and its receiver.
    pub(super) fn packet(&self, from: &str, to: &str, bytes: usize) {
        let mut inner = self.0.lock();
        for machine in [from, to] {
            let used = inner.of(machine);
            used.packets += 1;
            used.bytes += bytes as u64;
        }
    }

    /// What each machine has used since the last call.
    pub(super) fn take(&self) -> BTreeMap<Arc<str>, Used> {
        std::mem::take(&mut self.0.lock().used)
    }
}

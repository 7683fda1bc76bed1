//! Delays blocking work until a test allows it.

use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// Blocks threads while it is closed.
#[derive(Default)]
pub(crate) struct Gate {
    state: Mutex<State>,
    opened: Condvar,
}

#[derive(Default)]
struct State {
    /// Threads with a number from this one on are blocked.
    closed_from: Option<u64>,
    blocked: usize,
}

impl Gate {
    pub(crate) fn close(&self, from: u64) {
        self.state.lock().closed_from = Some(from);
    }

    pub(crate) fn open(&self) {
        self.state.lock().closed_from = None;
        self.opened.notify_all();
    }

    /// Blocks the thread while the gate is closed for this number.
    pub(crate) fn pass(&self, number: u64) {
        let is_blocked = |state: &mut State| state.closed_from.is_some_and(|from| number >= from);
        let mut state = self.state.lock();
        if is_blocked(&mut state) {
            state.blocked += 1;
            self.opened.wait_while(&mut state, is_blocked);
            state.blocked -= 1;
        }
    }

    /// Waits until a thread is blocked.
    pub(crate) async fn holds_one(&self) {
        while self.state.lock().blocked == 0 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
}

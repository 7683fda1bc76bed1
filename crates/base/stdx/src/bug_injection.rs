//! Bugs that a simulator injects, to show that it would find them.

/// Whether the bug of this name is injected now.
///
/// Always false, and compiled away, unless this crate is built with the feature `bug-injection`. Then a simulator can inject a
/// bug on its own thread.
#[cfg(not(feature = "bug-injection"))]
#[inline(always)]
pub const fn bug_injected(_name: &str) -> bool {
    false
}

#[cfg(feature = "bug-injection")]
mod injected {
    use std::cell::Cell;

    thread_local! {
        static INJECTED: Cell<&'static str> = const { Cell::new("") };
    }

    /// Injects this bug on this thread from now on; empty: none.
    pub fn inject_bug(name: &'static str) {
        INJECTED.set(name);
    }

    /// Whether the bug of this name is injected now.
    pub fn bug_injected(name: &str) -> bool {
        INJECTED.get() == name
    }
}

#[cfg(feature = "bug-injection")]
pub use injected::{bug_injected, inject_bug};

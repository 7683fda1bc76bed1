//! Remembers the first panic of the process, which may have ended a task for good.

use std::panic;
use std::sync::OnceLock;

static FIRST: OnceLock<String> = OnceLock::new();

/// Called once. The hook does not log, because the logger itself may be what panics.
pub(crate) fn record_panics() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        FIRST.get_or_init(|| info.location().map(ToString::to_string).unwrap_or_default());
        print(info);
    }));
}

/// Its place in the source. The message is left out, since it may have a tenant's data.
pub(super) fn first_panic() -> Option<&'static str> {
    FIRST.get().map(String::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_remembered_without_its_message() {
        record_panics();
        panic::catch_unwind(|| panic!("a label of a tenant")).unwrap_err();
        assert!(first_panic().is_some_and(|place| place.contains(".rs:") && !place.contains("a label")));
    }
}

//! Times as the commands for deletions print them.

use go_compat::{Decimals, format_rfc3339};

pub(super) fn shown(time_ms: i64) -> String {
    format_rfc3339(time_ms, Decimals::Shortest)
}

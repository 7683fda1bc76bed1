//! Which lines a level lets through.

use tracing::{Level, Metadata};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::{FilterFn, LevelFilter, filter_fn};

use super::LogLevelError;

/// Logs the details of each election at info, and each late reply as a warning.
const RAFT: &str = "openraft";
/// Logs an error for each call that has timed out, and for each message to a group that has stopped. The causes are logged
/// elsewhere. `openraft::raft_state` has the same prefix, but logs no errors.
const RAFT_HANDLE: &str = "openraft::raft";

/// The filter of a level. Modules that it does not name log from `info` up.
pub(super) fn filter(level: &str) -> Result<EnvFilter, LogLevelError> {
    let parts: Vec<String> = level.split(',').map(normalized).filter(|part| !part.is_empty()).collect();
    // pprof logs each start of its timer at info.
    let directives = format!("info,{RAFT}=error,pprof=warn,{RAFT_HANDLE}=off,{}", parts.join(","));
    EnvFilter::builder().parse(directives).map_err(|_| LogLevelError::Level(level.to_owned()))
}

/// Whether each part names a level.
pub(super) fn is_known(level: &str) -> bool {
    let names_level = |part: String| part.contains('=') || !part.is_empty() && part.parse::<LevelFilter>().is_ok();
    level.split(',').map(normalized).all(names_level)
}

/// Errors are logged at any level.
pub(super) fn errors() -> FilterFn<impl Fn(&Metadata<'_>) -> bool> {
    filter_fn(|line| *line.level() == Level::ERROR && !line.target().starts_with(RAFT_HANDLE))
        .with_max_level_hint(Level::ERROR)
}

/// Whether a line is a warning or an error that the default level shows. The others also come in a healthy cluster.
pub(super) fn is_trouble(line: &Metadata<'_>) -> bool {
    let least = if line.target().starts_with(RAFT) { Level::ERROR } else { Level::WARN };
    *line.level() <= least && !line.target().starts_with(RAFT_HANDLE)
}

/// Replaces the levels of other programs.
fn normalized(part: &str) -> String {
    match part.trim().to_ascii_lowercase().as_str() {
        "warning" => "warn",
        "err" | "fatal" | "critical" | "crit" | "panic" | "none" => "error",
        _ => part.trim(),
    }
    .to_owned()
}

//! Test cases.

use engine::QueryTimes;

use crate::Data;

/// A test case: series, a query, and how it is evaluated.
#[derive(Clone, Debug)]
pub struct Case {
    /// The stored series.
    pub data: Data,
    /// The expression.
    pub query: String,
    /// The evaluation times.
    pub times: QueryTimes,
    /// The engine options.
    pub mode: Mode,
}

/// The engine options that tests vary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mode {
    /// The lookback delta in ms.
    pub lookback_ms: u64,
    /// Whether metric names are dropped only at the end.
    pub delayed_name_removal: bool,
    /// Whether the label `__type__` decides what is a counter.
    pub type_and_unit_labels: bool,
}

impl Default for Mode {
    /// The options of Prometheus' own test scripts.
    fn default() -> Self {
        Self { lookback_ms: 5 * 60_000, delayed_name_removal: true, type_and_unit_labels: false }
    }
}

impl Mode {
    /// Parses the first line of a script written by [`report`](crate::report).
    pub fn of_script(script: &str) -> Self {
        let mut mode = Self::default();
        let words = script.lines().next().and_then(|line| line.strip_prefix("# mode: ")).unwrap_or_default();
        for word in words.split(' ') {
            match word.split_once('=') {
                Some(("lookback", ms)) => mode.lookback_ms = ms.parse().unwrap_or(mode.lookback_ms),
                _ => {
                    mode.delayed_name_removal &= word != "eager";
                    mode.type_and_unit_labels |= word == "types";
                }
            }
        }
        mode
    }
}

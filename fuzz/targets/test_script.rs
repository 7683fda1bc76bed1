//! Any text as a script of PromQL tests, and as series in the notation of tests.
#![no_main]

use promql::series_notation::{parse_series, parse_start_times};

libfuzzer_sys::fuzz_target!(|text: &str| {
    drop(promqltest::Script::parse(text));
    drop(parse_series(text));
    drop(parse_start_times(text));
});

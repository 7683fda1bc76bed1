//! Any text as the schedule of a silence, and as the routes in Alertmanager's configuration.
#![no_main]

// The module is private.
#[path = "../../crates/rules/alertmanager/src/route.rs"]
#[expect(dead_code, reason = "only the parser is used")]
mod route;

use alertmanager::ApiError;

libfuzzer_sys::fuzz_target!(|text: &str| {
    drop(alertmanager::Schedule::parse(text.as_bytes()));
    drop(route::routes_of(text, &model::Labels::from_pairs([("alertname", "a")])));
});

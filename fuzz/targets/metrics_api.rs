//! Any text as the rules of the metrics APIs of Kubernetes, and as the URL and the label selector of a request to them.
#![no_main]

// The modules are private.
#[path = "../../crates/query/metrics_api/src/path.rs"]
#[expect(dead_code, unreachable_pub, reason = "only the parser is used")]
mod path;
#[path = "../../crates/query/metrics_api/src/query_template.rs"]
mod query_template;
#[path = "../../crates/query/metrics_api/src/resources.rs"]
#[expect(dead_code, reason = "only the parser is used")]
mod resources;
#[path = "../../crates/query/metrics_api/src/rules.rs"]
#[expect(dead_code, reason = "only the parser is used")]
mod rules;
#[path = "../../crates/query/metrics_api/src/selector.rs"]
#[expect(dead_code, reason = "only the parser is used")]
mod selector;
#[path = "../../crates/query/metrics_api/src/status.rs"]
#[expect(dead_code, reason = "only the parser is used")]
mod status;

use std::time::Duration;

use metrics_api::Config;
use path::{Api, Target};

libfuzzer_sys::fuzz_target!(|text: &str| {
    // The default rules are read with each file, which takes much longer than the rest.
    if text.contains("ules:")
        && let Ok(rules) = rules::Rules::parse(text, false, Duration::from_secs(60))
    {
        rules.custom.iter().chain(&rules.external).for_each(|rule| drop(rule.metric("http_requests_total")));
    }
    for condition in selector::parse(text).into_iter().flatten() {
        drop(condition.matcher());
    }
    for start in [
        "",
        "/apis/custom.metrics.k8s.io/v1beta2/",
        "/apis/external.metrics.k8s.io/v1beta1/",
        "/apis/metrics.k8s.io/v1beta1/",
    ] {
        if let Ok(uri) = format!("{start}{text}").parse() {
            drop(Target::parse(&uri, &Api::ALL));
        }
    }
});

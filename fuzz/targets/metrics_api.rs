//! Any text as the URL and the label selector of a request to the metrics APIs of Kubernetes.
#![no_main]

// The modules are private.
#[path = "../../crates/query/metrics_api/src/path.rs"]
#[expect(dead_code, unreachable_pub, reason = "only the parser is used")]
mod path;
#[path = "../../crates/query/metrics_api/src/selector.rs"]
#[expect(dead_code, reason = "only the parser is used")]
mod selector;
#[path = "../../crates/query/metrics_api/src/status.rs"]
#[expect(dead_code, reason = "only the parser is used")]
mod status;

use path::{Api, Target};

libfuzzer_sys::fuzz_target!(|text: &str| {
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

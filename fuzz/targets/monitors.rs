//! Any JSON as the `spec` of each object of prometheus-operator, which is translated.
#![no_main]

use std::sync::Arc;

use monitors::{
    KnownReferences, Objects, Options, PodMonitor, Probe, Prometheus, ScrapeConfig, Selection, ServiceMonitor,
    translate,
};
use serde_json::{Value, json};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let Ok(spec) = serde_json::from_slice::<Value>(bytes) else { return };
    let with_spec = |spec| json!({"metadata": {"namespace": "a", "name": "b"}, "spec": spec});
    let object = with_spec(spec);
    let objects = Objects {
        service_monitors: ServiceMonitor::from_json(&object).into_iter().map(Arc::new).collect(),
        pod_monitors: PodMonitor::from_json(&object).into_iter().map(Arc::new).collect(),
        probes: Probe::from_json(&object).into_iter().map(Arc::new).collect(),
        scrape_configs: ScrapeConfig::from_json(&object).into_iter().map(Arc::new).collect(),
        ..Objects::default()
    };
    let plain = Prometheus::from_json(&with_spec(json!({}))).expect("no field is required");
    let resources = [(Ok(plain), Selection::All), (Prometheus::from_json(&object), Selection::Selected)];
    for (prometheus, selection) in resources {
        let Ok(prometheus) = prometheus else { continue };
        let options = Options { selection, ..Options::default() };
        drop(translate(&prometheus, &objects, &KnownReferences::default(), &options).map(|all| all.to_yaml()));
    }
});

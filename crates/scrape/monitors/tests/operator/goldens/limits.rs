//! Limits, which depend on the version and on what the Prometheus resource enforces.

use serde_json::{Value, json};

use super::{Case, case, merge, object, service};

const NAME: &str = "testservicemonitor1";

/// A value for a field, if there is one.
fn optional(field: &str, value: Option<i64>) -> Value {
    value.map_or(json!({}), |value| json!({field: value}))
}

pub(super) fn cases() -> Vec<Case> {
    let limited = |field: &str, limit| [service(NAME, optional(field, limit), json!({}))];
    let mut cases = Vec::new();
    for version in ["v2.26.0", "v2.27.0"] {
        for (name, limit) in [("NoLimit", None), ("Limit500", Some(500)), ("Limit2000", Some(2000))] {
            let spec = json!({"version": version, "enforcedLabelLimit": 1000});
            let golden = format!("LabelLimits_{name}_{version}_enforceLimit1000");
            cases.push(case(golden, spec, limited("labelLimit", limit)));
        }
        let golden = format!("LabelLimits_NoLimit_{version}");
        cases.push(case(golden, json!({"version": version}), limited("labelLimit", None)));
    }
    for (name, version, limit, enforced) in [
        ("-1_Versionv2.15.0", "2.15.0", None, Some(1000)),
        ("-1_Versionv2.21.0", "2.21.0", None, None),
        ("-1_Versionv2.21.0_Enforce1000", "2.21.0", None, Some(1000)),
        // Its name is wrong: the limit is that of the monitor.
        ("1000_Versionv2.21.0_Enforce1000", "2.21.0", Some(500), Some(1000)),
        ("500_Versionv2.15.0_Enforce1000", "2.15.0", Some(500), Some(1000)),
        ("2000_Versionv2.15.0_Enforce1000", "2.15.0", Some(2000), Some(1000)),
        ("2000_Versionv2.21.0_Enforce1000", "2.21.0", Some(2000), Some(1000)),
    ] {
        let spec = merge(json!({"version": version}), optional("enforcedTargetLimit", enforced));
        cases.push(case(format!("TargetLimits{name}"), spec, limited("targetLimit", limit)));
    }
    for (name, version, global, enforced, limit) in [
        ("NoLimit", "2.15.0", None, None, None),
        ("Limit-1", "2.47.0", None, Some(1000), None),
        ("Limit500", "2.47.0", None, Some(1000), Some(500)),
        ("Limit2000", "2.47.0", None, Some(1000), Some(2000)),
        ("GlobalLimit1000_Enforce-1-2.21", "2.21.0", Some(1000), None, None),
        ("GlobalLimit1000_Enforce2000-2.21", "2.21.0", Some(1000), Some(2000), None),
        ("GlobalLimit-1_Enforce-2000-Limit-500-2.21", "2.21.0", None, Some(2000), Some(500)),
    ] {
        let limits = merge(optional("sampleLimit", global), optional("enforcedSampleLimit", enforced));
        let spec = merge(json!({"version": version}), limits);
        cases.push(case(format!("SampleLimits_{name}"), spec, limited("sampleLimit", limit)));
    }
    for (name, version, enforced, size) in [
        ("enforce0MB_v2.28.0", "2.28.0", "", ""),
        ("enforce1000MB_v2.28.0", "2.28.0", "1000MB", ""),
        ("enforce2GB_v2.28.0", "2.28.0", "4000MB", "2GB"),
        ("enforce_v2.27.0", "2.27.0", "1000MB", "2GB"),
    ] {
        let spec = json!({"version": version, "enforcedBodySizeLimit": enforced});
        let monitor = service(NAME, json!({"bodySizeLimit": size}), json!({}));
        cases.push(case(format!("BodySizeLimits_{name}"), spec, [monitor]));
    }
    let job = json!({"staticConfigs": [{"targets": ["localhost:9090"]}], "bodySizeLimit": "500MB"});
    cases.push(case("ScrapeConfigBodySizeLimit", json!({}), [object("ScrapeConfig", "testscrapeconfig1", job)]));
    cases
}

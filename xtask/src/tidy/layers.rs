//! Checks that crates depend only on crates of lower layers, and that only designated crates use heavy dependencies.

use std::collections::BTreeMap;

use serde_json::Value;

use super::Findings;

/// Dependencies that only the listed crates may use, so that each can be replaced in one place.
const RESTRICTED: [(&str, &[&str]); 6] = [
    ("rocksdb", &["rocks_device"]),
    ("openraft", &["raftlog", "consensus"]),
    ("openraft-rt-tokio", &["raftlog", "consensus"]),
    ("object_store", &["bucket", "cloud_auth"]),
    ("axum", &["api"]),
    ("procfs", &["telemetry"]),
];

pub(super) fn check(packages: &[Value]) -> Findings {
    let mut findings = Findings::new();
    let mut layers = BTreeMap::new();
    for package in packages.iter().filter(|package| is_product_crate(package)) {
        let name = text(package, "name");
        match package["metadata"]["layer"].as_u64() {
            Some(layer) => {
                layers.insert(name.to_owned(), layer);
            }
            None => findings.push(format!("{name}: its manifest has no layer ([package.metadata] layer = n)")),
        }
    }
    for package in packages {
        findings.extend(check_package(package, &layers));
    }
    findings
}

fn check_package(package: &Value, layers: &BTreeMap<String, u64>) -> Findings {
    let name = text(package, "name");
    let noun = name.strip_prefix("ringwood-").unwrap_or(name);
    let own = layers.get(name).copied();
    let mut findings = Findings::new();
    let dependencies = package["dependencies"].as_array().map(Vec::as_slice).unwrap_or_default();
    for dependency in dependencies.iter().filter(|dependency| dependency["kind"] != "dev") {
        let used = text(dependency, "name");
        if let (Some(own), Some(lower)) = (own, layers.get(used))
            && *lower >= own
        {
            findings.push(format!("{name} (layer {own}) uses {used} (layer {lower}): only lower layers may be used"));
        }
        if let Some((_, users)) = RESTRICTED.iter().find(|(heavy, _)| *heavy == used)
            && !users.contains(&noun)
        {
            findings.push(format!("{name} uses {used}: only {} may", users.join(", ")));
        }
    }
    findings
}

/// Whether the package is one of the product's crates, not a tool or a test.
fn is_product_crate(package: &Value) -> bool {
    text(package, "manifest_path").contains("/crates/")
}

fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn package(name: &str, layer: u64, uses: &[&str]) -> Value {
        let dependencies: Vec<_> = uses.iter().map(|name| json!({ "name": name, "kind": null })).collect();
        json!({
            "name": name, "manifest_path": "/x/crates/y/Cargo.toml",
            "metadata": { "layer": layer }, "dependencies": dependencies,
        })
    }

    #[test]
    fn dependencies_on_the_same_layer_and_heavy_ones_are_reported() {
        let low = package("ringwood-low", 1, &[]);
        let fine = package("ringwood-rocks_device", 2, &["ringwood-low", "rocksdb"]);
        assert_eq!(check(&[low.clone(), fine]), Findings::new());
        let same_layer = package("ringwood-same", 1, &["ringwood-low"]);
        assert_eq!(check(&[low.clone(), same_layer]).len(), 1);
        let wrong_user = package("ringwood-other", 2, &["rocksdb"]);
        assert_eq!(check(&[low, wrong_user]), ["ringwood-other uses rocksdb: only rocks_device may"]);
    }
}

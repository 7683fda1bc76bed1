//! Policies of the tenants' file, their confirmation and the undo, in a single process.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};

use crate::alerts::Monitor;
use crate::backup::order;
use crate::cluster::{TIMEOUT, wait_until};
use crate::compaction::files_with;
use crate::export::{DAY_MS, FLAGS, answer, days_ago, floats, start_single, write};
use crate::http::{get, get_with};

const HOUR_MS: i64 = 3_600_000;

#[test]
fn a_policy_of_a_file_waits_for_a_confirmation_and_all_that_it_removes_comes_back() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let tenants = |text: &str| fs::write(folder.join("tenants.yml"), text).unwrap();
    tenants("{}");
    let (_running, port) = start_single(folder, &[&FLAGS[..], &["--tenants.file=tenants.yml", "--shards=1"]].concat());
    let ctl = |arguments: &[&str]| order(folder, port, &[&["retention"], arguments].concat());
    let start_ms = days_ago(6);
    let points = || (0..4 * 24).map(|hour| (start_ms + hour * HOUR_MS + HOUR_MS / 2, hour as f64));
    write(port, "a", ["prod", "dev"].map(|ns| floats(&[("__name__", "m"), ("ns", ns)], points())).into());
    let end_ms = start_ms + 4 * DAY_MS;
    let samples = || answer(port, "a", "m[4d]", end_ms);
    let before = samples();
    let wait_for_metric =
        |line: &str| wait_until(line, TIMEOUT, || get(port, "/metrics")?.1.contains(line).then_some(()));

    tenants(r#"overrides: {a: {retention_policy: ['raw: 1d', '1h: 4d', '{ns="dev"}: 1d', '{ns="typo"}: 9d']}}"#);
    wait_for_metric("ringwood_retention_needs_confirmation 1");
    assert_eq!(ctl(&["show"])["waiting"].as_array().unwrap().len(), 1);
    Monitor::of_ports(&[port]).wait_for_alerts(&["RingwoodRetentionNeedsConfirmation"]);
    assert_eq!(samples(), before);
    assert_eq!(ctl(&["confirm"])["unmatched"][0], r#"{ns="typo"}"#);
    wait_until("raw samples are removed", TIMEOUT, || {
        let removed = ctl(&["removed"])["removed"].take();
        removed.as_array()?.iter().any(|it| it["what"] == "raw samples" && it["days"] == 2).then_some(())
    });
    tenants("overrides: {a: {compactor_blocks_retention_period: 1d}}");
    wait_for_metric("ringwood_retention_needs_confirmation 1");
    let losses = ctl(&["confirm"])["deletes"].to_string();
    assert!(losses.contains("the aggregates of 2 days"), "{losses}");
    wait_until("all samples are removed", TIMEOUT, || {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let (_, body) = get_with(address, "/api/v1/label/ns/values", &[("X-Scope-OrgID", "a")])?;
        body.contains(r#""data":[]"#).then_some(())
    });
    order(
        folder,
        port,
        &["catalog", "rebuild", &format!("--bucket.url=file://{}", folder.join("data/bucket").display())],
    );
    assert!(samples().is_empty());

    // Nothing comes back from damaged files.
    let files = ["rwb", "rwa"].map(|ending| files_with(ending, &folder.join("data/bucket/runs"))).concat();
    let invert = || {
        for file in &files {
            let mut bytes = fs::read(file).unwrap();
            bytes[20] = !bytes[20];
            fs::write(file, bytes).unwrap();
        }
    };
    invert();
    let (is_good, output) = crate::backup::ctl(folder, port, &["retention", "undo"]);
    assert!(!is_good && output["faults"][0].as_str().unwrap().contains("is damaged"), "{output}");
    invert();

    // The second copies of the records are enough.
    let copies = files_with("copy", &folder.join("data/bucket/catalog"));
    let copies: Vec<_> = copies.iter().filter(|copy| copy.parent().unwrap().ends_with("removed")).collect();
    assert!(!copies.is_empty());
    copies.iter().for_each(|copy| fs::write(copy.with_extension(""), "damaged").unwrap());
    ctl(&["undo"]);
    wait_for_metric("ringwood_retention_needs_confirmation 1");
    assert_eq!(ctl(&["show"])["holds"][0], "undo");
    wait_until("the status shows the hold", TIMEOUT, || {
        order(folder, port, &["status"])["warnings"].to_string().contains("confirmation of a retention").then_some(())
    });
    assert_eq!(samples(), before);
    assert_eq!(ctl(&["removed"])["removed"], serde_json::json!([]));
    tenants("{}");
    wait_until("the hold ends", TIMEOUT, || ctl(&["show"])["holds"].as_array()?.is_empty().then_some(()));
    assert_eq!(samples(), before);
}

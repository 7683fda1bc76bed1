//! What the recordings have besides recent samples: settings, a batch job, imported history with a deletion, and a backup.

use std::fs;

use serde_json::{Value, json};

use super::recording::{Recording, api, send, wait_for_sample};
use crate::backup::order;
use crate::cluster::{TIMEOUT, wait_until};
use crate::running::Running;

/// The batch job's metric still gets samples.
pub(super) fn check_batch_job(port: u16, after_ms: i64) {
    assert_eq!(wait_for_sample(port, "anonymous", r#"backup_bytes{job="nightly"}"#, after_ms).1, 5e9);
}

/// The limit and the retention policy are set, and the tenant's rule group is evaluated.
pub(super) fn check_settings(recording: &Recording, port: u16, after_ms: i64) {
    check_limit_policy_and_rule_group(recording, port);
    assert_eq!(wait_for_sample(port, "team-b", "shop:one", after_ms).1, 1.0);
}

/// The imported history has aggregates, and its pending deletion hides a series until the deletion is canceled.
pub(super) fn check_history(recording: &Recording, port: u16) {
    let read_samples = |resolution: &str| {
        let query = "max_over_time(heat{room='a'}[6h])";
        let mut parameters = recording.range_of("past");
        parameters.extend([("query", query), ("resolution", resolution), ("stats", "all")].map(|(a, b)| (a, b.into())));
        api(port, "past", "query_range", &parameters)["stats"]["samples"]["totalQueryableSamples"].as_u64().unwrap()
    };
    let (aggregates, raw) = (read_samples("exact"), read_samples("raw"));
    assert!((1..raw / 2).contains(&aggregates), "{aggregates} aggregates stand for {raw} samples");

    let rooms = || api(port, "past", "label/room/values", &recording.range_of("past"));
    assert_eq!(rooms(), json!(["a", "b"]));
    let deletion = pending_deletion(port, "past");
    order(recording.folder(), port, &["deletions", "cancel", deletion["id"].as_str().unwrap()]);
    wait_until("the deleted series is back", TIMEOUT, || (rooms() == json!(["a", "b", "c"])).then_some(()));
}

/// The only deletion of a tenant, which must not have begun.
pub(super) fn pending_deletion(port: u16, tenant: &str) -> Value {
    let deletions = api(port, tenant, "status/deletions", &[]);
    let [deletion] = &deletions.as_array().unwrap()[..] else { panic!("tenant {tenant} has {deletions}") };
    assert_eq!(deletion["state"], "pending", "{deletion}");
    deletion.clone()
}

/// A new process that is restored from the backup gives the recorded answers, and has the settings.
pub(super) fn check_backup(recording: &Recording) {
    let flags = ["--config.file=prometheus.yml", "--shards=1", "--web.enable-pushgateway", "--rules.enable-config-api"];
    let folder = recording.folder();
    let restored = folder.join("restored");
    fs::create_dir(&restored).unwrap();
    fs::write(restored.join("prometheus.yml"), "global: {scrape_interval: 1s}\n").unwrap();
    let (_process, port) = Running::single(&restored, &flags);
    order(folder, port, &["backups", "backup", "--verify"]);
    let restore_ms = stdx::Clock::system().wall_ms();
    order(folder, port, &["restore", "backup", "--yes"]);
    // The querier gets the catalog a moment after meta has changed it.
    wait_until("the restored process gives the recorded answers", TIMEOUT, || {
        recording.has_answers(port).then_some(())
    });
    check_limit_policy_and_rule_group(recording, port);
    pending_deletion(port, "past");
    check_batch_job(port, restore_ms);
}

fn check_limit_policy_and_rule_group(recording: &Recording, port: u16) {
    let limit = &order(recording.folder(), port, &["tenant", "show", "--tenant=team-a"])["settings"][0];
    assert_eq!([&limit["setting"], &limit["value"]], ["ingestion_rate", "54321"]);
    let entries = ["raw: forever", "1h: forever", r#"{namespace="dev"}: 1w"#];
    let policies = &order(recording.folder(), port, &["retention", "show"])["policies"];
    assert_eq!(*policies, json!([{"tenant": "past", "entries": entries, "source": "ctl"}]));
    let group = send(port, "team-b", "GET", "/config/v1/rules/shop/g", "text/plain", b"");
    assert!(group.contains("shop:one"), "{group}");
}

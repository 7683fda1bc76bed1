//! Backups, and clusters that are restored from them.

use std::fs;
use std::path::Path;

use processes::free_ports;
use serde_json::{Value, json};

use crate::cluster::{Cluster, Options, TIMEOUT, binary, wait_until};
use crate::compaction::is_idle;
use crate::export::{DAY_MS, FLAGS, answer, data, days_ago, floats, run, start_single, three_days, write};
use crate::fleet::Fleet;
use crate::http::{get, get_json, post_with, query};
use crate::journal::readable;
use crate::long_queries::start_cluster;
use crate::rings::certificate;

/// Runs a command of `ringwood ctl` for the cluster at a port. Returns whether it has succeeded, and its output.
pub(crate) fn ctl(folder: &Path, port: u16, arguments: &[&str]) -> (bool, Value) {
    let url = format!("--url=http://127.0.0.1:{port}");
    let (is_good, output, said) = run(&binary(), folder, &[&["ctl", &url, "--output=json"], arguments].concat());
    (is_good, serde_json::from_str(&output).unwrap_or_else(|_| panic!("{arguments:?}: {output}{said}")))
}

pub(crate) fn order(folder: &Path, port: u16, arguments: &[&str]) -> Value {
    let (is_good, output) = ctl(folder, port, arguments);
    assert!(is_good, "{arguments:?}: {output}");
    output
}

fn wait_until_merged(port: u16) {
    // Before the shards have reported the samples and shipped some, there are neither series nor blocks.
    wait_until("samples are shipped", TIMEOUT, || {
        (data(port, "team", "/api/v1/status/storage")["days"] == 3).then_some(())
    });
    wait_until("all samples are in runs", TIMEOUT, || {
        // Samples move from the shards to blocks, so these are asked in that order.
        let has_no_series = get_json(port, "/api/v1/status/tsdb")?["data"]["headStats"]["numSeries"] == 0;
        let status = get_json(port, "/api/v1/status/cluster")?;
        (has_no_series && is_idle(&status["data"]["compaction"])).then_some(())
    });
}

#[test]
fn a_new_cluster_answers_as_the_old_one_did() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let start_ms = days_ago(4);
    let flags = [&FLAGS[..], &["--web.enable-pushgateway"]].concat();
    // A new cluster takes over the schedules in its bucket. The API would need an Alertmanager.
    let schedule = |name: &str| folder.join(name).join("data/bucket/silence-schedules/team/ff");
    fs::create_dir_all(schedule("old").parent().unwrap()).unwrap();
    fs::write(schedule("old"), "{}").unwrap();
    let (_old, old) = start_single(&folder.join("old"), &flags);
    write(old, "team", three_days(start_ms));
    wait_until_merged(old);
    std::os::unix::fs::symlink("old/data", folder.join("link")).unwrap();
    let [direct, roundabout] = ["old/data/bucket/in", "old/../old/data/bucket/in"]
        .map(|path| format!("file://{}", folder.join(path).display()));
    for inside in [&*direct, &roundabout, "missing/../old/data/bucket", "link/bucket/in", "link/../data/bucket/in"] {
        let (is_good, refused) = ctl(folder, old, &["backup", inside]);
        assert!(!is_good && refused.to_string().contains("in the bucket of the cluster"), "{inside}: {refused}");
    }
    let first = order(folder, old, &["backup", "old/data/bucket/../../../backups"]);

    let deletion = "/api/v1/admin/tsdb/delete_series?match[]=%7Bpod=%227%22%7D";
    assert_eq!(post_with(old, deletion, &[("X-Scope-OrgID", "team")], b"").unwrap().0, 204);
    order(folder, old, &["retention", "add", "--tenant=team", "--yes", "{job=\"dev\"}: 30d"]);
    let link = post_with(old, "/api/v1/links?target=query%3Fg0.expr=up", &[], b"").unwrap().1;
    let link = format!("/{}", serde_json::from_str::<Value>(&link).unwrap()["data"].as_str().unwrap());
    assert_eq!(post_with(old, "/metrics/job/batch", &[], b"pushed 42\n").unwrap().0, 200);
    // No shard has reported this tenant to meta yet.
    let end_ms = stdx::Clock::system().wall_ms() + 1000;
    write(old, "new", vec![floats(&[("__name__", "fresh")], [(start_ms, 1.0), (end_ms - 1000, 2.0)])]);
    let second = order(folder, old, &["backup", "backups", "--keep=1"]);
    assert_eq!(second["pruned"]["backups"], json!([first["id"]]));
    assert!(second["newBytes"].as_u64() < first["newBytes"].as_u64(), "{first} {second}");

    let (_new, new) = start_single(&folder.join("new"), &flags);
    let (is_good, unconfirmed) = ctl(folder, new, &["restore", "backups"]);
    assert!(!is_good && unconfirmed["error"].as_str().unwrap().contains("--yes"), "{unconfirmed}");
    let file = fs::read_dir(folder.join("backups/files/team")).unwrap().next().unwrap().unwrap().path();
    let bytes = fs::read(&file).unwrap();
    fs::write(&file, vec![0; bytes.len()]).unwrap();
    let (is_good, listed) = ctl(folder, new, &["backups", "backups", "--verify"]);
    assert!(!is_good && listed["backups"][0]["state"] == "damaged", "{listed}");
    let (is_good, partly) = ctl(folder, new, &["restore", "backups", "--yes"]);
    assert!(!is_good && partly["faults"][0].as_str().unwrap().contains("its hash is wrong"), "{partly}");
    assert_eq!(partly["plan"]["policies"], json!([{"tenant": "team", "outcome": "set"}]));
    fs::write(&file, bytes).unwrap();
    let rest = order(folder, new, &["restore", "backups", "--yes"]);
    assert_eq!((&rest["plan"]["tenants"][0]["days"], &rest["plan"]["policies"]), (&json!(1), &json!([])));
    assert_eq!(order(folder, new, &["restore", "backups"])["restored"], false);

    for (tenant, count) in [("team", 42), ("new", 1)] {
        let samples = |port| answer(port, tenant, r#"{__name__=~".+"}[5d]"#, end_ms);
        let expected = samples(old);
        assert_eq!(expected.len(), count, "{tenant}");
        // The querier gets the catalog a moment after meta has changed it.
        wait_until(&format!("tenant {tenant} is restored"), TIMEOUT, || (samples(new) == expected).then_some(()));
    }
    let deletions = |port| data(port, "team", "/api/v1/status/deletions").to_string();
    assert!(deletions(new).contains(rest["plan"]["tenants"][0]["deletions"][0].as_str().unwrap()));
    assert_eq!(get(new, &link).unwrap().0, 302);
    wait_until("the schedule is saved", TIMEOUT, || {
        let own = fs::read_dir(folder.join("new/data/bucket/settings")).ok()?.next()?.ok()?.path();
        fs::read(own.join("silence-schedules/team/ff")).ok().filter(|saved| saved == b"{}")
    });
    wait_until("the batch job is known", TIMEOUT, || get(new, "/api/v1/metrics")?.1.contains("pushed").then_some(()));
}

#[test]
fn days_that_have_only_aggregates_are_restored_and_exported() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let start_ms = days_ago(5);
    let (_old, old) = start_single(&folder.join("old"), &FLAGS);
    write(old, "team", three_days(start_ms));
    write(old, "team", vec![floats(&[("__name__", "raw")], [(days_ago(1), 1.0)])]);
    order(folder, old, &["retention", "set", "--tenant=team", "--yes", "raw: 2d", "1h: 1y"]);
    let url = format!("--url=http://127.0.0.1:{old}");
    wait_until("only aggregates are left", TIMEOUT, || {
        let (_, text, said) = run(&binary(), folder, &["tool", "export", "-", "--tenant=team", &url]);
        // Of 288 samples a day, the first and the last one of each hour are left.
        let count = text.lines().filter(|line| line.starts_with(r#"requests_total{job="api",pod="1"}"#)).count();
        (said.contains("only hourly aggregates")
            && text.contains("# TYPE raw unknown\n")
            && (144..=147).contains(&count))
        .then_some(())
    });
    order(folder, old, &["backup", "backups"]);

    let (_new, new) = start_single(&folder.join("new"), &FLAGS);
    for is_restored in [true, false] {
        assert_eq!(order(folder, new, &["restore", "backups", "--yes"])["restored"], is_restored);
    }
    for query in ["max_over_time(requests_total[3d])", "count_over_time(latency[3d])"] {
        let ask = |port| answer(port, "team", query, start_ms + 3 * DAY_MS);
        assert!(!ask(old).is_empty(), "{query}");
        wait_until(&format!("{query} has the same result"), TIMEOUT, || (ask(new) == ask(old)).then_some(()));
    }
}

#[test]
fn a_backup_has_all_samples_while_they_move_and_usage_survives_restarts() {
    let fleet = Fleet::start(8);
    let flags = ["--compaction.wait-for-shards=1s", "--compaction.deletion-delay=5s"].map(str::to_owned).into();
    let options = Options { block_window: "4s", local_retention: "0s", flags, ..Options::default() };
    let mut cluster = Cluster::start(&fleet, options);
    let backups = cluster.path("backups").display().to_string();
    let other = free_ports(1)[0];
    cluster.add("counter", other, vec!["--role=querier".to_owned()]);
    wait_until("blocks are merged", TIMEOUT, || {
        (cluster.sum("ingester", "ringwood_compactor_samples_total") > 0.0).then_some(())
    });
    wait_until("the other querier answers", TIMEOUT, || query(other, "counted").as_object().map(drop));
    cluster.end("counter");
    wait_until("another process knows the query", TIMEOUT, || {
        cluster.ports().find_map(|port| {
            get_json(port, "/api/v1/status/metric_usage").filter(|usage| usage.to_string().contains(r#""counted""#))
        })
    });

    let before = readable(&cluster);
    cluster.order(&["backup", &backups]);
    cluster.kill_all();
    fs::remove_dir_all(cluster.path("bucket")).unwrap();
    cluster.lose_all_ingesters();
    cluster.wait_until_ready("querier");
    cluster.order(&["status", "--wait"]);
    cluster.order(&["restore", &backups, "--yes"]);
    wait_until("the new cluster has all samples", TIMEOUT, || {
        let after = readable(&cluster);
        before.iter().all(|(key, value)| after.get(key) == Some(value)).then_some(())
    });
}

#[test]
fn certificates_allow_backups_to_operators_and_usage_to_queriers() {
    let folder = tempfile::tempdir().unwrap();
    let ports = free_ports(5);
    let _processes = start_cluster(folder.path(), &ports, &[]);
    write(ports[1], "team", three_days(days_ago(4)));
    let with = |role: &str, command: &[&str]| {
        let flags = certificate(folder.path(), &format!("{role}-{}", command[0]), &[role]);
        ctl(
            folder.path(),
            ports[1],
            &command.iter().copied().chain(flags.iter().map(String::as_str)).collect::<Vec<_>>(),
        )
    };
    for command in [&["backup", "backups"][..], &["restore", "backups", "--yes"]] {
        let (is_good, output) = with("operator", command);
        assert!(is_good, "{output}");
    }
    assert_eq!(data(ports[2], "team", "/api/v1/status/metric_usage")["metrics"], json!([]));
    let stored = wait_until("the bucket has samples", TIMEOUT, || {
        Some(data(ports[2], "team", "/api/v1/status/storage?limit=1")).filter(|stored| stored["bytes"] != 0)
    });
    assert!(stored["metrics"].as_array().unwrap().len() == 1 && stored["tenants"].is_null(), "{stored}");
    assert_eq!(get_json(ports[2], "/api/v1/status/storage").unwrap()["data"]["tenants"][0]["name"], "team");
}

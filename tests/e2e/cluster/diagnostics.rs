//! Traces, profiles, the log level and the list of queries, with the tools that read them.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use processes::free_ports;
use serde_json::{Value, json};

use crate::cluster::{Cluster, Options, TIMEOUT, binary, wait_until};
use crate::fleet::Fleet;
use crate::http::{get, get_json, post_with, query, request};
use crate::running::Running;
use crate::store::Store;

#[test]
fn a_query_a_push_and_a_rule_are_each_one_trace() {
    let Some(program) = testkit::tool("trace-receiver") else {
        return testkit::skip("traces", "there is no trace-receiver: `make real-parts` builds it");
    };
    let folder = tempfile::tempdir().unwrap();
    let endpoints: Vec<_> = free_ports(2).iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let _receiver = Running::start(&program, folder.path(), &endpoints);
    let Some(store) = Store::start() else { return };
    let fleet = Fleet::start(2);
    let mut cluster = Cluster::start(
        &fleet,
        Options { block_window: "5s", local_retention: "0s", store: Some(store), ..Options::without_compaction() },
    );
    let rules = json!({"groups": [{"name": "a", "interval": "1s", "rules": [{"record": "all", "expr": "sum(up)"}]}]});
    fs::write(cluster.path("rules.yml"), rules.to_string()).unwrap();
    let config = cluster.path("prometheus.yml");
    let configure = |mut tracing: Value| {
        tracing["insecure"] = true.into();
        fs::write(&config, json!({"rule_files": ["rules.yml"], "tracing": tracing}).to_string()).unwrap();
    };

    // The ingesters begin no trace of their own, and use the other protocol.
    configure(json!({"endpoint": endpoints[1], "client_type": "http"}));
    for name in ["ingester-1", "ingester-2", "ingester-3"] {
        cluster.signal(name, "HUP");
        wait_until("it has reloaded", TIMEOUT, || {
            (cluster.log(name).matches("configuration loaded").count() == 2).then_some(())
        });
    }
    configure(json!({"endpoint": endpoints[0], "compression": "gzip", "sampling_fraction": 1}));
    let port = free_ports(1)[0];
    cluster.add("traced", port, vec!["--role=querier,receiver,ruler".to_owned()]);
    cluster.wait_until_ready("traced");

    let mut count = 0;
    let mut send = |path: &str, body: &str| {
        count += 1;
        let parent = format!("00-{count:032x}-{CLIENT}-01");
        post_with(port, path, &[("traceparent", &parent)], body.as_bytes());
    };
    wait_until("a push is traced", TIMEOUT, || {
        send("/write", "pushed value=1");
        find_trace(folder.path(), CLIENT, &["POST /write", "commit to a shard"])
    });
    wait_until("a query is traced", TIMEOUT, || {
        send("/api/v1/query?query=up[1h]", "");
        find_trace(folder.path(), CLIENT, &["POST /api/v1/query", "evaluate a query", "read shards", "bucket "])
    });
    wait_until("a rule is traced", TIMEOUT, || {
        find_trace(folder.path(), "", &["rule", "read shards", "commit to a shard"])
    });
}

/// The id of the client's span.
const CLIENT: &str = "00f067aa0ba902b7";

/// Looks for a span with this parent, in whose tree spans begin with each of the names.
fn find_trace(folder: &Path, parent: &str, names: &[&str]) -> Option<()> {
    let log = fs::read_to_string(folder.join("log")).unwrap();
    let spans: Vec<Value> = log.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let is_complete = |root| {
        let found = names_below(root, &spans);
        names.iter().all(|name| found.iter().any(|it| it.starts_with(name)))
    };
    spans.iter().rev().filter(|span| span["parent"] == parent).take(30).any(is_complete).then_some(())
}

fn names_below<'a>(root: &'a Value, spans: &'a [Value]) -> BTreeSet<&'a str> {
    let children = spans.iter().filter(|span| span["parent"] == root["id"] && span["trace"] == root["trace"]);
    children.flat_map(|child| names_below(child, spans)).chain(root["name"].as_str()).collect()
}

/// Starts a server whose allocator takes a sample after about this many allocated bytes, and returns its port once it is ready.
fn start_with_heap_samples(folder: &Path, interval_bytes: u32) -> (Running, u16) {
    let port = free_ports(1)[0];
    let words = [
        format!("_RJEM_MALLOC_CONF=lg_prof_sample:{}", interval_bytes.ilog2()),
        binary().display().to_string(),
        format!("--web.listen-address=127.0.0.1:{port}"),
    ];
    let server = Running::start(Path::new("env"), folder, &words);
    wait_until("the process is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    (server, port)
}

#[test]
fn promtool_and_pprof_read_profiles_with_the_names_of_functions() {
    let Some((promtool, pprof)) = testkit::tool("promtool").zip(testkit::tool("pprof")) else {
        return testkit::skip("profiles", "promtool or pprof is missing: `make real-parts` builds them");
    };
    let folder = tempfile::tempdir().unwrap();
    // At the default rate, the heap of an empty server has only a few samples.
    let (_server, port) = start_with_heap_samples(folder.path(), 32 << 10);
    let mut collecting = Command::new(promtool)
        .args(["debug", "all", &format!("http://127.0.0.1:{port}")])
        .current_dir(&folder)
        .spawn()
        .unwrap();
    let status = wait_until("promtool ends", 2 * TIMEOUT, || {
        query(port, "sum_over_time(vector(1)[1d:1s])");
        collecting.try_wait().unwrap()
    });
    assert!(status.success());
    for (file, function) in [("cpu.pb", "engine::"), ("heap.pb", "server::")] {
        let profile = Command::new("tar").args(["-xOf", "debug.tar.gz", file]).current_dir(&folder).output().unwrap();
        assert!(String::from_utf8_lossy(&profile.stdout).contains(function), "{file}");
    }

    for (path, function) in [("profile?seconds=5", "std::"), ("heap", "server::")] {
        let output = folder.path().join("top.txt");
        let mut fetching = Command::new(&pprof)
            .args(["-top", "-output=top.txt", &format!("http://127.0.0.1:{port}/debug/pprof/{path}")])
            .env("PPROF_TMPDIR", folder.path())
            .current_dir(&folder)
            .spawn()
            .unwrap();
        let status = wait_until("pprof ends", TIMEOUT, || {
            query(port, "sum_over_time(vector(1)[1d:1s])");
            fetching.try_wait().unwrap()
        });
        assert!(status.success(), "{path}");
        let top = fs::read_to_string(output).unwrap();
        assert!(top.contains(function), "{top}");
        assert!(path != "heap" || !top.contains("prof_backtrace"), "{top}");
    }
}

/// The allocator takes the lock of the dynamic loader for each sample of the heap, if libgcc was built for a glibc before 2.35.
#[test]
fn a_cpu_profile_does_not_deadlock_with_the_samples_of_the_heap() {
    let folder = tempfile::tempdir().unwrap();
    let (_server, port) = start_with_heap_samples(folder.path(), 256);
    let recording = std::thread::spawn(move || get(port, "/debug/pprof/profile?seconds=10"));
    while !recording.is_finished() {
        // Each step of this query allocates a series.
        let answer = query(port, "count(count_over_time(count_values('second', vector(time()))[10m:1s]))");
        assert_eq!(answer["status"], "success");
    }
    assert_eq!(recording.join().unwrap().map(|(status, _)| status), Some(200));
}

#[test]
fn the_log_level_changes_without_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let config = folder.path().join("prometheus.yml");
    fs::write(&config, "{}").unwrap();
    let (_server, port) = Running::single(folder.path(), &["--config.file=prometheus.yml", "--log.level=WARNING"]);
    let post = |path: &str| post_with(port, path, &[], b"").unwrap().0;
    let logged_reloads = || {
        assert_eq!(post("/-/reload"), 200);
        get(port, "/debug/log").unwrap().1.matches("configuration loaded").count()
    };
    assert_eq!(logged_reloads(), 0);
    assert_eq!([post("/-/log-level?level=loud"), post("/-/log-level?level=info")], [400, 200]);
    assert_eq!(logged_reloads(), 1);
    fs::write(&config, "runtime: {log_level: error}").unwrap();
    assert_eq!(logged_reloads(), 1);
}

#[test]
fn a_querier_lists_the_queries_of_another_for_their_tenant() {
    let fleet = Fleet::start(1);
    let mut cluster = Cluster::start(&fleet, Options::default());
    for (tenant, text) in [("anonymous", "41"), ("other", "42")] {
        let headers = [("X-Scope-OrgID", tenant), ("X-Grafana-User", "ann"), ("X-Dashboard-Uid", "nodes")];
        assert_eq!(
            post_with(cluster.querier_port, &format!("/api/v1/query?query={text}"), &headers, b"").unwrap().0,
            200
        );
    }
    cluster.add_querier("second");
    let listed = wait_until("the other querier has answered", TIMEOUT, || {
        let list = get_json(cluster.querier_port, "/api/v1/status/queries")?;
        let of_ann = list["data"]["slowest"].as_array()?.iter().filter(|query| query["user"] == "ann");
        Some(of_ann.map(|query| json!([query["query"], query["dashboard"]])).collect::<Vec<_>>())
            .filter(|it| !it.is_empty())
    });
    assert_eq!(listed, [json!(["41", "nodes"])]);

    // The other querier accepts the call for a local request. Otherwise the message would name only those that have answered.
    let end = |headers: &[(&str, &str)]| {
        request(cluster.querier_port, "DELETE", "/api/v1/status/queries/0", headers, b"").unwrap()
    };
    let (status, body) = end(&[]);
    assert!(status == 404 && body.contains(r#"query 0 is not running""#), "{status}: {body}");
    let (status, body) = end(&[("X-Forwarded-For", "192.0.2.1")]);
    assert!(status == 403 && body.contains("--web.enable-ending-queries"), "{status}: {body}");
}

//! Deletions, retention policies and downsampling, in a cluster of processes.

use std::fmt::Write;
use std::net::SocketAddr;
use std::os::unix::fs::FileExt;
use std::process::Command;

use serde_json::{Value, json};

use crate::cluster::{Cluster, Options, TIMEOUT, binary, wait_until};
use crate::compaction::files_with;
use crate::export::{FLAGS, data, days_ago, start_single};
use crate::fleet::Fleet;
use crate::http::{get_with, post_with};
use crate::remote_write::write;

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;

/// A cluster in which two tenants have the same four days, which ended two days ago.
struct Past {
    cluster: Cluster,
    start: i64,
}

impl Past {
    fn start(fleet: &Fleet) -> Self {
        let flags = ["--web.enable-admin-api", "--compaction.deletion-delay=2s"].map(str::to_owned).into();
        let cluster = Cluster::start(fleet, Options { flags, ..Options::default() });
        let start = (stdx::Clock::system().wall_ms() / 1000 / DAY - 6) * DAY;
        let mut text = String::new();
        for labels in [r#"ns="prod""#, r#"ns="dev""#, r#"ns="secret",owner="x""#] {
            for time in (start..start + 4 * DAY).step_by(300) {
                writeln!(text, "old_total{{{labels}}} {} {time}", (time - start) % (30 * HOUR)).unwrap();
            }
        }
        std::fs::write(cluster.path("old.om"), text + "# EOF\n").unwrap();
        for tenant in ["a", "b"] {
            let flags = [format!("--tenant={tenant}"), format!("--cluster.peers={}", cluster.peers())];
            let run = Command::new(binary())
                .args(["tool", "import"])
                .arg(cluster.path("old.om"))
                .args(flags)
                .output()
                .unwrap();
            assert!(run.status.success(), "{run:?}");
        }
        let past = Self { cluster, start };
        wait_until("the querier has the imports", TIMEOUT, || {
            (past.namespaces("b") == ["dev", "prod", "secret"]).then_some(())
        });
        past
    }

    fn get(&self, tenant: &str, path: &str) -> Value {
        let address = SocketAddr::from(([127, 0, 0, 1], self.cluster.querier_port));
        // A shard without a leader, or a querier whose catalog is late, says nothing about deletions.
        let (_, body) = wait_until(&format!("{path} is available"), TIMEOUT, || {
            get_with(address, &format!("/api/v1/{}", encoded(path)), &[("X-Scope-OrgID", tenant)])
                .filter(|(status, _)| *status != 503)
        });
        serde_json::from_str(&body).unwrap_or_else(|error| panic!("{path}: {error}: {body}"))
    }

    fn admin(&self, tenant: &str, path: &str) -> u16 {
        let path = format!("/api/v1/admin/tsdb/{}", encoded(path));
        post_with(self.cluster.querier_port, &path, &[("X-Scope-OrgID", tenant)], b"").unwrap().0
    }

    /// A range query over all days.
    fn graph(&self, tenant: &str, query: &str) -> Value {
        self.get(
            tenant,
            &format!("query_range?start={}&end={}&step=2h&query={query}", self.start, self.start + 4 * DAY),
        )
    }

    /// The values of `ns`, in which a graph, the series and the label values agree.
    #[track_caller]
    fn namespaces(&self, tenant: &str) -> Vec<String> {
        let values = |list: &Value, pointer| -> Vec<String> {
            list.as_array()
                .unwrap()
                .iter()
                .map(|it| it.pointer(pointer).unwrap().as_str().unwrap().to_owned())
                .collect()
        };
        let graph = values(&self.graph(tenant, "old_total")["data"]["result"], "/metric/ns");
        if !graph.is_empty() {
            assert_eq!(values(&self.get(tenant, "series?match[]=old_total")["data"], "/ns"), graph);
            assert_eq!(values(&self.get(tenant, "label/ns/values")["data"], ""), graph);
            let has_owner = values(&self.get(tenant, "labels")["data"], "").contains(&"owner".to_owned());
            assert_eq!(has_owner, graph.contains(&"secret".to_owned()));
        }
        graph
    }

    fn wait_for_deletions(&self) {
        let is_empty = || self.cluster.order(&["deletions", "list"])["deletions"] == json!([]);
        wait_until("the deletions are completed", TIMEOUT, || is_empty().then_some(()));
    }
}

fn encoded(path: &str) -> String {
    path.replace('"', "%22").replace('{', "%7B").replace('}', "%7D")
}

#[test]
fn series_are_deleted_and_expire_while_aggregates_stay() {
    let fleet = Fleet::start(2);
    let past = Past::start(&fleet);
    let cluster = &past.cluster;

    // A deletion hides samples at once, also from cached slices and from the shards, and can be taken back.
    cluster.wait_for_scrapes(4);
    assert_eq!(past.admin("anonymous", "delete_series?match[]=up"), 204);
    let deletion = wait_until("the deletion is listed", TIMEOUT, || {
        past.get("anonymous", "status/deletions")["data"].get(0).cloned()
    });
    let at_its_end = format!("query?query=count(up)&time={}", deletion["endMs"].as_f64().unwrap() / 1000.0);
    assert_eq!(past.get("anonymous", &at_its_end)["data"]["result"], json!([]));
    cluster.order(&["deletions", "cancel", deletion["id"].as_str().unwrap()]);
    assert_ne!(past.get("anonymous", &at_its_end)["data"]["result"], json!([]));

    let secret = ["delete-series", "--tenant=a", r#"{ns="secret"}"#];
    assert_eq!(cluster.order(&[&secret[..], &["--dry-run"]].concat()), json!({"series": 1}));
    assert_eq!(cluster.ctl(&secret).0, 1, "there is no terminal to confirm it");
    assert_eq!(past.namespaces("a"), ["dev", "prod", "secret"]);
    cluster.order(&[&secret[..], &["--yes"]].concat());
    assert_eq!(past.namespaces("a"), ["dev", "prod"]);
    assert_eq!(past.get("a", "status/deletions")["data"][0]["state"], "pending");
    assert_eq!(past.get("b", "status/deletions")["data"], json!([]));
    let one_hour = format!(r#"delete_series?match[]={{ns="dev"}}&start={}&end={}"#, past.start + 1, past.start + HOUR);
    assert_eq!(past.admin("a", &one_hour), 204);
    let count = format!(r#"query?query=count_over_time(old_total{{ns="dev"}}[2h])&time={}"#, past.start + 2 * HOUR);
    assert_eq!(past.get("a", &count)["data"]["result"][0]["value"][1], "12");

    assert_eq!(past.admin("a", "clean_tombstones"), 204);
    past.wait_for_deletions();
    assert_eq!(past.namespaces("a"), ["dev", "prod"]);
    assert_eq!(past.get("a", &count)["data"]["result"][0]["value"][1], "12");
    assert_eq!(past.namespaces("b"), ["dev", "prod", "secret"]);

    // A policy needs a confirmation. Its aggregates give the answers of the raw samples.
    let queries = [r#"increase(old_total{ns="prod"}[3h])"#, r#"max_over_time(old_total{ns="prod"}[1d])"#];
    let raw = queries.map(|query| past.graph("b", query));
    let policy = ["retention", "set", "--tenant=b", "raw: 1d", "1h: 1y", r#"{ns="dev"}: 1d"#];
    assert_eq!(cluster.order(&[&policy[..], &["--dry-run"]].concat())["deletes"].as_array().unwrap().len(), 2);
    assert_eq!(cluster.ctl(&policy).0, 1);
    cluster.order(&[&policy[..], &["--yes"]].concat());
    for day in 0..4 {
        let median =
            format!("query?query=quantile_over_time(0.5,old_total[1h])&time={}", past.start + day * DAY + 2 * HOUR);
        let refused =
            wait_until("raw samples are gone", TIMEOUT, || past.get("b", &median)["error"].as_str().map(str::to_owned));
        assert!(refused.contains("only hourly aggregates"), "{refused}");
    }
    assert_eq!(queries.map(|query| past.graph("b", query)), raw);
    assert_eq!(past.namespaces("b"), ["prod", "secret"]);
    wait_until("days of aggregates are counted", TIMEOUT, || {
        let stored = past.get("b", "status/storage")["data"].take();
        // Only days with runs are sampled.
        (stored["sampledDays"] == 0 && stored["days"] == 4).then_some(())
    });
    let rounded = past.graph("b", "rate(old_total[2h15s])");
    assert!(rounded["infos"][0].as_str().unwrap().starts_with("approximate"), "{rounded}");

    // A deletion also reaches days that have only aggregates.
    assert_eq!(past.admin("b", r#"delete_series?match[]={owner="x"}"#), 204);
    assert_eq!(past.namespaces("b"), ["prod"]);
    cluster.order(&["deletions", "clean", "--tenant=b", "--yes"]);
    past.wait_for_deletions();
    assert_eq!(past.namespaces("b"), ["prod"]);
    assert_eq!(queries.map(|query| past.graph("b", query)), raw);
    cluster.order(&["verify", &cluster.bucket_url()]);
    let failed_jobs = || cluster.status()["data"]["compaction"]["failedJobs"].as_u64();
    assert_eq!(wait_until("meta reports the compaction", TIMEOUT, failed_jobs), 0);

    // A job may still replace a damaged file by one that it has written meanwhile.
    wait_until("damaged aggregates are found", TIMEOUT, || {
        let paths = files_with("rwa", &cluster.path("bucket/runs"));
        for file in paths.iter().filter_map(|path| std::fs::File::options().write(true).open(path).ok()) {
            file.write_all_at(b"damaged", file.metadata().unwrap().len() / 2).unwrap();
        }
        let (code, found) = cluster.ctl(&["verify", &cluster.bucket_url()]);
        let key = found["faults"][0]["file"].as_str()?;
        (code == 1 && paths.iter().any(|path| path.ends_with(key))).then_some(())
    });
}

#[test]
fn exemplars_stay_hidden_when_their_deletion_is_completed() {
    let folder = tempfile::tempdir().unwrap();
    let more = ["--enable-feature=exemplar-storage", "--compaction.deletion-delay=2s"];
    let (_server, port) = start_single(folder.path(), &[&FLAGS[..], &more].concat());
    // The shard ships and drops a sample of this age at once.
    let point = [(1.0, days_ago(1))];
    assert_eq!(write(port, &[("__name__", "secret")], &point, &point).0, 204);
    let exemplars = || data(port, "anonymous", "/api/v1/query_exemplars?query=secret");
    assert_eq!(exemplars()[0]["exemplars"][0]["labels"]["trace_id"], "t");

    let admin = |path: &str| post_with(port, &format!("/api/v1/admin/tsdb/{path}"), &[], b"").unwrap().0;
    assert_eq!(admin(&format!("delete_series?match[]=secret&end={}", point[0].1 / 1000 + 1)), 204);
    assert_eq!(exemplars(), json!([]));
    assert_eq!(admin("clean_tombstones"), 204);
    wait_until("the deletion is completed", TIMEOUT, || {
        (data(port, "anonymous", "/api/v1/status/deletions") == json!([])).then_some(())
    });
    assert_eq!(exemplars(), json!([]));
}

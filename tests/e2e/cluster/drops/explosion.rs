//! What the routes behind the pages *Cardinality* and *Sites* say while an entry stops a label explosion.

use std::fs;

use serde_json::{Value, json};

use crate::backup::order;
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get_json, query, request};
use crate::pages::Pages;
use crate::running::Running;

/// The heads have room for about 10,000 series.
const FLAGS: [&str; 4] =
    ["--config.file=prometheus.yml", "--shards=1", "--scrape.ring=eu", "--storage.memory-limit=6MiB"];
const EXPLODED_SERIES: usize = 15_000;
const HEALTHY_SERIES: usize = 10;

/// The data of a route below `/api/v1/status`, with or without the header of a tenant.
fn status(port: u16, tenant: Option<&str>, route: &str) -> Option<Value> {
    let header = tenant.map(|tenant| ("X-Scope-OrgID", tenant));
    let (code, body) = request(port, "GET", &format!("/api/v1/status/{route}"), header.as_slice(), b"")?;
    (code == 200).then(|| serde_json::from_str::<Value>(&body).unwrap()["data"].take())
}

#[test]
fn an_entry_takes_the_place_of_the_command_and_the_counts_stay_true() {
    let (folder, pages) = (tempfile::tempdir().unwrap(), Pages::start(2, HEALTHY_SERIES));
    let job = |name: &str, path: &str| {
        let targets = json!([{"targets": [format!("127.0.0.1:{}", pages.port)]}]);
        json!({"job_name": name, "metrics_path": path, "scrape_interval": "2s", "static_configs": targets})
    };
    let config = json!({"scrape_configs": [job("shop", "/0"), job("healthy", "/1")]});
    fs::write(folder.path().join("prometheus.yml"), config.to_string()).unwrap();
    let (_process, port) = Running::single(folder.path(), &FLAGS);
    wait_until("both jobs are scraped", TIMEOUT, || query(port, "count(up) == 2")["data"]["result"].get(0).cloned());

    pages.set(0, EXPLODED_SERIES);
    let explosion = wait_until("the default tenant sees the explosion at its site", TIMEOUT, || {
        status(port, Some("anonymous"), "drops?site=eu")?["explosions"].get(0).cloned()
    });
    for (tenant, route) in [(None, "drops?site=us"), (Some("team"), "drops")] {
        assert_eq!(status(port, tenant, route).unwrap()["explosions"], json!([]), "{tenant:?} {route}");
    }

    let selector = explosion["command"].as_str().unwrap().split('\'').nth(1).unwrap();
    let id = order(folder.path(), port, &["drop", "add", selector, "--yes"])["id"].take();
    let drops = wait_until("the entry drops all series of the job", TIMEOUT, || {
        status(port, None, "drops").filter(|drops| drops["entries"][0]["series"] == EXPLODED_SERIES)
    });
    assert_eq!(drops["entries"][0]["id"], id);
    // Ingesters report the explosion for a minute after its last refusal.
    assert_eq!([&drops["explosions"][0]["entry"], &drops["explosions"][0]["command"]], [&id, &Value::Null]);
    for (tenant, route) in [(None, "drops?site=us"), (Some("team"), "drops")] {
        assert_eq!(status(port, tenant, route).unwrap()["entries"], json!([]), "{tenant:?} {route}");
    }
    wait_until("the site has only the series that are kept", TIMEOUT, || {
        (status(port, None, "sites")?["senders"][0]["ring"]["series"] == HEALTHY_SERIES).then_some(())
    });

    wait_until("an early drop has removed the ended series from the heads", TIMEOUT, || {
        let cluster = get_json(port, "/api/v1/status/cluster")?;
        (cluster["data"]["nodes"][0]["replicas"][0]["series"].as_u64()? < 100).then_some(())
    });
    let [of_operator, of_tenant] = [None, Some("anonymous")].map(|tenant| status(port, tenant, "tsdb").unwrap());
    let of_metric = of_tenant["seriesCountByMetricName"][0]["value"].as_u64().unwrap();
    let total = of_tenant["headStats"]["numSeries"].as_u64().unwrap();
    assert!((1000..total).contains(&of_metric), "{of_tenant}");
    assert_eq!(of_operator["headStats"]["numSeries"], total);
}

//! `remote_write` to a real Prometheus, and `remote_read` from it.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use processes::free_ports;
use serde_json::Value;

use crate::alerts::Monitor;
use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::{get, get_json, post_with, query};
use crate::running::Running;

fn prometheus() -> Option<PathBuf> {
    let program = testkit::tool("prometheus");
    if program.is_none() {
        testkit::skip("remote storage in a real Prometheus", "there is no prometheus: `make tools` builds it");
    }
    program
}

/// Starts Prometheus or Ringwood.
fn start(program: &Path, folder: &Path, port: u16, config: &str) -> Running {
    fs::write(folder.join("prometheus.yml"), config).unwrap();
    let listening = format!("--web.listen-address=127.0.0.1:{port}");
    let flags = ["--config.file=prometheus.yml", "--web.enable-remote-write-receiver", &listening];
    Running::start(program, folder, &flags.map(str::to_owned))
}

/// Endpoints for both protocols, which mark their series with the label `protocol`.
fn endpoints(port: u16) -> String {
    let endpoint = |(name, message)| {
        format!(
            "- {{name: {name}, url: 'http://127.0.0.1:{port}/api/v1/write', protobuf_message: {message}, \
             send_native_histograms: true, queue_config: {{batch_send_deadline: 1s, max_backoff: 500ms}}, \
             write_relabel_configs: [{{target_label: protocol, replacement: {name}}}]}}\n"
        )
    };
    [("v1", "prometheus.WriteRequest"), ("v2", "io.prometheus.write.v2.Request")].map(endpoint).concat()
}

/// The floats and histograms of a range selector's series.
fn samples(port: u16, selector: &str) -> Vec<[Value; 2]> {
    let series = query(port, selector)["data"]["result"].as_array().cloned().unwrap_or_default();
    series.iter().map(|series| ["values", "histograms"].map(|kind| series[kind].clone())).collect()
}

fn now(port: u16) -> i64 {
    wait_until("the server answers", TIMEOUT, || query(port, "time()")["data"]["result"][0].as_f64()) as i64
}

/// Waits until both protocols have delivered the same samples as the sender has, from `start` until now.
fn wait_for_delivery(sender: u16, receiver: u16, matchers: &str, start: i64) {
    let end = now(sender).max(start + 1) + 1;
    let selector = |protocol: &str| format!("{{{matchers},protocol='{protocol}'}}[{}s] @ {end}", end - start);
    for protocol in ["v1", "v2"] {
        wait_until(&format!("all samples have arrived by {protocol}"), TIMEOUT, || {
            let expected = (now(sender) > end).then(|| samples(sender, &selector("")))?;
            (!expected.is_empty() && samples(receiver, &selector(protocol)) == expected).then_some(())
        });
    }
}

#[test]
fn queriers_share_the_sending_and_outages_lose_nothing() {
    let Some(program) = prometheus() else { return };
    let fleet = Fleet::start(1);
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(&fleet, Options::default());
    let [receiver, first, second] = free_ports(3)[..] else { unreachable!("three ports were requested") };
    // Prometheus then accepts repeated samples. The unit tests of the sender have a receiver that rejects them.
    let settings = "storage: {tsdb: {out_of_order_time_window: 1h}}";
    let running = start(&program, folder.path(), receiver, settings);
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    // The processes that run already do not read it again.
    let config = cluster.path("prometheus.yml");
    fs::write(
        &config,
        format!("remote_write:\n{}- url: http://{}\n", endpoints(receiver), silent.local_addr().unwrap()),
    )
    .unwrap();
    for (name, port) in [("sender-1", first), ("sender-2", second)] {
        let flags = vec!["--role=querier".into(), format!("--scrape.name={name}")];
        cluster.add(name, port, flags);
    }
    let partitions = |port| {
        Some(get(port, "/metrics")?.1.matches("ringwood_remote_storage_queue_highest_sent_timestamp_seconds{").count())
    };
    wait_until("each partition has one owner", TIMEOUT, || {
        let first = partitions(first)?;
        let second = partitions(second)?;
        (first > 0 && second > 0 && first + second == 24).then_some(())
    });
    let monitor = Monitor::of_ports(&[first, second]);
    let querier = cluster.querier_port;
    let start_time = now(cluster.querier_port) + 1;
    let delivered = || wait_for_delivery(querier, receiver, "__name__=~'fleet_.*|up|scrape_.*'", start_time);
    cluster.wait_for_scrapes(1);
    cluster.wait_for_scraping(3);
    delivered();

    drop(running);
    cluster.wait_for_scraping(2);
    monitor.wait_for_alerts(&["RingwoodRemoteWriteFailing"]);
    cluster.kill("sender-1");
    cluster.kill("sender-2");
    cluster.restart("sender-2");
    let _running = start(&program, folder.path(), receiver, settings);
    delivered();
    assert!(!cluster.status().to_string().contains("sender"), "senders are no scrapers");
}

#[test]
fn histograms_are_written_and_read_and_a_loop_is_refused() {
    let Some(program) = prometheus() else { return };
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [remote, own] = free_ports(2)[..] else { unreachable!("two ports were requested") };
    let metric = "prometheus_http_request_duration_seconds";
    let scraping = |job: &str| {
        format!(
            "scrape_configs: [{{job_name: {job}, scrape_interval: 1s, scrape_native_histograms: true, static_configs: [{{targets: \
             ['127.0.0.1:{remote}']}}], metric_relabel_configs: [{{source_labels: [__name__], regex: {metric}, action: keep}}]}}]\n"
        )
    };
    let running = start(&program, folders[0].path(), remote, &scraping("remote"));
    let reading = format!(
        "{}remote_read: [{{url: 'http://127.0.0.1:{remote}/api/v1/read', required_matchers: {{job: remote}}}}]\n",
        scraping("own")
    );
    let config = format!("{reading}remote_write:\n{}{}", endpoints(remote), endpoints(own).replace(": v", ": loop"));
    let _ringwood = start(&crate::cluster::binary(), folders[1].path(), own, &config);
    let start_time = now(own) - 600;
    wait_until("both have histograms", TIMEOUT, || {
        let has = |port, job: &str| !samples(port, &format!("{metric}{{job='{job}'}}[1m]")).is_empty();
        (has(own, "own") && has(remote, "remote")).then_some(())
    });
    wait_for_delivery(own, remote, "job='own'", start_time);
    wait_until("the loop is reported", TIMEOUT, || {
        get(own, "/api/v1/notifications")?.1.contains("leads back into the cluster").then_some(())
    });
    assert!(samples(own, "{protocol!=''}[1h]").is_empty());

    let selector = format!("{{job='remote'}}[1h] @ {}", now(own));
    wait_until("remote series are read", TIMEOUT, || {
        (samples(own, &selector) == samples(remote, &selector)).then_some(())
    });
    assert_eq!(query(own, "count(up{job='remote'})")["data"]["result"][0]["value"][1], "1");
    assert_eq!(get_json(own, "/api/v1/series?match[]=up{job='remote'}").unwrap()["data"][0]["job"], "remote");
    drop(running);
    let answer = query(own, "up{job='remote'} or up");
    assert_eq!(answer["data"]["result"][0]["metric"]["job"], "own");
    assert!(answer["warnings"][0].as_str().unwrap().starts_with("remote_read: http://127.0.0.1:"), "{answer}");

    let reload = |config: &str| {
        fs::write(folders[1].path().join("prometheus.yml"), config).unwrap();
        post_with(own, "/-/reload", &[], &[]).unwrap()
    };
    let (_, error) = reload(&config.replace("{name: v2,", "{headers: {'a b': c},"));
    assert!(error.contains("remote_write[1]: invalid value for header a b"), "{error}");
    let has_progress = || {
        let (_, page) = get(own, "/metrics")?;
        let usage = page
            .lines()
            .find_map(|line| line.strip_prefix(r#"ringwood_shared_state_usage_ratio{space="remote_write"} "#));
        Some(usage?.parse::<f64>().unwrap() > 0.0)
    };
    wait_until("the progress is saved", TIMEOUT, || has_progress()?.then_some(()));
    assert_eq!(reload(&reading).0, 200);
    wait_until("the progress is deleted", TIMEOUT, || (!has_progress()?).then_some(()));
    assert!(!folders[1].path().join("data/bucket/remote-write").try_exists().unwrap());
}

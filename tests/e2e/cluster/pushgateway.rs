//! Metrics of batch jobs: a push that was answered survives its receiver, and ends when it is deleted.

use std::time::Duration;

use processes::free_ports;

use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::{delete, get_json, request};

const GROUP: &str = "/metrics/job/backup/instance@base64/L3Zhci9saWI";

/// The value of an instant query; `None` without a result.
fn value(cluster: &Cluster, query: &str) -> Option<f64> {
    let answer = get_json(cluster.querier_port, &format!("/api/v1/query?query={query}"))?;
    answer["data"]["result"][0]["value"][1].as_str()?.parse().ok()
}

#[test]
fn a_push_survives_its_receiver_until_it_is_deleted() {
    let fleet = Fleet::start(1);
    let mut cluster = Cluster::start(&fleet, Options::default());
    let ports = free_ports(2);
    for (name, port) in ["receiver-1", "receiver-2"].into_iter().zip(&ports) {
        let flags = ["--role=querier", "--web.enable-pushgateway"];
        cluster.add(name, *port, flags.map(str::to_owned).to_vec());
        cluster.wait_until_ready(name);
    }
    let push = |port: u16, method: &str, metrics: &str| request(port, (method, GROUP), &[], metrics.as_bytes());
    let stored = Some((200, String::new()));
    assert_eq!(push(ports[0], "PUT", "# TYPE done counter\ndone 1\nsize{part=\"a\"} 5\n"), stored);
    cluster.kill("receiver-1");
    let wait = |cluster: &Cluster, query: &str, expected: Option<f64>| {
        wait_until(&format!("{query} is {expected:?}"), TIMEOUT, || (value(cluster, query) == expected).then_some(()));
    };
    wait(&cluster, "done%7Bjob=%22backup%22,instance=%22/var/lib%22%7D", Some(1.0));
    wait(&cluster, "size", Some(5.0));

    // `POST` replaces metrics with the same name, `PUT` all.
    cluster.restart("receiver-1");
    cluster.wait_until_ready("receiver-1");
    assert_eq!(push(ports[1], "POST", "size 7\n"), stored);
    wait(&cluster, "size", Some(7.0));
    wait(&cluster, "done", Some(1.0));
    let failed = push(ports[0], "POST", "size 7 1000\n").unwrap();
    assert_eq!(failed, (400, "pushed metrics must not have timestamps: size\n".to_owned()));
    wait(&cluster, "push_failure_time_seconds%3Ebool+push_time_seconds", Some(1.0));
    assert_eq!(push(ports[0], "PUT", "size 8\n"), stored);
    wait(&cluster, "size", Some(8.0));
    wait(&cluster, "done", None);
    let groups = get_json(ports[0], "/api/v1/metrics").unwrap();
    assert_eq!(groups["data"][0]["labels"]["job"], "backup");
    assert_eq!(groups["data"][0]["size"]["metrics"][0]["value"], "8");

    // Exactly one receiver stores the values of each second.
    cluster.wait_for_scraping(10);
    let count = value(&cluster, "count_over_time(size%5B10s%5D)").unwrap();
    assert!((8.0..=10.0).contains(&count), "{count} samples in ten seconds");

    assert_eq!(delete(ports[1], GROUP), Some((202, String::new())));
    let soon = Duration::from_secs(60);
    wait_until("the series end", soon, || value(&cluster, "size").is_none().then_some(()));
    assert_eq!(value(&cluster, "push_time_seconds"), None);
}

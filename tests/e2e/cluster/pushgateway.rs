//! Metrics of batch jobs: a push that was answered survives its receiver, and ends when it is deleted.

use processes::free_ports;

use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::{get_json, request};

const GROUP: &str = "/metrics/job/backup/instance@base64/L3Zhci9saWI";

/// The values of an instant query; `None` if it fails.
fn values(cluster: &Cluster, query: &str) -> Option<Vec<f64>> {
    let answer = get_json(cluster.querier_port, &format!("/api/v1/query?query={query}"))?;
    answer["data"]["result"].as_array()?.iter().map(|series| series["value"][1].as_str()?.parse::<f64>().ok()).collect()
}

/// Sends a request for the group. It is repeated on a 503, which a receiver returns while meta is slow or has no leader.
fn push(port: u16, method: &str, metrics: &str) -> (u16, String) {
    wait_until("meta is available", TIMEOUT, || {
        request(port, method, GROUP, &[], metrics.as_bytes()).filter(|(status, _)| *status != 503)
    })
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
    let stored = (200, String::new());
    assert_eq!(push(ports[0], "PUT", "# TYPE done counter\ndone 1\nsize{part=\"a\"} 5\n"), stored);
    cluster.kill("receiver-1");
    let wait = |cluster: &Cluster, query: &str, expected: Option<f64>| {
        wait_until(&format!("{query} is {expected:?}"), TIMEOUT, || {
            (values(cluster, query)?.first().copied() == expected).then_some(())
        });
    };
    wait(&cluster, "done%7Bjob=%22backup%22,instance=%22/var/lib%22%7D", Some(1.0));
    wait(&cluster, "size", Some(5.0));

    // `POST` replaces metrics with the same name, `PUT` all.
    cluster.restart("receiver-1");
    cluster.wait_until_ready("receiver-1");
    assert_eq!(push(ports[1], "POST", "size 7\n"), stored);
    wait(&cluster, "size", Some(7.0));
    wait(&cluster, "done", Some(1.0));
    let failed = push(ports[0], "POST", "size 7 1000\n");
    assert_eq!(failed, (400, "pushed metrics must not have timestamps: size\n".to_owned()));
    wait(&cluster, "push_failure_time_seconds%3Ebool+push_time_seconds", Some(1.0));
    assert_eq!(push(ports[0], "PUT", "size 8\n"), stored);
    wait(&cluster, "size", Some(8.0));
    wait(&cluster, "done", None);
    let groups = get_json(ports[0], "/api/v1/metrics").unwrap();
    assert_eq!(groups["data"][0]["labels"]["job"], "backup");
    assert_eq!(groups["data"][0]["size"]["metrics"][0]["value"], "8");

    // Exactly one receiver stores the values of each second.
    cluster.wait_for_scrapes(1);
    cluster.wait_for_scraping(10);
    // A receiver that stalls leaves intervals out, and the newest samples may be on their way.
    wait_until("ten seconds have at least eight samples", TIMEOUT, || {
        let count = *values(&cluster, "count_over_time(size%5B10s%5D)")?.first()?;
        assert!(count <= 10.0, "{count} samples in ten seconds");
        (count >= 8.0).then_some(())
    });

    assert_eq!(push(ports[1], "DELETE", ""), (202, String::new()));
    wait(&cluster, "size", None);
    wait(&cluster, "push_time_seconds", None);
}

//! The readiness of processes that reach no ingester.

use std::fs;
use std::path::Path;

use processes::free_ports;

use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::get;

const INGESTERS: [&str; 3] = ["ingester-1", "ingester-2", "ingester-3"];

/// Overwrites the heartbeats in a bucket, as a cluster that runs does. Returns how many there are.
fn beat(bucket: &Path, number: u64) -> usize {
    let clusters = fs::read_dir(bucket.join("owners")).into_iter().flatten();
    let records = clusters.flat_map(|cluster| fs::read_dir(cluster.unwrap().path()).unwrap()).map(Result::unwrap);
    let heartbeats: Vec<_> = records.filter(|it| it.file_name().to_string_lossy().starts_with("heartbeat-")).collect();
    heartbeats.iter().for_each(|it| fs::write(it.path(), format!("{number:016x}\n")).unwrap());
    heartbeats.len()
}

#[test]
fn a_receiver_is_not_ready_without_ingesters_and_a_querier_only_if_they_have_stopped() {
    let fleet = Fleet::start(1);
    let mut cluster = Cluster::start(&fleet, Options::default());
    let receiver = free_ports(1)[0];
    cluster.add("receiver", receiver, vec!["--role=receiver".to_owned()]);
    cluster.wait_until_ready("receiver");
    let bucket = cluster.path("bucket");
    wait_until("the bucket has a heartbeat", TIMEOUT, || (beat(&bucket, 0) > 0).then_some(()));
    let refusal = |port| get(port, "/-/ready").filter(|(status, _)| *status == 503);

    INGESTERS.iter().for_each(|name| cluster.kill(name));
    let (_, why) = wait_until("the receiver is not ready", TIMEOUT, || refusal(receiver));
    assert!(why.contains("reaches no ingester"), "{why}");
    assert_eq!(refusal(cluster.querier_port), None);
    let mut numbers = 1..;
    wait_until("the querier is not ready", TIMEOUT, || {
        beat(&bucket, numbers.next()?);
        refusal(cluster.querier_port)
    });

    INGESTERS.iter().for_each(|name| cluster.restart(name));
    cluster.wait_until_ready("receiver");
    cluster.wait_until_ready("querier");
}

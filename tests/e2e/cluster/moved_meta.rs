//! The replicas of meta leave the ingesters that `--cluster.peers` names, or their addresses.

use std::fs;
use std::process::Command;

use crate::cluster::{Cluster, Options, TIMEOUT, binary, wait_until};
use crate::fleet::Fleet;
use crate::http::request;
use crate::journal::check;

const TARGETS: usize = 4;
/// A peer, its zone, and the ingester that takes its replica of meta.
const MOVES: [(&str, &str, &str); 3] =
    [("ingester-1", "a", "ingester-4"), ("ingester-2", "b", "ingester-5"), ("ingester-3", "c", "ingester-6")];

fn cluster_with_moved_meta(fleet: &Fleet) -> Cluster {
    let mut cluster = Cluster::start(fleet, Options::default());
    for (peer, zone, other) in MOVES {
        cluster.add_ingester(other, zone);
        let [from, to] = [peer, other].map(|name| cluster.node_of(name).to_string());
        cluster.wait_until_settled();
        cluster.order(&["move", "0", "--from", &from, "--to", &to]);
    }
    assert_eq!(cluster.holders(0), MOVES.map(|(_, _, other)| cluster.node_of(other)));
    cluster
}

#[test]
fn ingesters_that_all_have_new_addresses_find_each_other() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = Cluster::start(&fleet, Options::default());
    cluster.wait_for_scrapes(TARGETS);
    cluster.change_addresses();
    cluster.wait_until_settled();
    cluster.wait_for_more_scrapes(TARGETS);
    check(&cluster, &fleet);
}

#[test]
fn processes_find_the_cluster_when_no_peer_has_a_replica_of_meta() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = cluster_with_moved_meta(&fleet);
    cluster.kill("ingester-1");
    cluster.wipe("ingester-1");
    cluster.restart("ingester-1");
    cluster.wait_until_settled();

    cluster.kill_all();
    let ingesters = MOVES.into_iter().flat_map(|(peer, _, other)| [peer, other]);
    ingesters.chain(["scraper-1", "scraper-2", "querier"]).for_each(|name| cluster.restart(name));
    cluster.wait_until_settled();
    cluster.wait_for_more_scrapes(2 * TARGETS);
    check(&cluster, &fleet);
}

#[test]
fn a_new_querier_takes_the_newest_catalog_while_meta_has_no_majority() {
    let fleet = Fleet::start(1);
    let mut cluster = cluster_with_moved_meta(&fleet);
    let time_s = stdx::Clock::system().wall_ms() / 1000 - 3 * 86_400;
    fs::write(cluster.path("old.om"), format!("temperature 21 {time_s}\n# EOF\n")).unwrap();
    let mut import = Command::new(binary());
    import.args(["tool", "import"]).arg(cluster.path("old.om")).arg(format!("--cluster.peers={}", cluster.peers()));
    let output = import.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let port = cluster.querier_port;
    let path = format!("/api/v1/query?query=temperature&time={time_s}");
    let history = || request(port, "GET", &path, &[], b"").filter(|(_, body)| body.contains(r#""21""#));
    wait_until("the querier has the history", TIMEOUT, history);
    cluster.wait_until_settled();

    // The former replicas on the disks of the peers lack the import. At first, only the peers answer.
    for name in ["querier", "ingester-5", "ingester-6", "ingester-1", "ingester-2", "ingester-3"] {
        cluster.kill(name);
    }
    cluster.signal("ingester-4", "STOP");
    cluster.restart("querier");
    MOVES.into_iter().for_each(|(peer, _, _)| cluster.restart(peer));
    cluster.wait_until_ready("querier");
    cluster.signal("ingester-4", "CONT");
    wait_until("the new querier has the history", TIMEOUT, history);
}

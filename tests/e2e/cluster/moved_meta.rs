//! The replicas of meta leave the ingesters that `--cluster.peers` names.

use crate::cluster::{Cluster, Options};
use crate::fleet::Fleet;
use crate::journal::check;

const TARGETS: usize = 4;
/// A peer, its zone, and the ingester that takes its replica of meta.
const MOVES: [(&str, &str, &str); 3] =
    [("ingester-1", "a", "ingester-4"), ("ingester-2", "b", "ingester-5"), ("ingester-3", "c", "ingester-6")];

#[test]
fn processes_find_the_cluster_when_no_peer_has_a_replica_of_meta() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = Cluster::start(&fleet, Options::default());
    for (peer, zone, other) in MOVES {
        cluster.add_ingester(other, zone);
        let [from, to] = [peer, other].map(|name| cluster.node_of(name).to_string());
        cluster.wait_until_settled();
        cluster.order(&["move", "0", "--from", &from, "--to", &to]);
    }
    assert_eq!(cluster.holders(0), MOVES.map(|(_, _, other)| cluster.node_of(other)));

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

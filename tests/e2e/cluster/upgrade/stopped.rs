//! Upgrades from a release that is older than the previous one, whose processes can't run beside the current binary.
//!
//! `tests/e2e/upgrade/OLDER` names the commit of that release, and the variable `UPGRADE_FROM_OLDER` has the path of its binary.

use std::path::PathBuf;

use super::{PREVIOUS, TARGETS};
use crate::cluster::{Cluster, Options, binary};
use crate::fleet::Fleet;
use crate::journal::check;

const INGESTERS: [&str; 3] = ["ingester-1", "ingester-2", "ingester-3"];
const OTHERS: [&str; 3] = ["scraper-1", "scraper-2", "querier"];
/// A part of the reason for which a process of the current binary is not ready.
const ADVICE: &str = "Stop all processes, and start them with this binary";

fn older_binary() -> PathBuf {
    std::env::var_os("UPGRADE_FROM_OLDER").expect("UPGRADE_FROM_OLDER has the path of the older binary").into()
}

fn start_older_version(fleet: &Fleet) -> Cluster {
    let options = Options { binary: older_binary(), block_window: "10s", local_retention: "20s", ..Options::default() };
    let cluster = Cluster::start(fleet, options);
    cluster.wait_for_scrapes(30 * TARGETS);
    assert!(cluster.feature_level() < PREVIOUS);
    cluster
}

/// Checks that the cluster has all acknowledged samples, and takes new ones.
fn check_upgraded(cluster: &Cluster, fleet: &Fleet) {
    cluster.wait_until_settled();
    assert_eq!(cluster.feature_level(), PREVIOUS);
    cluster.wait_for_more_scrapes(30 * TARGETS);
    check(cluster, fleet);
}

#[test]
#[ignore = "needs an older binary: make upgrade"]
fn a_stopped_upgrade_waits_for_the_last_ingester() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = start_older_version(&fleet);
    cluster.kill_all();
    for name in INGESTERS[..2].iter().chain(&OTHERS) {
        cluster.restart_from(name, binary());
    }
    for name in INGESTERS[..2].iter().chain(&OTHERS) {
        cluster.wait_until_not_ready(name, ADVICE);
    }
    cluster.restart_from(INGESTERS[2], binary());
    check_upgraded(&cluster, &fleet);
}

#[test]
#[ignore = "needs an older binary: make upgrade"]
fn a_lost_ingester_can_be_removed_during_a_stopped_upgrade() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = start_older_version(&fleet);
    let lost = cluster.node_of(INGESTERS[2]).to_string();
    cluster.kill_all();
    cluster.wipe(INGESTERS[2]);
    for name in INGESTERS[..2].iter().chain(&OTHERS) {
        cluster.restart_from(name, binary());
    }
    cluster.wait_until_not_ready(INGESTERS[0], ADVICE);
    cluster.order(&["remove", "--force", &lost]);
    cluster.wait_for_feature_level(PREVIOUS);
    cluster.restart_from(INGESTERS[2], binary());
    check_upgraded(&cluster, &fleet);
}

#[test]
#[ignore = "needs an older binary: make upgrade"]
fn a_rolling_upgrade_by_mistake_loses_nothing_and_can_be_undone_or_finished() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = start_older_version(&fleet);
    let mistaken = [INGESTERS[0], "scraper-1"];
    for name in mistaken {
        cluster.upgrade(name);
        cluster.wait_until_not_ready(name, ADVICE);
    }
    cluster.wait_for_more_scrapes(15 * TARGETS);
    check(&cluster, &fleet);
    for name in mistaken {
        cluster.replace_binary(name, older_binary());
    }
    cluster.wait_until_settled();
    check(&cluster, &fleet);

    for name in INGESTERS.iter().chain(&OTHERS) {
        cluster.upgrade(name);
        cluster.wait_until_running(name);
    }
    check_upgraded(&cluster, &fleet);
}

//! The previous and the current binary in one cluster: `make upgrade`.
//!
//! `tests/e2e/upgrade/PREVIOUS` names the commit of the previous binary, and the variable `UPGRADE_FROM` has its path.

mod stopped;
mod workloads;

use std::path::PathBuf;

use crate::cluster::{Cluster, Options, TIMEOUT, binary, wait_until};
use crate::fleet::Fleet;
use crate::journal::check;
use crate::queries::Queries;
use workloads::{WORKERS, Workloads};

const TARGETS: usize = 24;
/// The feature level of the previous binary.
const PREVIOUS: u64 = cluster_state::OLDEST_LIVE_LEVEL as u64;
/// The feature level of the current binary.
const TODAY: u64 = cluster_state::FEATURE_LEVEL as u64;

fn previous_binary() -> PathBuf {
    std::env::var_os("UPGRADE_FROM").expect("UPGRADE_FROM has the path of the previous binary").into()
}

/// Starts a cluster of six processes with the previous binary.
fn start_previous_version(fleet: &Fleet) -> Cluster {
    let cluster = Cluster::start(fleet, Options { binary: previous_binary(), ..Options::default() });
    cluster.wait_for_scrapes(3 * TARGETS);
    cluster
}

#[test]
#[ignore = "needs the previous binary: make upgrade"]
fn rolling_upgrades_lose_no_data_and_fail_no_query() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = start_previous_version(&fleet);
    let queries = Queries::start(cluster.querier_port, TARGETS);
    for name in ["ingester-1", "scraper-1", "ingester-2", "ingester-3", "scraper-2"] {
        cluster.upgrade(name);
        cluster.wait_until_settled();
        cluster.wait_for_more_scrapes(3 * TARGETS);
        check(&cluster, &fleet);
    }
    // The previous querier still follows the state.
    let (code, refused) = cluster.ctl(&["finalize"]);
    assert!(code == 1 && refused["error"].as_str().unwrap().contains("such as a querier"), "{refused}");
    assert_eq!(cluster.feature_level(), PREVIOUS, "the querier does not support more");
    cluster.use_current_binary();
    cluster.add_querier("querier-2");
    queries.move_to(cluster.querier_port);
    cluster.end("querier");
    wait_until("the feature level can be raised", TIMEOUT, || (cluster.ctl(&["finalize"]).0 == 0).then_some(()));
    cluster.wait_for_feature_level(TODAY);
    cluster.wait_for_more_scrapes(3 * TARGETS);
    cluster.end("scraper-1");
    cluster.wait_for_more_scrapes(3 * TARGETS);
    check(&cluster, &fleet);
    eprintln!("{} queries were answered", queries.end());
}

#[test]
#[ignore = "needs the previous binary: make upgrade"]
fn both_versions_work_together_in_every_role() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = start_previous_version(&fleet);
    cluster.use_current_binary();
    cluster.add_ingester("ingester-4", "b");
    cluster.add_scraper("scraper-3");
    let before = cluster.querier_port;
    cluster.add_querier("querier-2");
    cluster.wait_until_settled();
    cluster.wait_for_more_scrapes(6 * TARGETS);
    check(&cluster, &fleet);
    // Replicas of the current version lead and follow; the previous querier reads them.
    for name in ["ingester-1", "ingester-4"] {
        cluster.kill(name);
        cluster.wait_for_more_scrapes(3 * TARGETS);
        for port in [before, cluster.querier_port] {
            cluster.querier_port = port;
            check(&cluster, &fleet);
        }
        cluster.restart(name);
        cluster.wait_until_settled();
    }
    cluster.end("scraper-3");
    cluster.wait_for_more_scrapes(3 * TARGETS);
    check(&cluster, &fleet);
    assert!(cluster.feature_level() <= PREVIOUS, "most processes do not support more");
}

#[test]
#[ignore = "needs the previous binary: make upgrade"]
fn batch_jobs_alerts_and_remote_write_survive_an_upgrade_and_a_rollback() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = start_previous_version(&fleet);
    let workloads = Workloads::start(&mut cluster);
    let processes =
        [WORKERS[0], "ingester-1", "scraper-1", "ingester-2", "querier", "ingester-3", WORKERS[1], "scraper-2"];
    for (step, binary) in
        [("the upgrade", binary()), ("the rollback", previous_binary()), ("the second upgrade", binary())]
    {
        for name in processes {
            cluster.replace_binary(name, binary.clone());
            cluster.wait_until_settled();
        }
        workloads.check(&cluster, step);
        assert_eq!(cluster.feature_level(), PREVIOUS);
    }
    wait_until("the feature level can be raised", TIMEOUT, || (cluster.ctl(&["finalize"]).0 == 0).then_some(()));
    cluster.wait_for_feature_level(TODAY);
    workloads.check(&cluster, "finalize");
    // All state must be outside of the processes that worked with it.
    for name in WORKERS {
        cluster.kill(name);
    }
    for name in WORKERS {
        cluster.restart(name);
    }
    cluster.wait_until_settled();
    workloads.check(&cluster, "a restart");
    check(&cluster, &fleet);
}

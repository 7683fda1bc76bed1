//! Clusters of real processes: acknowledged samples can be read, whichever process is killed.
//!
//! Everything goes through the binary and HTTP. Scrapers write a journal of acknowledged scrapes; values identify their target
//! and scrape, so that values are compared, not only counts.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]
#![expect(clippy::print_stderr, reason = "logs help to analyse failures")]

mod access;
mod aggregates;
mod alerts;
mod backfill;
mod backup;
mod browser;
mod browser_fleet;
mod buckets;
mod careless;
mod chaos;
mod churn;
mod cluster;
mod commands;
mod compaction;
mod costs;
mod cut_off;
mod diagnostics;
mod disk_space;
mod dist;
mod doctor;
mod drops;
mod elastic;
mod export;
mod flags;
mod fleet;
mod flips;
mod growth;
mod handover;
mod hardware;
mod hot;
mod http;
mod import;
mod joining;
mod journal;
mod leaderless;
mod lifecycle;
mod long_queries;
mod majority;
mod memory;
mod metrics_page;
mod monitoring;
mod moved_meta;
mod net;
mod networks;
mod notified;
mod old_data;
mod operators;
mod otlp;
mod otlp_grpc;
mod overload;
mod ownership;
mod pages;
mod pairs;
mod peers;
mod permissions;
mod prometheus_metrics;
mod pushgateway;
mod pushing_sites;
mod queries;
mod receiver;
mod reference;
mod reload;
mod remote_storage;
mod remote_write;
mod reshard;
mod restore;
mod retention;
mod rings;
mod rule_objects;
mod rules;
mod running;
mod senders;
mod start;
mod status;
mod stopping;
mod store;
mod tenant_limits;
mod tenant_rules;
mod tenants;
mod upgrade;
mod url_secrets;
mod watched;
mod web_config;
mod zones;

use std::time::Duration;

use cluster::{Cluster, Options, wait_until};
use fleet::Fleet;
use journal::{check, query_value, readable};

const TARGETS: usize = 24;

#[test]
fn acknowledged_scrapes_survive_kills() {
    let fleet = Fleet::start(TARGETS);
    let mut cluster = Cluster::start(&fleet, Options::default());
    cluster.wait_for_scrapes(3 * TARGETS);

    // Every ingester leads some shard: each is killed and restarted in turn.
    for name in ["ingester-1", "ingester-2", "ingester-3"] {
        cluster.kill(name);
        cluster.wait_for_more_scrapes(TARGETS);
        check(&cluster, &fleet);
        cluster.restart(name);
        cluster.wait_until_settled();
    }

    // Targets move when a scraper is killed, and when another one joins.
    cluster.kill("scraper-1");
    cluster.wait_for_more_scrapes(3 * TARGETS);
    cluster.add_scraper("scraper-3");
    cluster.wait_for_more_scrapes(3 * TARGETS);
    check(&cluster, &fleet);

    // All at once: synced data must survive.
    for name in ["ingester-1", "ingester-2", "ingester-3"] {
        cluster.kill(name);
    }
    for name in ["ingester-1", "ingester-2", "ingester-3"] {
        cluster.restart(name);
    }
    cluster.wait_for_more_scrapes(2 * TARGETS);
    check(&cluster, &fleet);

    // A disk is lost: the process rejoins as a new node, and gets its replicas from the others.
    cluster.kill("ingester-2");
    cluster.wipe("ingester-2");
    cluster.restart("ingester-2");
    cluster.wait_until_settled();
    cluster.wait_for_more_scrapes(TARGETS);
    check(&cluster, &fleet);
    cluster.kill("ingester-1");
    cluster.wait_for_more_scrapes(TARGETS);
    check(&cluster, &fleet);
    if cluster.has_exporter() {
        let count = query_value(&cluster, "count(%7Bjob=%22node%22,__name__=~%22node_.*%22%7D)");
        assert!(count > 100.0, "a real node_exporter has more than {count} series");
    }
}

#[test]
fn bucket_and_shards_return_the_same_result() {
    let fleet = Fleet::start(8);
    let options = Options { block_window: "20s", local_retention: "0s", ..Options::default() };
    let mut cluster = Cluster::start(&fleet, options);
    cluster.wait_for_scrapes(8 * 25);
    let before = readable(&cluster);
    let oldest = before.keys().map(|(_, time)| *time).min().unwrap();
    wait_until("blocks are in the catalog and dropped from the shards", Duration::from_secs(120), || {
        let status = cluster.status();
        let blocks = status["data"]["blocks"]["count"].as_u64().unwrap_or(0);
        (blocks >= 4).then_some(())
    });
    cluster.wait_for_more_scrapes(8 * 25);
    let after = readable(&cluster);
    for (key, value) in &before {
        assert_eq!(after.get(key), Some(value), "{key:?}");
    }
    assert_eq!(after.keys().map(|(_, time)| *time).min(), Some(oldest));
    check(&cluster, &fleet);
    // All components of all roles have exposed their metrics by then.
    monitoring::check_metrics(&cluster, false);
    // Only the bucket has the oldest data: a new querier must read them too.
    cluster.kill("querier");
    cluster.restart("querier");
    cluster.wait_until_settled();
    check(&cluster, &fleet);
}

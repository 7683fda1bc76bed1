//! A snapshot of an earlier version stays readable.

use std::fs;

use super::*;

const LEVEL_2: &str = "tests/data/level-2.state";
const LEVEL_3: &str = "tests/data/level-3.state";
const LEVEL_4: &str = "tests/data/level-4.state";
const FILE: &str = "tests/data/level-5.state";

/// A state with a value in every field. All fields are named, so that a new field must be added here.
fn golden() -> meta::State {
    let params = meta::ClusterParams { shards: 2, replication: 3, block_window_ms: 7_200_000 };
    let cluster = meta::Cluster { cluster_id: wire::id_to_proto(7), params: Some(params), founders: vec![1, 2, 3] };
    let node = |node_id, state: meta::NodeState| meta::Node {
        node_id,
        address: format!("host{node_id}:9095"),
        zone: "ünï".to_owned(),
        incarnation: 4 + node_id,
        state: state.into(),
        nonce: 9,
    };
    let shard = |shard, forced| meta::Shard {
        shard,
        replicas: vec![2, 1, 3],
        initial_voters: vec![1, 2, 3],
        joining: vec![4],
        leaving: vec![3],
        rebuilding: vec![1],
        by_hand: true,
        forced,
        stage: 0,
    };
    let under_way = meta::SlotMove { r#move: 6, slot: 4095, from: 2, to: 1, since_ms: 0 };
    let shard_map = meta::ShardMap {
        sites: None,
        site_change: None,
        epoch: 11,
        slots: (0..4096).map(|slot| 1 + slot % 2).collect(),
        shards: vec![shard(0, false), shard(1, true), shard(2, false)],
        moves: vec![under_way],
        moved: vec![meta::SlotMove { r#move: 5, slot: 0, from: 2, to: 1, since_ms: 1_700_000_000_000 }],
        last_move: 6,
        forgotten_resize: 2,
        scaling: None,
        tenants: vec![meta::Tenant { name: "team-a".to_owned(), resize: 3, slot_count: 2 }],
        resizing: Some(meta::Tenant { name: "team-b".to_owned(), resize: 4, slot_count: 1 }),
    };
    let scraper = |ring: &str| meta::Scraper {
        released_tokens: Default::default(),
        longest_extension_ms: 0,
        name: "scraper-1".to_owned(),
        incarnation: 3,
        address: "host8:9095".to_owned(),
        leaving: true,
        ring: ring.to_owned(),
    };
    let ring = |name: &str, epoch| meta::Ring { name: name.to_owned(), epoch };
    let block = meta::Block {
        id: wire::id_to_proto(12),
        tenant: "default".to_owned(),
        shard: 1,
        cut: 3,
        min_time_ms: 1_700_000_000_000,
        max_time_ms: 1_700_007_199_999,
        key: "blocks/a".to_owned(),
        size_bytes: 123_456,
        hash: wire::id_to_proto(13),
        series_count: 1000,
        sample_count: 480_000,
        offset_bytes: 654,
        added_version: 40,
    };
    meta::State {
        site_hints: None,
        version: 42,
        cluster: Some(cluster),
        next_node_id: 5,
        nodes: vec![
            node(1, meta::NodeState::Up),
            node(2, meta::NodeState::Draining),
            node(3, meta::NodeState::Gone),
            node(4, meta::NodeState::Up),
        ],
        shard_map: Some(shard_map),
        scrapers: Some(meta::Scrapers {
            epoch: 8,
            scrapers: vec![scraper(""), scraper("eu-west-1")],
            rings: vec![ring("", 7), ring("eu-west-1", 8), ring("without-scrapers", 6)],
        }),
        blocks: vec![block],
        shipped: vec![meta::ShippedCut { shard: 1, cut: 3, version: 40 }],
        adopted_before_ms: Some(1_600_000_000_000),
        claim: None,
        edge_rings: None,
        ring_reports: None,
        feature_level: 5,
        shared_state: Some(golden_shared_state()),
        manifests: vec![meta::ManifestRef {
            tenant: "team-a".to_owned(),
            key: "runs/a".to_owned(),
            range: Some(meta::TimeRange { start_ms: 1_699_000_000_000, end_ms: 1_699_100_000_000 }),
            backfilled: Some(meta::TimeRange { start_ms: 1_699_000_000_000, end_ms: 1_699_000_000_001 }),
            day_count: 2,
            run_count: 3,
            file_count: 4,
            size_bytes: 5,
            aggregated: None,
            raw_gone: None,
        }],
        lifecycle: None,
        run_history: Some(meta::RunHistory {
            sequence: 6,
            merged: vec![meta::MergedShard { shard: 1, until_ms: 1_699_100_000_000 }],
            adopted_clusters: vec![wire::id_to_proto(8)],
        }),
    }
}

fn golden_shared_state() -> proto::state::Table {
    use proto::state::{Entry, Key, Space, Table};
    let key = Key { space: Space::Alerts.into(), tenant: "team-a".to_owned(), name: "rule".to_owned() };
    // A zstd frame with the byte `x`.
    let value = Bytes::from_static(b"\x28\xb5\x2f\xfd\x20\x01\x09\x00\x00x");
    let entries = vec![Entry { key: Some(key), version: 7, value, expires_ms: 1_700_000_000_000 }];
    Table { last_version: 9, entries, pending: vec![Space::Schedules.into()], upgraded_ms: Some(1_600_000_000_000) }
}

/// The same state as level 4 had it: without shared state and runs.
fn golden_of_level_4() -> meta::State {
    let mut state =
        meta::State { feature_level: 4, shared_state: None, manifests: Vec::new(), run_history: None, ..golden() };
    state.blocks[0].added_version = 0;
    if let Some(map) = &mut state.shard_map {
        map.forgotten_resize = 0;
    }
    state
}

/// The same state as level 3 had it: without slots of tenants and packs.
fn golden_of_level_3() -> meta::State {
    let mut state = golden_of_level_4();
    state.feature_level = 3;
    state.blocks[0].offset_bytes = 0;
    if let Some(map) = &mut state.shard_map {
        (map.tenants, map.resizing) = Default::default();
    }
    state
}

/// The same state as level 2 had it: without rings.
fn golden_of_level_2() -> meta::State {
    let mut state = golden_of_level_3();
    state.feature_level = 2;
    if let Some(scrapers) = &mut state.scrapers {
        scrapers.scrapers.truncate(1);
        scrapers.rings.clear();
    }
    state
}

#[test]
fn states_of_all_levels_stay_readable() {
    let earlier = [(LEVEL_2, golden_of_level_2()), (LEVEL_3, golden_of_level_3()), (LEVEL_4, golden_of_level_4())];
    for (file, state) in earlier.into_iter().chain([(FILE, golden())]) {
        let machine = MetaMachine::from_bytes(&fs::read(file).unwrap()).unwrap();
        assert_eq!(machine.to_proto(), state, "{file}");
    }
}

/// Each version of zstd may compress a state differently, so the states are compared after decompression.
#[test]
fn the_state_is_written_as_level_5() {
    let bytes = MetaMachine::from_proto(golden()).unwrap().to_bytes().unwrap();
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        fs::write(FILE, &bytes).unwrap();
    }
    let [expected, written] = [fs::read(FILE).unwrap(), bytes].map(|file| zstd::decode_all(&file[..]).unwrap());
    assert!(expected == written, "{FILE} differs from the encoded state");
}

use std::collections::BTreeMap;
use std::ops::Range;

use model::{BlockId, TenantId};
use serde_json::{Value, json};
use tsdb::BlockMeta;

use super::{Found, choose};
use crate::Options;

/// A block from one second to another, whose folder is its number.
fn block(number: u128, seconds: Range<i64>, samples: u64, sources: &[u128], labels: Value) -> Found {
    let sources: Vec<String> = sources.iter().map(|source| BlockId(*source).to_string()).collect();
    let meta = json!({
        "ulid": BlockId(number).to_string(), "minTime": seconds.start * 1000, "maxTime": seconds.end * 1000, "version": 1,
        "stats": {"numSamples": samples}, "compaction": {"sources": sources}, "thanos": {"labels": labels},
    });
    let meta = BlockMeta::parse(meta.to_string().as_bytes()).unwrap();
    Found {
        folder: number.to_string(),
        files: BTreeMap::new(),
        meta,
        tenant: TenantId::default(),
        is_marked_for_deletion: false,
    }
}

/// The chosen parts, and the notes.
fn chosen(found: &[Found]) -> (Vec<String>, String) {
    let mut notes = Vec::new();
    let parts = choose(found, &Options::default(), &mut notes).into_iter().map(|part| {
        let [start, end] = [part.range.start(), part.range.end()].map(|time| time.as_ms() / 1000);
        format!("{} {start}-{end} {}", part.block.folder, part.external_labels)
    });
    let mut parts: Vec<String> = parts.collect();
    parts.sort();
    (parts, notes.join("\n"))
}

#[test]
fn replaced_and_deleted_blocks_are_skipped() {
    let mut found = [
        block(1, 0..10, 1, &[1], json!({})),
        block(2, 10..20, 1, &[2], json!({})),
        block(3, 0..20, 2, &[1, 2], json!({})),
        block(4, 0..20, 2, &[1, 2], json!({})),
        // It overlaps, and has other sources.
        block(5, 5..15, 1, &[5], json!({})),
    ];
    assert_eq!(chosen(&found).0, ["4 0-20 {}", "5 5-15 {}"]);
    found[2].is_marked_for_deletion = true;
    found[3].meta.is_deletable = true;
    assert_eq!(chosen(&found).0, ["1 0-10 {}", "2 10-20 {}", "5 5-15 {}"]);
}

#[test]
fn a_shard_replaces_only_the_same_shard() {
    let shard = |number, sources, shard| {
        block(number, 0..10, 1, sources, json!({"__compactor_shard_id__": shard, "__org_id__": "a"}))
    };
    let found = [
        block(1, 0..10, 2, &[1], json!({})),
        shard(2, &[1], "1_of_2"),
        shard(3, &[1], "2_of_2"),
        shard(4, &[1, 9], "2_of_2"),
    ];
    assert_eq!(chosen(&found).0, ["1 0-10 {}", "2 0-10 {}", "4 0-10 {}"]);
}

#[test]
fn the_densest_replica_of_each_period_is_read() {
    let replica = |number, range, samples, replica| {
        block(number, range, samples, &[number], json!({"site": "x", "replica": replica}))
    };
    let found = [
        replica(1, 0..30, 3000, "a"),
        // Denser, but by too little for a change; then much denser; then alone.
        replica(2, 5..10, 501, "b"),
        replica(3, 10..20, 1500, "b"),
        replica(4, 25..40, 900, "b"),
        block(5, 0..30, 1, &[5], json!({"site": "x", "rule_replica": "a"})),
        block(6, 0..30, 1, &[6], json!({"site": "y", "receive_replica": "0"})),
        block(7, 0..30, 9, &[7], json!({"site": "y", "receive_replica": "1"})),
    ];
    let expected = ["1 0-10 x", "1 20-30 x", "3 10-20 x", "4 30-40 x", "5 0-30 x", "6 0-30 y", "7 0-30 y"];
    let (parts, notes) = chosen(&found);
    assert_eq!(parts.iter().map(|part| part.replace("{site=\"", "").replace("\"}", "")).collect::<Vec<_>>(), expected);
    assert!(notes.contains(r#"{replica="b"} is read from 1970-01-01T00:00:10Z to 1970-01-01T00:00:20Z"#), "{notes}");
}

#[test]
fn times_that_only_downsampled_blocks_cover_are_named() {
    let mut found = [
        block(1, 20..30, 1, &[1], json!({"a": "b"})),
        block(2, 0..10, 1, &[8], json!({"a": "b"})),
        block(3, 10..30, 1, &[1, 9], json!({"a": "b"})),
    ];
    found[1].meta.resolution_ms = 3_600_000;
    found[2].meta.resolution_ms = 300_000;
    let (parts, notes) = chosen(&found);
    assert_eq!(parts, [r#"1 20-30 {a="b"}"#]);
    assert!(notes.contains(r#"{a="b"} is not imported from 1970-01-01T00:00:00Z to 1970-01-01T00:00:20Z"#), "{notes}");
    assert_eq!(notes.lines().count(), 2, "{notes}");
}

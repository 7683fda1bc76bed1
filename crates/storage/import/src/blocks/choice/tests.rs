use std::collections::BTreeMap;
use std::ops::Range;

use model::{BlockId, TenantId};
use serde_json::{Value, json};
use tsdb::BlockMeta;

use super::{Choice, Found, choose};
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

/// The chosen blocks, downsampled ones with their seconds.
fn chosen(found: &[Found]) -> Vec<String> {
    let Choice { raw, downsampled } = choose(found, &Options::default(), &mut Vec::new());
    let mut parts: Vec<String> = raw.iter().map(|part| part.block.folder.clone()).collect();
    for part in downsampled {
        for range in part.ranges {
            let [start, end] = [range.start(), range.end()].map(|time| time.as_ms() / 1000);
            parts.push(format!("{} {start}-{end}", part.chosen.block.folder));
        }
    }
    parts.sort();
    parts
}

#[test]
fn replaced_and_deleted_blocks_are_skipped() {
    let mut found = [
        block(1, 0..10, 1, &[1], json!({})),
        block(2, 10..20, 1, &[2], json!({})),
        block(3, 0..20, 2, &[1, 2], json!({})),
        block(4, 0..20, 2, &[4], json!({})),
        // It overlaps, and has other sources.
        block(5, 5..15, 1, &[5], json!({})),
    ];
    found[3].meta.parents = vec![BlockId(3)];
    assert_eq!(chosen(&found), ["4", "5"]);
    found[2].is_marked_for_deletion = true;
    found[3].meta.is_deletable = true;
    assert_eq!(chosen(&found), ["1", "2", "5"]);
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
    assert_eq!(chosen(&found), ["1", "2", "4"]);
}

#[test]
fn a_partition_replaces_only_the_same_partition() {
    let partition = |number, sources, id| {
        let mut found = block(number, 0..10, 1, sources, json!({}));
        let meta = json!({
            "ulid": BlockId(number).to_string(), "minTime": 0, "maxTime": 1, "version": 1,
            "thanos": {"extensions": {"partition_info": {"partitioned_group_id": 7, "partition_count": 2, "partition_id": id}}},
        });
        found.meta.partition = BlockMeta::parse(meta.to_string().as_bytes()).unwrap().partition;
        found
    };
    let whole = |number, sources| block(number, 0..10, 2, sources, json!({}));
    let found = [whole(1, &[1]), partition(2, &[1, 8], 0), partition(3, &[1, 8], 1), partition(4, &[1, 8, 9], 1)];
    assert_eq!(chosen(&found), ["1", "2", "4"]);
    assert_eq!(chosen(&[whole(2, &[1, 8]), whole(3, &[1, 8])]), ["2", "3"]);
}

#[test]
fn downsampled_blocks_are_read_where_their_replica_has_nothing_finer() {
    let at = |number, seconds, resolution_ms, replica| {
        let mut found = block(number, seconds, 1, &[1], json!({"a": "b", "replica": replica}));
        found.meta.resolution_ms = resolution_ms;
        found
    };
    let found = [
        at(1, 20..30, 0, "0"),
        at(2, 10..40, 300_000, "0"),
        at(3, 0..30, 3_600_000, "0"),
        at(4, 20..30, 3_600_000, "0"),
        at(5, 20..30, 3_600_000, "1"),
    ];
    assert_eq!(chosen(&found), ["1", "2 10-20", "2 30-40", "3 0-10", "5 20-30"]);
}

//! Hints about labels change what is read, and never what is found.

use std::collections::BTreeSet;

use block::{BlockReader, verify};
use bytes::Bytes;
use futures::TryStreamExt;
use futures::executor::block_on;
use model::{Labels, MatchOp, Matcher, TimeRange, Timestamp};
use series::{Budget, Hints, LabelQuery, QueryError, Select};
use simd::xxhash::xxh3_64;

use crate::source::{Counting, open};
use crate::world::{Cell, Rows, World, read, samples_of, select, write};

const NAMES: [&str; 7] = ["A", "__name__", "alertname", "cluster", "pod", "uid", "zone"];
const TRAILER_BYTES: usize = 28;

/// The block with the frame of its hints changed, and a valid checksum.
fn with_changed_hints(block: &[u8], change: impl FnOnce(&mut Vec<u8>)) -> Bytes {
    let (pages, trailer) = block.split_at(block.len() - TRAILER_BYTES);
    let footer_start = pages.len() - u32::from_le_bytes(*trailer.first_chunk().unwrap()) as usize;
    let hints_start = footer_start + zstd::zstd_safe::find_frame_compressed_size(&pages[footer_start..]).unwrap();
    let mut hints = pages[hints_start..].to_vec();
    assert!(!hints.is_empty(), "the block has no hints");
    change(&mut hints);
    let mut out = [&pages[..hints_start], &hints].concat();
    out.extend(((out.len() - footer_start) as u32).to_le_bytes());
    out.extend(&trailer[4..12]);
    out.extend(xxh3_64(&out[footer_start..]).to_le_bytes());
    out.extend(&trailer[20..]);
    out.into()
}

/// The block as a release without hints sees it.
pub(crate) fn without_hints(block: &[u8]) -> Bytes {
    with_changed_hints(block, Vec::clear)
}

/// Labels with few and with many values, some of which are rare. Some worlds have a large timestamp directory.
fn world(random: &mut fastrand::Rng) -> World {
    let spread_ms = [3, 20_000][random.usize(..2)];
    let sizes = [random.u64(..2) * 2, 3, random.u64(..4), random.u64(2..60), 9000, 1 << 60, 3];
    let presence = [0.01, 0.99, random.f64(), [1.0, 0.999][random.usize(..2)], 0.9, random.f64(), 0.001];
    let mut world = World::new();
    for _ in 0..9000 {
        let mut value = |at: usize| match sizes[at] > 0 && random.f64() < presence[at] {
            true => format!("{:x}", xxh3_64(&random.u64(..sizes[at]).to_le_bytes())),
            false => String::new(),
        };
        let values: Vec<String> = (0..NAMES.len()).map(&mut value).collect();
        let start = random.i64(0..spread_ms);
        let mut rows = |start: i64| {
            let cells = vec![Cell::Float(random.f64()), Cell::Float(random.f64())];
            Rows { times: vec![start, start + 100], cells }
        };
        let chunks = vec![rows(start), rows(start + 30_000)];
        world.insert(Labels::from_pairs(NAMES.into_iter().zip(values.iter().map(String::as_str))), chunks);
    }
    world
}

/// A matcher with the values of one or two series.
fn matcher(random: &mut fastrand::Rng, [one, other]: [&Labels; 2]) -> Matcher {
    let name = NAMES[random.usize(..NAMES.len())];
    let [one, other] = [one.value(name), other.value(name)];
    let (op, value) = match random.u8(..10) {
        0..=3 => (MatchOp::Equal, one.to_owned()),
        4 => (MatchOp::NotEqual, other.to_owned()),
        5 => (MatchOp::Regex, format!("({one}|{other}|none)")),
        6 => (MatchOp::Regex, format!("{}.*", &one[..one.len().min(2)])),
        7 => (MatchOp::Regex, format!("(?i){}", one.to_uppercase())),
        8 => (MatchOp::Regex, format!("{one}|")),
        _ => (MatchOp::NotRegex, format!("{other}|")),
    };
    Matcher::new(op, name, &value).unwrap()
}

/// Asks a block that was just opened, compares the answers with the world, and returns the bytes that were read.
fn check(world: &World, bytes: &Bytes, asked: &Select, blocks: usize) -> u64 {
    let source = Counting::new(bytes.clone());
    let block = block_on(BlockReader::open("test", source.clone())).unwrap().beside(blocks);
    let matches = |labels: &Labels| asked.matchers.iter().all(|matcher| matcher.matches_labels(labels));
    let matching: Vec<_> = world.iter().filter(|(labels, _)| matches(labels)).collect();
    let overlaps = |rows: &[Rows]| rows.iter().filter_map(Rows::range).any(|range| range.overlaps(asked.range));
    let limit = if asked.hints.limit == 0 { usize::MAX } else { asked.hints.limit };
    let expected: Vec<_> = matching.iter().filter(|(_, rows)| overlaps(rows)).take(limit).collect();

    let budget = Budget::unlimited();
    let found = block_on(async { block.select(asked.clone(), &budget).await?.try_concat().await }).unwrap();
    assert!(found.iter().map(|it| &it.labels).eq(expected.iter().map(|(labels, _)| *labels)), "{asked:?}");
    for (series, (_, rows)) in found.iter().zip(expected).filter(|_| !asked.hints.labels_only).step_by(7) {
        assert_eq!(read(series, asked.range).unwrap(), samples_of(rows, asked.range), "{asked:?}");
    }
    let query = LabelQuery { matchers: asked.matchers.clone(), range: TimeRange::ALL, limit: 0, budget };
    let pods: BTreeSet<&str> = matching.iter().filter_map(|(labels, _)| labels.get("pod")).collect();
    assert!(block_on(block.label_values("pod", query.clone())).unwrap().iter().eq(pods), "{asked:?}");
    assert_eq!(query.budget.used(), 0);
    source.read_bytes()
}

#[test]
fn selections_are_the_same_with_and_without_hints() {
    let mut helped = 0;
    for seed in 0..5 {
        let mut random = fastrand::Rng::with_seed(seed);
        let world = world(&mut random);
        let series: Vec<&Labels> = world.keys().collect();
        let (hinted, summary) = write(&world).unwrap();
        assert_eq!(block_on(verify(&open(hinted.clone()).unwrap())).unwrap(), summary, "seed {seed}");
        let plain = without_hints(&hinted);
        for _ in 0..30 {
            let examples = [(); 2].map(|()| series[random.usize(..series.len())]);
            let matchers = (0..random.usize(1..5)).map(|_| matcher(&mut random, examples)).collect();
            let start = random.i64(0..40_000);
            let some = TimeRange::new(Timestamp(start), Timestamp(start + 12_000));
            let range = if random.bool() { TimeRange::ALL } else { some };
            let limit = [0, 0, 700][random.usize(..3)];
            let asked =
                Select { matchers, range, hints: Hints { labels_only: random.bool(), limit, ..Hints::default() } };
            // One of many blocks has room for a single stripe.
            let blocks = [1, 100_000][random.usize(..2)];
            let [with, without] = [&hinted, &plain].map(|bytes| check(&world, bytes, &asked, blocks));
            helped += usize::from(with + (16 << 10) < without);
        }
    }
    assert!(helped > 15, "hints have saved an index page in {helped} selections");
}

/// A small block with two stripes, a list for `site`, and a filter for `pod`.
pub(crate) fn small_world() -> World {
    let series = (0..4800u64).map(|at| {
        let pod = format!("{:x}", xxh3_64(&(at / 8).to_le_bytes()));
        let [site, le] = [at / 2400, at % 8].map(|number| number.to_string());
        let labels = Labels::from_pairs([("__name__", "m"), ("pod", &pod), ("site", &site), ("to", &le)]);
        (labels, vec![Rows { times: vec![1000], cells: vec![Cell::Float(at as f64)] }])
    });
    series.collect()
}

#[test]
fn wrong_hints_are_found_by_verification_and_cause_no_panic() {
    let world = small_world();
    let (bytes, _) = write(&world).unwrap();
    let pod = Matcher::equal("pod", world.keys().next().unwrap().value("pod"));
    let mut length = 0;
    with_changed_hints(&bytes, |hints| length = hints.len());
    let mut hidden = 0;
    for at in 0..length {
        let Ok(block) = open(with_changed_hints(&bytes, |hints| hints[at] ^= 1 << (at % 3))) else { continue };
        let found = select(&block, &[Matcher::equal("site", "0"), pod.clone()], TimeRange::ALL, Hints::default());
        assert!(matches!(found, Ok(_) | Err(QueryError::Corrupt(_))), "byte {at}");
        match block_on(verify(&block)) {
            Ok(_) => {}
            Err(QueryError::Corrupt(what)) => hidden += usize::from(what.ends_with("its hints hide a series")),
            Err(other) => panic!("byte {at}: {other}"),
        }
    }
    assert!(hidden > 2, "{hidden}");
}

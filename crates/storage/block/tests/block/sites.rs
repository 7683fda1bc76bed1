//! What a question about one site reads from a block of 100 sites, and what it is charged.

use std::sync::Arc;

use block::{BlockReader, BlockWriter, ChunkRef};
use bytes::Bytes;
use futures::TryStreamExt;
use futures::executor::block_on;
use model::{Labels, MatchOp, Matcher, TimeRange, Timestamp};
use series::{Budget, Hints, LabelQuery, QueryError, Select};
use simd::xxhash::xxh3_128;

use crate::hints::without_hints;
use crate::source::Counting;

const SITES: usize = 100;
const PODS: usize = 1000;

/// How the series of a site are arranged.
#[derive(Clone, Copy, Debug)]
enum Shape {
    /// They are adjacent.
    Together,
    /// A label with two values sorts before the site.
    InTwoGroups,
    /// A label with a value for each pod sorts before the site.
    Scattered,
}

fn labels(shape: Shape, site: usize, pod: usize) -> Labels {
    let digest = format!("{:032x}", xxh3_128(format!("{site}-{pod}").as_bytes()));
    let before = match shape {
        Shape::Together => "",
        Shape::InTwoGroups => ["Down", "Slow"][pod % 2],
        Shape::Scattered => &digest[20..],
    };
    let [site, namespace] = [format!("c{site:02}"), format!("team-{}", pod / 250)];
    let pairs = [("alertname", before), ("cluster", &site), ("namespace", &namespace), ("pod", &digest[..10])];
    Labels::from_pairs(pairs.into_iter().chain([("__name__", "m"), ("uid", &digest)]))
}

/// A block in which each pod has its own timestamps.
fn block(shape: Shape, sites: impl Iterator<Item = usize>) -> Bytes {
    let pods = sites.flat_map(|site| (0..PODS).map(move |pod| (labels(shape, site, pod), (site * PODS + pod) as i64)));
    let mut series: Vec<_> = pods.collect();
    series.sort_unstable();
    let mut writer = BlockWriter::new(Vec::new()).unwrap();
    for (labels, number) in series {
        let [mut times, mut bytes] = [Vec::new(), Vec::new()];
        chunk::times::encode(&[number, 200_000 + number], &mut times);
        chunk::encode_floats(&chunk::Presence::all(2), &[number as f64, 0.5], &mut bytes);
        let times = writer.add_times(&times).unwrap();
        writer.add_series(&labels, &[ChunkRef { times, bytes: &bytes }]).unwrap();
    }
    writer.finish().unwrap().0.into()
}

#[derive(Clone, Copy, Debug)]
enum Question {
    Samples,
    Series,
    Pods,
}

/// The number of results.
fn ask(block: &BlockReader, question: Question, matchers: &[Matcher], budget: &Budget) -> Result<usize, QueryError> {
    // The range ends within the block, so that the times of chunks are needed.
    let range = TimeRange::new(Timestamp(0), Timestamp(150_000));
    let matchers: Arc<[Matcher]> = matchers.iter().cloned().chain([Matcher::equal("__name__", "m")]).collect();
    if let Question::Pods = question {
        let query = LabelQuery { matchers, range, limit: 0, budget: budget.clone() };
        return Ok(block_on(block.label_values("pod", query))?.len());
    }
    let hints = Hints { labels_only: matches!(question, Question::Series), ..Hints::default() };
    let count = |count, batch: Vec<_>| std::future::ready(Ok(count + batch.len()));
    block_on(async { block.select(Select { matchers, range, hints }, budget).await?.try_fold(0, count).await })
}

/// Opens a block, and forgets that read.
fn opened(bytes: &Bytes) -> (BlockReader, Arc<Counting>, u64) {
    let source = Counting::new(bytes.clone());
    let block = block_on(BlockReader::open("test", source.clone())).unwrap();
    let open_bytes = source.read_bytes();
    (block, source, open_bytes)
}

/// The bytes that are read to open a block and answer a question with this many results.
fn cost(bytes: &Bytes, question: Question, matchers: &[Matcher], expected: usize) -> u64 {
    let (block, source, open_bytes) = opened(bytes);
    assert_eq!(ask(&block, question, matchers, &Budget::unlimited()), Ok(expected), "{question:?} {matchers:?}");
    open_bytes + source.read_bytes()
}

fn one_pod(shape: Shape, site: usize, pod: usize) -> Vec<Matcher> {
    let labels = labels(shape, site, pod);
    ["cluster", "pod"].map(|name| Matcher::equal(name, labels.value(name))).to_vec()
}

#[test]
fn one_site_costs_at_most_twice_as_much_among_a_hundred() {
    for shape in [Shape::Together, Shape::InTwoGroups] {
        let fleet = block(shape, 0..SITES);
        for (site, pod) in [(0, 0), (15, 333), (57, 600), (99, 999)] {
            let alone = block(shape, [site].into_iter());
            let sites = Matcher::new(MatchOp::Regex, "cluster", &format!("(c{site:02}|gone)")).unwrap();
            let namespace = vec![sites, Matcher::equal("namespace", &format!("team-{}", pod / 250))];
            let questions = [
                (Question::Samples, one_pod(shape, site, pod), 1),
                (Question::Pods, namespace.clone(), 250),
                (Question::Series, namespace, 250),
            ];
            for (question, matchers, expected) in questions {
                let [alone, among] = [&alone, &fleet].map(|bytes| cost(bytes, question, &matchers, expected));
                assert!(among <= 2 * alone, "{shape:?} {question:?} {matchers:?}: {alone} and {among}");
            }
        }
    }
}

/// The site is in all stripes, so only the filter helps. Its false positives differ from pod to pod and from day to day.
#[test]
fn a_pod_of_a_scattered_site_costs_at_most_twice_as_much_on_average() {
    let shape = Shape::Scattered;
    let [alone, among] = [15..16, 0..SITES].map(|sites| {
        let bytes = block(shape, sites);
        (0..30).map(|pod| cost(&bytes, Question::Samples, &one_pod(shape, 15, 33 * pod), 1)).sum::<u64>() / 30
    });
    assert!(among <= 2 * alone, "{alone} and {among}");
}

#[test]
fn index_pages_are_charged_before_they_are_read_and_dropped_afterwards() {
    const LIMIT_BYTES: u64 = 1 << 20;
    let bytes = without_hints(&block(Shape::Together, 0..SITES));
    let pod = one_pod(Shape::Together, 57, 600);
    let in_all_stripes = [Matcher::new(MatchOp::Regex, "pod", ".*00").unwrap()];
    for question in [Question::Samples, Question::Series, Question::Pods] {
        let (block, source, _) = opened(&bytes);
        let refused = ask(&block, question, &pod, &Budget::new(1000));
        assert!(matches!(refused, Err(QueryError::OverBudget { .. })), "{question:?}: {refused:?}");
        assert_eq!(source.read_bytes(), 0, "{question:?}");

        // The directory takes 3.2 MB, and all stripes 7 MB.
        let limit_bytes = if let Question::Pods = question { LIMIT_BYTES } else { 4 * LIMIT_BYTES };
        let budget = Budget::new(limit_bytes);
        let before = block.memory_bytes() as u64;
        assert_eq!(ask(&block, question, &pod, &budget), Ok(1), "{question:?}");
        assert!(source.read_bytes() > 2 * LIMIT_BYTES, "{question:?}");
        assert!(ask(&block, question, &in_all_stripes, &Budget::new(2 * limit_bytes)).unwrap() > 300, "{question:?}");
        assert!(block.memory_bytes() as u64 - before <= budget.peak() && budget.used() == 0, "{question:?}");
    }
    assert_eq!(ask(&opened(&bytes).0, Question::Series, &[], &Budget::new(6 * LIMIT_BYTES)), Ok(SITES * PODS));
}

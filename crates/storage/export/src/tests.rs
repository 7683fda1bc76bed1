//! Exports of series in memory. Tests of whole clusters pass blocks to Prometheus itself.

mod resuming;

use std::fs;
use std::path::Path;
use std::sync::Arc;

use exposition::{Format, Item, Options, Parser};
use futures::{FutureExt, StreamExt, stream};
use model::{Histogram, Labels, Matcher, STALE_NAN, Sample, Span, TimeRange, Timestamp, Value};
use parquet::file::reader::{FileReader, SerializedFileReader};
use series::{
    Aggregated, Budget, Chunk, DivideRequest, Division, ExemplarQuery, History, HistoryEnd, HourColumn, HourEncoder,
    LabelQuery, QueryError, QueryFuture, Queryable, Samples, Select, Series, SeriesExemplars, SeriesStream,
    ShardResult, ShardWork, Texts, Times, unsupported,
};
use stdx::{Clock, CpuPool, RealDisk};

use crate::{BlockOptions, Destination, Export, ExportError, Summary, days_within};

const DAY_MS: i64 = 86_400_000;

/// Returns its series in their order, and fails after those of the second day if it is broken.
struct Stored {
    series: Vec<Series>,
    is_broken: bool,
}

impl Stored {
    fn matching(&self, matchers: &[Matcher]) -> Vec<Series> {
        self.series.iter().filter(|it| matchers.iter().all(|by| by.matches_labels(&it.labels))).cloned().collect()
    }
}

impl Queryable for Stored {
    fn select(&self, select: Select, _: &Budget) -> QueryFuture<'_, SeriesStream> {
        let batches: Vec<_> = self.matching(&select.matchers).into_iter().map(|series| Ok(vec![series])).collect();
        let fails = self.is_broken && select.range.contains(Timestamp(DAY_MS));
        let failure = fails.then(|| Err(QueryError::Unavailable("no shard".to_owned())));
        async move { Ok(stream::iter(batches.into_iter().chain(failure)).boxed()) }.boxed()
    }

    fn aggregated(&self, _: TimeRange) -> Aggregated {
        Aggregated::No
    }

    fn exemplars(&self, _: ExemplarQuery, _: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
        unsupported()
    }

    fn shard_work(&self, _: Select, _: ShardWork, _: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        unsupported()
    }

    fn divide(&self, _: DivideRequest, _: &Budget) -> QueryFuture<'_, Option<Division>> {
        unsupported()
    }

    fn history(&self, _: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        unsupported()
    }

    fn labels(&self, name: Option<&str>, query: LabelQuery) -> QueryFuture<'_, Texts> {
        let name = name.expect("no format needs label names");
        let found = self.matching(&query.matchers);
        let values = Texts::union(found.iter().map(|it| [it.labels.value(name)].into_iter().collect()).collect(), 0);
        async move { Ok(values) }.boxed()
    }
}

fn series(labels: &[(&str, &str)], points: impl IntoIterator<Item = (i64, Value)>) -> Series {
    let mut samples = Samples::new();
    points.into_iter().for_each(|(time, value)| samples.push(&Sample { timestamp: Timestamp(time), value }, 0));
    Series { labels: Labels::from_pairs(labels.iter().copied()), chunks: vec![Chunk::Samples(Arc::new(samples))] }
}

fn export_of(series: Vec<Series>, is_broken: bool) -> Export {
    Export {
        storage: Arc::new(Stored { series, is_broken }),
        selectors: Vec::new(),
        days: (-1..3).map(|day| TimeRange::new(Timestamp(day * DAY_MS), Timestamp((day + 1) * DAY_MS))).collect(),
        budget: Budget::unlimited(),
        cpu: CpuPool::inline(),
        on_progress: Arc::new(drop),
    }
}

/// Series in the order of their labels, which is not that of their metrics.
fn mixed() -> Vec<Series> {
    let positive_spans = vec![Span { offset: 1, length: 1 }];
    let histogram = Histogram { count: 2.0, sum: 3.5, positive_spans, positive_buckets: vec![2.0], ..<_>::default() };
    let floats = |points: &[(i64, f64)]| points.iter().map(|&(time, it)| (time, Value::Float(it))).collect::<Vec<_>>();
    vec![
        series(&[("Zone", "a"), ("__name__", "up")], floats(&[(-1500, -0.0), (DAY_MS, f64::INFINITY)])),
        series(&[("__name__", "größe.x"), ("a.b", "\"\\\n")], floats(&[(1000, 1e-7), (2000, STALE_NAN)])),
        series(&[("__name__", "latency")], [(3000, Value::Histogram(Arc::new(histogram)))]),
        series(&[("__name__", "up")], floats(&[(1001, f64::NAN)])),
    ]
}

async fn text_of(export: &Export) -> (String, Summary) {
    let file = tempfile::NamedTempFile::new().unwrap();
    let summary = export.to_openmetrics(Box::new(file.reopen().unwrap())).await.unwrap();
    (fs::read_to_string(file.path()).unwrap(), summary)
}

fn options(folder: &Path) -> BlockOptions {
    BlockOptions::new(Arc::new(RealDisk), Destination::Folder(folder.to_owned()), "a".to_owned(), Clock::system())
}

/// The times and the numbers of series and samples of each block, and its number of chunk files.
fn blocks_in(folder: &Path) -> Vec<[i64; 5]> {
    let read = |block: fs::DirEntry| {
        let meta: serde_json::Value =
            serde_json::from_slice(&fs::read(block.path().join("meta.json")).unwrap()).unwrap();
        assert_eq!(meta["ulid"], *block.file_name().to_string_lossy());
        let files = fs::read_dir(block.path().join("chunks")).unwrap().count().into();
        [&meta["minTime"], &meta["maxTime"], &meta["stats"]["numSeries"], &meta["stats"]["numSamples"], &files]
            .map(|number| number.as_i64().unwrap())
    };
    let mut blocks: Vec<_> = fs::read_dir(folder).unwrap().map(|block| read(block.unwrap())).collect();
    blocks.sort_unstable();
    blocks
}

#[tokio::test]
async fn text_has_whole_families_and_counts_what_it_leaves_out() {
    let (text, summary) = text_of(&export_of(mixed(), false)).await;
    let expected = r#"# TYPE "größe.x" unknown
{"größe.x","a.b"="\"\\\n"} 1e-07 1
# TYPE up unknown
up{Zone="a"} -0 -1.500
up{Zone="a"} +Inf 86400
up NaN 1.0011
# EOF
"#;
    assert_eq!(text, expected);
    assert_eq!(summary, Summary { samples: 4, omitted_markers: 1, omitted_histograms: 1, ..Summary::default() });
}

#[tokio::test]
async fn a_series_of_several_selectors_is_exported_once() {
    let selectors = vec![vec![Matcher::equal("Zone", "a")], vec![Matcher::equal("__name__", "up")]];
    let (text, summary) = text_of(&Export { selectors, ..export_of(mixed(), false) }).await;
    assert_eq!((text.lines().count(), summary.samples), (5, 3), "{text}");
}

#[tokio::test]
async fn every_millisecond_survives_the_truncation_of_prometheus() {
    // Truncation loses milliseconds mostly just above a power of two, such as in 2004 and from 2038 on.
    let starts = [-5000, 1_073_741_824_000, 1_790_000_000_000, 2_147_483_648_000];
    let times: Vec<i64> = starts.into_iter().flat_map(|start| start..start + 10_000).collect();
    let export = export_of(vec![series(&[("__name__", "x")], times.iter().map(|it| (*it, Value::Float(1.0))))], false);
    let (text, _) = text_of(&Export { days: vec![TimeRange::ALL], ..export }).await;
    let mut parser = Parser::new(text.as_bytes(), Format::OpenMetrics, Options::default());
    let mut read = Vec::new();
    while let Some(item) = parser.next().unwrap() {
        if let Item::Sample(sample) = item {
            read.push(sample.timestamp.unwrap().as_ms());
        }
    }
    assert!(read == times);
}

#[tokio::test]
async fn parquet_has_a_row_for_each_sample() {
    let long = series(&[("__name__", "v")], (0..3000).map(|n| (n, Value::Float(n as f64))));
    let last = series(&[("__name__", "w")], [(5, Value::Float(5.0))]);
    let file = tempfile::NamedTempFile::new().unwrap();
    let export = export_of([mixed(), vec![long, last]].concat(), false);
    let summary = export.to_parquet(Box::new(file.reopen().unwrap())).await.unwrap();
    assert_eq!(summary, Summary { samples: 3006, omitted_markers: 1, ..Summary::default() });
    let reader = SerializedFileReader::new(file.reopen().unwrap()).unwrap();
    assert_eq!(reader.num_row_groups(), 4, "three days, of which one exceeds a row group");
    let shown = |row: parquet::record::Row| row.get_column_iter().map(|(_, it)| format!("{it:?} ")).collect::<String>();
    let rows: Vec<String> = reader.into_iter().map(|row| shown(row.unwrap())).collect();
    let histogram = r#"{"count":"2","sum":"3.5","buckets":[[0,"1","2","2"]]}"#;
    assert_eq!(rows.len(), 3006);
    assert_eq!(rows[0], r#"Str("up") Str("{\"Zone\":\"a\"}") TimestampMillis(-1500) Double(-0.0) Null "#);
    assert_eq!(rows[2], format!(r#"Str("latency") Str("{{}}") TimestampMillis(3000) Null Str({histogram:?}) "#));
    assert_eq!(rows[3003], r#"Str("v") Str("{}") TimestampMillis(2999) Double(2999.0) Null "#);
}

#[tokio::test]
async fn each_day_with_samples_is_a_block_unless_its_index_is_too_large() {
    let whole = tempfile::tempdir().unwrap();
    let divided = tempfile::tempdir().unwrap();
    let export = export_of(mixed(), false);
    let summary = export.to_blocks(BlockOptions { chunk_file_bytes: 1, ..options(whole.path()) }).await.unwrap();
    assert_eq!(summary, Summary { samples: 6, blocks: 3, ..Summary::default() });
    assert_eq!(
        blocks_in(whole.path()),
        [[-1500, -1499, 1, 1, 1], [1000, 3001, 3, 4, 3], [DAY_MS, DAY_MS + 1, 1, 1, 1]]
    );
    export.to_blocks(BlockOptions { index_bytes: 1, ..options(divided.path()) }).await.unwrap();
    let of_day = [[1000, 2001, 1, 2, 1], [1001, 1002, 1, 1, 1], [3000, 3001, 1, 1, 1]];
    assert_eq!(blocks_in(divided.path())[1..4], of_day);
}

#[tokio::test]
async fn a_failure_leaves_only_complete_blocks() {
    let folder = tempfile::tempdir().unwrap();
    let error = export_of(mixed(), true).to_blocks(options(folder.path())).await.unwrap_err();
    assert!(matches!(error, ExportError::Read(QueryError::Unavailable(_))), "{error}");
    assert_eq!(blocks_in(folder.path()).len(), 2);
    let folder = tempfile::tempdir().unwrap();
    let unsorted = export_of(mixed().into_iter().rev().collect(), false).to_blocks(options(folder.path())).await;
    assert_eq!(unsorted.unwrap_err().to_string(), "the storage has returned the series latency out of order");
}

#[tokio::test]
async fn of_a_day_without_raw_floats_the_ends_of_each_hour_are_exported() {
    let raw = series(&[("__name__", "old")], (1..=5).map(|second| (second * 1000, Value::Float(second as f64))));
    let mut hours = Vec::new();
    raw.read_hours(TimeRange::ALL, &mut hours, &mut Samples::new()).unwrap();
    let chunk = |column: HourColumn<'_>| Chunk::Encoded {
        times: Arc::new(Times::new(column.times.to_vec().into())),
        bytes: column.bytes.to_vec().into(),
    };
    let chunks = HourEncoder::new(0, 1).encode(&hours).map(chunk).collect();
    let aggregated = Series::of_aggregates(raw.labels, chunks, Arc::new([TimeRange::ALL]));
    let file = tempfile::NamedTempFile::new().unwrap();
    let summary = export_of(vec![aggregated], false).to_openmetrics(Box::new(file.reopen().unwrap())).await.unwrap();
    assert_eq!(summary, Summary { samples: 2, aggregated_floats: 3, ..Summary::default() });
    let text = fs::read_to_string(file.path()).unwrap();
    assert_eq!(
        text.lines().filter_map(|line| line.strip_prefix("old ")?.split(' ').next()).collect::<Vec<_>>(),
        ["1", "5"]
    );
}

#[test]
fn days_are_cut_to_the_range() {
    let range = |start, end| TimeRange::new(Timestamp(start), Timestamp(end));
    assert_eq!(days_within(&[-4, 1], range(0, DAY_MS + 5)), [range(DAY_MS, DAY_MS + 5)]);
}

//! One shard in memory, which can be away.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use consensus::StateMachine;
use distributor::{Delivery, Dropped, Outgoing, PushSettings, PushedSeries};
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use head::HeadLimits;
use membership::WorkerRing;
use model::{Labels, MatchOp, Matcher, RingName, TenantId, TimeRange, Value};
use parking_lot::Mutex;
use prost::Message;
use proto::entry;
use row_writer::Sink;
use series::{Budget, Consistency, QueryError, QueryFuture, Queryable, Select, Series, SeriesSource, SeriesStream};
use shard::ShardMachine;

/// A tenant whose reads take an interval.
pub(crate) const SLOW: &str = "slow";
/// A tenant whose reads fail.
pub(crate) const AWAY: &str = "away";
/// A metric whose reads fail, as those of old samples do without the bucket.
pub(crate) const UNREADABLE: &str = "unreadable";

/// A shard that stores what rulers send, and answers their queries.
pub(crate) struct FakeStorage {
    shard: Arc<Mutex<ShardMachine>>,
    /// Whose series are read.
    tenant: TenantId,
    is_away: Arc<Mutex<bool>>,
    is_unreadable: Arc<Mutex<bool>>,
    copies: Mutex<Option<CopyOf>>,
    write_time: Mutex<Duration>,
    refusal: Mutex<String>,
    placement: Mutex<Option<Placement>>,
    pushed_selections: Arc<AtomicUsize>,
}

/// A copy of the records of rulers, with a shard for each site that these records are sent to.
struct Placement {
    label: &'static str,
    shards: BTreeMap<String, ShardMachine>,
}

/// The sender of a copy that the shard gets before each record.
#[derive(Clone, Copy)]
pub(crate) enum CopyOf {
    /// The ruler itself, whose first attempt got no answer.
    SameRuler,
    OtherRuler,
}

impl FakeStorage {
    pub(crate) fn new() -> Arc<Self> {
        let shard = Arc::new(Mutex::new(ShardMachine::new(HeadLimits::default())));
        Arc::new(Self {
            shard,
            tenant: TenantId::default(),
            is_away: Arc::default(),
            is_unreadable: Arc::default(),
            copies: Mutex::default(),
            write_time: Mutex::default(),
            refusal: Mutex::default(),
            placement: Mutex::default(),
            pushed_selections: Arc::default(),
        })
    }

    /// Stores samples as a receiver does.
    pub(crate) fn push_samples(&self, tenant: &TenantId, time_ms: i64, samples: &[(Labels, f64)]) {
        let mut batch = record::PushedBatch::default();
        for (labels, value) in samples {
            batch.begin(labels.borrowed());
            batch.add_sample(time_ms, Value::Float(*value), 0);
        }
        let settings = PushSettings { out_of_order_window: Duration::from_secs(86_400), ..PushSettings::default() };
        // The series are named by their labels instead of fingerprints, which only a leader resolves.
        let encoded = entry::Samples {
            series: Some(record::encode_series(&Vec::from_iter(batch.iter().map(|series| series.labels)))),
            references: None,
            float_counts: vec![1; samples.len()],
            ..distributor::samples_of_claim(tenant, batch.iter(), settings).unwrap()
        };
        let record = Some(entry::record::Record::Samples(encoded));
        let record = entry::Record { tenant: tenant.to_string(), record, ..entry::Record::default() };
        let answer = apply(&mut self.shard.lock(), vec![record]);
        assert_eq!((answer.outcome(), answer.too_old + answer.out_of_order), (entry::Outcome::Stored, 0));
    }

    /// How many selections have asked only for pushed series of other metrics than `up`.
    pub(crate) fn pushed_selections(&self) -> usize {
        self.pushed_selections.load(Ordering::Relaxed)
    }

    /// Begins to collect what [`Self::placed_sites`] returns, for this label of sites.
    pub(crate) fn check_placement(&self, label: &'static str) {
        *self.placement.lock() = Some(Placement { label, shards: BTreeMap::new() });
    }

    /// For each site to whose shard rulers have sent series, the sites that these series name. The empty name stands for no site.
    pub(crate) fn placed_sites(&self) -> BTreeMap<String, BTreeSet<String>> {
        let Placement { label, shards } = self.placement.lock().take().unwrap();
        let with_site = [Matcher::new(MatchOp::NotEqual, label, "").unwrap()];
        let named = |shard: ShardMachine| {
            let series = shard.view().select(&self.tenant, &with_site, TimeRange::ALL).next_batch(usize::MAX).unwrap();
            series.iter().map(|series| series.labels.value(label).to_owned()).collect()
        };
        shards.into_iter().map(|(site, shard)| (site, named(shard))).collect()
    }

    /// Makes all records duplicates, or ends that.
    pub(crate) fn set_copies(&self, copies: Option<CopyOf>) {
        *self.copies.lock() = copies;
    }

    /// Delays the answers to writes.
    pub(crate) fn set_write_time(&self, time: Duration) {
        *self.write_time.lock() = time;
    }

    pub(crate) fn refuse_new_series(&self) {
        *self.refusal.lock() = "the limit is reached".to_owned();
    }

    /// Lets all reads and writes fail, or ends that.
    pub(crate) fn set_away(&self, is_away: bool) {
        *self.is_away.lock() = is_away;
    }

    /// Lets only reads fail, or ends that.
    pub(crate) fn set_readable(&self, is_readable: bool) {
        *self.is_unreadable.lock() = !is_readable;
    }

    /// The storage for a reader. Only strong reads see what is written afterwards.
    pub(crate) fn read(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable> {
        let shard = match consistency {
            Consistency::Strong => self.shard.clone(),
            _ => Arc::new(Mutex::new(self.shard.lock().clone())),
        };
        Arc::new(Self {
            shard,
            tenant: tenant.clone(),
            is_away: self.is_away.clone(),
            is_unreadable: self.is_unreadable.clone(),
            copies: Mutex::default(),
            write_time: Mutex::default(),
            refusal: Mutex::default(),
            placement: Mutex::default(),
            pushed_selections: self.pushed_selections.clone(),
        })
    }

    fn apply(&self, mut outgoing: Outgoing) -> Delivery {
        if *self.is_away.lock() {
            return Err(Dropped::BufferFull);
        }
        outgoing.record.verdict.get_or_insert_default().refuse_new_series.clone_from(&self.refusal.lock());
        let copy = self.copies.lock().map(|sender| {
            let mut copy = outgoing.record.clone();
            if let (CopyOf::OtherRuler, Some(entry::record::Record::Scrape(scrape))) = (sender, &mut copy.record) {
                scrape.writer = !scrape.writer;
            }
            copy
        });
        if let Some(placement) = &mut *self.placement.lock()
            && outgoing.record.ring == WorkerRing::Rulers.name().as_str()
        {
            let shard = placement.shards.entry(outgoing.record.site.clone());
            apply(shard.or_insert_with(|| ShardMachine::new(HeadLimits::default())), vec![outgoing.record.clone()]);
        }
        Ok(apply(&mut self.shard.lock(), copy.into_iter().chain([outgoing.record]).collect()))
    }
}

/// Returns the answer to the last record.
fn apply(shard: &mut ShardMachine, records: Vec<entry::Record>) -> entry::RecordAnswer {
    let batch = entry::Batch { records, feature_level: record::PARTS_ARE_KEPT, ..entry::Batch::default() };
    let command = entry::Entry { entry: Some(entry::entry::Entry::Batch(batch)) };
    let answer = shard.apply(1, command.encode_to_vec().into()).unwrap();
    entry::Answer::decode(answer).unwrap().records.pop().unwrap()
}

impl Sink for FakeStorage {
    fn append(&self, records: Vec<Outgoing>) -> BoxFuture<'static, Vec<Delivery>> {
        let deliveries: Vec<Delivery> = records.into_iter().map(|outgoing| self.apply(outgoing)).collect();
        let write_time = *self.write_time.lock();
        async move {
            if !write_time.is_zero() {
                stdx::Clock::system().sleep(write_time).await;
            }
            deliveries
        }
        .boxed()
    }

    fn push(&self, _: &TenantId, _: &RingName, _: &[PushedSeries]) -> BoxFuture<'static, Vec<Delivery>> {
        panic!("rulers send rows")
    }

    fn is_ready(&self) -> bool {
        true
    }
}

impl SeriesSource for FakeStorage {
    fn series(&self, select: Select, _: &Budget) -> QueryFuture<'_, SeriesStream> {
        async move {
            if self.tenant.as_str() == SLOW {
                stdx::Clock::system().sleep(Duration::from_secs(15)).await;
            }
            if *self.is_away.lock() || *self.is_unreadable.lock() || self.tenant.as_str() == AWAY {
                return Err(QueryError::Unavailable("no replica of shard 1 answers".to_owned()));
            }
            if select.matchers.iter().any(|matcher| matcher.value() == UNREADABLE) {
                return Err(QueryError::Unavailable("the bucket does not answer".to_owned()));
            }
            let mut selection = self.shard.lock().view().select(&self.tenant, &select.matchers, select.range);
            // A pushing `Site` writes its `up` in rows.
            if select.hints.pushed_only && !select.matchers.contains(&Matcher::equal("__name__", "up")) {
                self.pushed_selections.fetch_add(1, Ordering::Relaxed);
                selection = selection.pushed_only();
            }
            if select.hints.newest_only {
                selection = selection.newest_only();
            }
            let series: Vec<Series> = selection.next_batch(usize::MAX).unwrap();
            let batches = if series.is_empty() { Vec::new() } else { vec![Ok(series)] };
            Ok(stream::iter(batches).boxed())
        }
        .boxed()
    }
}

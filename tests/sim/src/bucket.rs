//! A bucket that can be unreachable or unreliable.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bucket::{Bucket, BucketConfig, Fault, Faults, Operation, RandomFaults};
use parking_lot::Mutex;
use stdx::{Clock, Instant, Rng};
use telemetry::Registry;

use crate::{Coverage, Event};

/// Makes a bucket fail. Clones share it.
#[derive(Clone)]
pub struct Outage(Arc<Inner>);

struct Inner {
    is_down: AtomicBool,
    percent: AtomicU64,
    rng: Rng,
}

/// The delay of slow operations.
const DELAY: Duration = Duration::from_secs(3);

impl Outage {
    /// A working bucket.
    pub fn new(rng: Rng) -> Self {
        Self(Arc::new(Inner { is_down: AtomicBool::new(false), percent: AtomicU64::new(0), rng }))
    }

    /// Sets whether every operation is refused.
    pub fn set(&self, is_down: bool) {
        self.0.is_down.store(is_down, Ordering::Relaxed);
    }

    /// Sets the percentage of operations that fail, in different ways.
    pub fn set_percent(&self, percent: u64) {
        self.0.percent.store(percent, Ordering::Relaxed);
    }
}

impl Faults for Outage {
    fn next(&self, operation: Operation, key: &str) -> Fault {
        if self.0.is_down.load(Ordering::Relaxed) {
            return Fault::Refused;
        }
        let percent = self.0.percent.load(Ordering::Relaxed);
        RandomFaults { rng: self.0.rng.clone(), percent, delay: DELAY }.next(operation, key)
    }
}

/// The ages of the blocks and the files of runs in a bucket. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Files(Arc<Mutex<Ages>>);

#[derive(Default)]
struct Ages {
    /// When the first upload of each file began.
    uploaded: BTreeMap<String, Instant>,
    youngest_deleted: Option<(Duration, String)>,
}

impl Files {
    /// The least age at which a file was deleted, and its key.
    pub(crate) fn youngest_deleted(&self) -> Option<(Duration, String)> {
        self.0.lock().youngest_deleted.clone()
    }
}

/// Applies the faults of an outage, and records the requests that reach the bucket.
struct Observer {
    outage: Outage,
    files: Files,
    coverage: Coverage,
    clock: Clock,
}

impl Faults for Observer {
    fn next(&self, operation: Operation, key: &str) -> Fault {
        let fault = self.outage.next(operation, key);
        self.coverage.add(Event::BucketReplyLost, u64::from(fault == Fault::LostReply));
        if fault == Fault::Refused || !key.ends_with(".rwb") {
            return fault;
        }
        let mut ages = self.files.0.lock();
        let now = self.clock.now();
        if matches!(operation, Operation::Create | Operation::Upload) {
            ages.uploaded.entry(key.to_owned()).or_insert(now);
        } else if operation == Operation::Delete
            && let Some(uploaded) = ages.uploaded.remove(key)
        {
            self.coverage.note(Event::FileDeleted);
            let deleted = (now.duration_since(uploaded), key.to_owned());
            ages.youngest_deleted = ages.youngest_deleted.take().into_iter().chain([deleted]).min();
        }
        fault
    }
}

/// An empty bucket in memory, and the ages of its files.
pub(crate) fn memory_bucket(clock: &Clock, rng: &Rng, outage: &Outage, coverage: &Coverage) -> (Bucket, Files) {
    let config = BucketConfig::new("memory://");
    let files = Files::default();
    let bucket = Bucket::open(config, clock.clone(), rng, &Registry::new()).unwrap();
    let observer =
        Observer { outage: outage.clone(), files: files.clone(), coverage: coverage.clone(), clock: clock.clone() };
    (bucket.with_faults(Arc::new(observer)), files)
}

//! Tests of the circuit breaker.

use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, BucketConfig, ErrorKind, Fault, Faults, Operation};
use bytes::Bytes;
use parking_lot::Mutex;
use stdx::Clock;

use crate::stores::open;

const SECOND: Duration = Duration::from_secs(1);

/// Gives the next attempt one fault, and all later attempts another.
struct Script(Mutex<(Fault, Fault)>);

impl Script {
    fn set(&self, fault: Fault) {
        *self.0.lock() = (fault, fault);
    }
}

impl Faults for Script {
    fn next(&self, _operation: Operation, _key: &str) -> Fault {
        let (next, later) = &mut *self.0.lock();
        std::mem::replace(next, *later)
    }
}

async fn bucket_with(first: Fault, later: Fault) -> (Bucket, Arc<Script>) {
    let bucket = open(BucketConfig::new("memory://")).unwrap();
    bucket.create("object", Bytes::from_static(b"data")).await.unwrap();
    let script = Arc::new(Script(Mutex::new((first, later))));
    (bucket.with_faults(script.clone()).with_breaker(), script)
}

/// The kind of the error of a read, if it fails, and how long it takes.
async fn read(bucket: &Bucket) -> (Option<ErrorKind>, Duration) {
    let clock = Clock::system();
    let started = clock.now();
    let result = bucket.read_range("object", 0..4).await;
    (result.err().map(|error| error.kind()), clock.now() - started)
}

#[tokio::test(start_paused = true)]
async fn only_the_first_reads_wait_for_a_store_that_refuses_or_hangs() {
    for fault in [Fault::Refused, Fault::Slow(3600 * SECOND)] {
        let (bucket, script) = bucket_with(fault, fault).await;
        let later = async {
            Clock::system().sleep(4 * SECOND).await;
            read(&bucket).await
        };
        let failed_after = |time| (Some(ErrorKind::Unavailable), time);
        assert_eq!(tokio::join!(read(&bucket), later), (failed_after(5 * SECOND), failed_after(SECOND)), "{fault:?}");
        Clock::system().sleep(600 * SECOND).await;
        assert_eq!(read(&bucket).await, failed_after(SECOND / 10), "{fault:?}");
        script.set(Fault::None);
        assert_eq!(read(&bucket).await, (None, Duration::ZERO), "{fault:?}");
    }
}

/// A store with this latency, in which each key that begins with "broken" has a fault.
struct BrokenObjects {
    fault: Fault,
    latency: Duration,
}

impl Faults for BrokenObjects {
    fn next(&self, _operation: Operation, key: &str) -> Fault {
        if key.starts_with("broken") { self.fault } else { Fault::Slow(self.latency) }
    }
}

#[tokio::test(start_paused = true)]
async fn unreadable_objects_are_no_outage_at_any_latency() {
    for fault in [Fault::Refused, Fault::Slow(3600 * SECOND)] {
        for latency in [10, 150, 1500, 4000].map(Duration::from_millis) {
            let (bucket, _) = bucket_with(Fault::None, Fault::None).await;
            let bucket = bucket.with_faults(Arc::new(BrokenObjects { fault, latency }));
            assert_eq!(read(&bucket).await, (None, latency));
            let healthy = async {
                for _ in 0..5 {
                    Clock::system().sleep(6 * SECOND).await;
                    assert_eq!(read(&bucket).await, (None, latency), "{fault:?}");
                }
            };
            let broken = async |key| assert_eq!(bucket.read_range(key, 0..4).await.unwrap_err().key(), key);
            tokio::join!(broken("broken-1"), broken("broken-2"), healthy);
            assert_eq!(read(&bucket).await, (None, latency), "{fault:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn each_read_names_its_own_object_during_an_outage() {
    let (bucket, _) = bucket_with(Fault::Refused, Fault::Refused).await;
    for key in ["first", "second"] {
        assert_eq!(bucket.read_range(key, 0..4).await.unwrap_err().key(), key);
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_transfer_is_no_outage() {
    let (bucket, _) = bucket_with(Fault::Slow(20 * SECOND), Fault::None).await;
    assert_eq!(read(&bucket).await, (None, 20 * SECOND));
}

#[tokio::test(start_paused = true)]
async fn probes_find_a_store_that_is_back_but_slow() {
    let (bucket, script) = bucket_with(Fault::Refused, Fault::Refused).await;
    assert_eq!(read(&bucket).await.0, Some(ErrorKind::Unavailable));
    script.set(Fault::Slow(7 * SECOND));
    Clock::system().sleep(8 * SECOND).await;
    for _ in 0..3 {
        assert_eq!(read(&bucket).await, (None, 7 * SECOND));
    }
}

//! The time and the memory of long queries.

use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::QueryRequest;
use series::{Budget, QueryError};
use stdx::Clock;

use crate::setup::{DAY, HOUR, Setup, Storage};

const MIB: u64 = 1 << 20;

/// One series for 400 days. A selection takes as long as three dependent requests to a bucket.
async fn storage(day_bytes: u64, before_ms: i64) -> Storage {
    let storage = Storage::of("load 6h\n  x 0+1x1600").await.with_history(400 * DAY);
    Storage { latency: Duration::from_millis(150), day_bytes: (day_bytes, before_ms), ..storage }
}

/// The time and the peak memory of a query over some days.
async fn cost(days: i64, storage: &Storage) -> Result<(Duration, u64), QueryError> {
    let budget = Budget::new(512 * MIB);
    let clock = Clock::system();
    let request = QueryRequest { budget: budget.clone(), ..QueryRequest::range("x", 0, days * DAY - 1, 6 * HOUR) };
    let started = clock.now();
    Setup::new().run(request, storage).await?;
    Ok((clock.now() - started, budget.peak()))
}

#[tokio::test(start_paused = true)]
async fn small_slices_overlap_their_waits() {
    let storage = storage(100 << 10, i64::MAX).await;
    let month = cost(30, &storage).await.unwrap().0;
    let year = cost(396, &storage).await.unwrap().0;
    assert!(month < Duration::from_millis(350) && year < Duration::from_millis(1300), "{month:?} and {year:?}");
}

#[tokio::test(start_paused = true)]
async fn memory_does_not_grow_with_the_range() {
    let storage = storage(20 * MIB, i64::MAX).await;
    let month = cost(30, &storage).await.unwrap().1;
    let year = cost(396, &storage).await.unwrap().1;
    assert!(year <= month + MIB && year <= 81 * MIB, "{month} and {year}");
}

#[tokio::test(start_paused = true)]
async fn fewer_slices_run_at_once_if_they_exceed_the_budget_together() {
    // The newest days are empty, so the large ones start all at once.
    for day_bytes in [20 * MIB, 300 * MIB] {
        let request =
            QueryRequest { budget: Budget::new(512 * MIB), ..QueryRequest::range("x", 0, 90 * DAY - 1, 6 * HOUR) };
        let work = Setup::new().compare(request, &storage(day_bytes, 70 * DAY).await).await.unwrap();
        assert_eq!(work.slices, 90);
    }
}

#[tokio::test(start_paused = true)]
async fn a_slice_that_exceeds_the_budget_by_itself_fails_the_query() {
    let storage = storage(600 * MIB, i64::MAX).await;
    let error = QueryError::OverBudget { limit_bytes: 512 * MIB, what: "blocks".to_owned() };
    assert_eq!(cost(30, &storage).await, Err(error));
    assert!(storage.selections.load(Ordering::Relaxed) <= 5);
}

//! The results cache.

use std::time::Duration;

use engine::QueryRequest;
use frontend::FrontendConfig;
use model::TenantId;
use stdx::ByteSize;

use crate::setup::{DAY, HOUR, Setup, Storage, options};

/// Ten days, of which the last six hours are not history.
async fn storage(values: &str) -> Storage {
    Storage::of(&format!("load 1h\n  x {values}")).await.with_history(10 * DAY - 6 * HOUR)
}

/// Nine days from an hour on.
fn request(text: &str, hour: i64) -> QueryRequest {
    QueryRequest::range(text, hour * HOUR, hour * HOUR + 9 * DAY, HOUR)
}

/// The numbers of slices that came from the cache, and that were evaluated.
async fn ask(setup: &Setup, request: QueryRequest, storage: &Storage) -> (u64, u64) {
    let work = setup.compare(request, storage).await.unwrap();
    (work.cached_slices, work.slices - work.cached_slices)
}

#[tokio::test]
async fn a_refresh_evaluates_only_the_recent_steps() {
    let setup = Setup::new();
    let storage = storage("0+1x240").await;
    assert_eq!(ask(&setup, request("x", 20), &storage).await, (0, 11));
    assert_eq!(ask(&setup, request("x", 20), &storage).await, (10, 1));
    assert_eq!(ask(&setup, request("x", 22), &storage).await, (10, 1));
    // The first day gets longer.
    assert_eq!(ask(&setup, request("x", 19), &storage).await, (9, 2));
    // Other steps are never served from these.
    let shifted = QueryRequest::range("x", 20 * HOUR + 1, 20 * HOUR + 1 + 9 * DAY, HOUR);
    assert_eq!(ask(&setup, shifted, &storage).await, (0, 11));
}

#[tokio::test]
async fn annotations_of_steps_that_are_not_requested_are_not_served() {
    let setup = Setup::new();
    let storage = storage("0+1x20 _x30 {{count:1}}x180").await;
    assert_eq!(ask(&setup, request("rate(x[2h])", 20), &storage).await, (0, 11));
    assert_eq!(ask(&setup, request("rate(x[2h])", 20), &storage).await, (10, 1));
    assert_eq!(ask(&setup, request("rate(x[2h])", 22), &storage).await, (9, 2));
}

#[tokio::test]
async fn changes_are_seen_at_once() {
    let setup = Setup::new();
    let before = storage("0x240").await;
    for text in ["x", "x offset 3d"] {
        ask(&setup, request(text, 20), &before).await;
    }
    // A late sample is in a shard: the history ends before it.
    let after = storage("0x99 7 0x139").await;
    assert_eq!(ask(&setup, request("x", 20), &after.with_history(100 * HOUR)).await, (5, 6));
    // It is in the bucket. The next day reads its day for the lookback.
    after.changes.lock().unwrap().push(100 * HOUR);
    assert_eq!(ask(&setup, request("x", 20), &after).await, (8, 3));
    assert_eq!(ask(&setup, request("x offset 3d", 20), &after).await, (8, 2));
}

#[tokio::test]
async fn a_result_is_not_stored_if_the_data_change_meanwhile() {
    let setup = Setup::new();
    let storage = storage("0x240").await;
    let request = QueryRequest::range("x", HOUR, DAY + HOUR, HOUR);
    *storage.next_change.lock().unwrap() = Some(0);
    ask(&setup, request.clone(), &storage).await;
    // The change is undone, so the fingerprints are those from before the evaluation.
    storage.changes.lock().unwrap().clear();
    assert_eq!(ask(&setup, request, &storage).await, (0, 2));
}

#[tokio::test]
async fn tenants_settings_and_bounds_have_their_own_entries() {
    let setup = Setup::new();
    let storage = storage("0+1x240").await;
    for (text, cached) in [("x + start()", 0), ("x + end()", 0), ("x - x @ start()", 0), ("x + range()", 10), ("x", 10)]
    {
        ask(&setup, request(text, 20), &storage).await;
        assert_eq!(ask(&setup, request(text, 21), &storage).await.0, cached, "{text}");
    }
    ask(&setup, request("x offset (range() / 9)", 20), &storage).await;
    let shorter = QueryRequest::range("x offset (range() / 9)", 20 * HOUR, 8 * DAY, HOUR);
    assert_eq!(ask(&setup, shorter, &storage).await.0, 0);
    let lookback = QueryRequest { lookback: Some(Duration::from_secs(1)), ..request("x", 20) };
    assert_eq!(ask(&setup, lookback, &storage).await.0, 0);
    let other = Storage { tenant: TenantId::new("other").unwrap(), ..storage.clone() };
    assert_eq!(ask(&setup, request("x", 20), &other).await.0, 0);
    let without_history = Storage { history_end_ms: None, ..storage };
    assert_eq!(ask(&setup, request("x", 20), &without_history).await.0, 0);
}

#[tokio::test]
async fn the_size_is_limited() {
    let storage = storage("0+1x240").await;
    for (kib, is_used) in [(0, false), (20, true)] {
        let setup = Setup::with(FrontendConfig { cache: ByteSize::kib(kib), ..FrontendConfig::default() }, options());
        for text in ["x", "x + 1", "x + 2"] {
            ask(&setup, request(text, 20), &storage).await;
            assert!(setup.metric("ringwood_frontend_cache_bytes") <= kib << 10);
        }
        assert_eq!(ask(&setup, request("x + 2", 20), &storage).await.0 == 10, is_used);
        assert_eq!(ask(&setup, request("x", 20), &storage).await.0, 0);
    }
}

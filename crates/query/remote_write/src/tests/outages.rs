//! Outages of the receiver, of storage, of scrapers and of the sender.

use std::sync::Arc;

use model::{Labels, Sample, Timestamp, Value};
use prost::Message;
use proto::remote_write as stored;
use shared_state::{Listing, Space};

use super::storage::labels;
use super::{START_MS, World};
use crate::batch::Outgoing;
use crate::checkpoint::Checkpoint;
use crate::delivery::{Repeats, deliver};
use crate::progress::{metric_of, slice_of};

/// Fewer reads, for tests that last hours.
const SELDOM: &str = "queue_config: {batch_send_deadline: 30s, max_samples_per_send: 7, max_shards: 3}";

#[track_caller]
fn assert_sent_once(world: &World) {
    world.assert_complete();
    let stored: usize = world.stored.0.lock().series.values().map(|samples| samples.len()).sum();
    assert_eq!(world.counter("samples") - world.counter("samples_retried"), stored as u64);
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_the_receiver_may_be_longer_than_the_window_for_late_samples() {
    let world = World::new();
    // One partition takes far longer to catch up than the other.
    (0..30).for_each(|number| world.stored.add(&format!("large/{number}"), (number..4 * 3600).step_by(30)));
    world.stored.add("up", (0..4 * 3600).step_by(60));
    let _process = world.start(SELDOM);
    world.wait(100).await;
    world.server.state.lock().is_down = true;
    world.wait(4 * 3600).await;
    world.server.state.lock().is_down = false;
    world.wait(200).await;
    assert_sent_once(&world);
}

/// A ring returns some seconds after its partition has changed its owner.
async fn late_samples_after_a_hand_over(seconds: u64) -> World {
    let world = World::new();
    world.stored.add("up/near", (0..3000).step_by(15));
    world.stored.add("up/seldom", (0..3000).step_by(600));
    world.stored.add("up/far", (0..100).step_by(15));
    let process = world.start(SELDOM);
    world.wait(2400).await;
    process.stop().await;
    let _process = world.start(SELDOM);
    if seconds > 0 {
        world.wait(seconds).await;
    }
    // Its series go on, began, and began and ended during its outage.
    world.stored.add("up/far", (105..3000).step_by(15));
    world.stored.add("up/began", (500..3000).step_by(15));
    world.stored.add("up/ended", (700..1100).step_by(15));
    world.wait(700).await;
    world
}

#[tokio::test(start_paused = true)]
async fn late_samples_are_sent_once_and_in_order_also_by_the_next_owner() {
    assert_sent_once(&late_samples_after_a_hand_over(1).await);
}

#[tokio::test(start_paused = true)]
async fn late_samples_that_are_stored_during_a_hand_over_are_not_lost() {
    late_samples_after_a_hand_over(0).await.assert_complete();
}

#[tokio::test(start_paused = true)]
async fn slow_targets_lose_nothing_in_a_hand_over() {
    let world = World::new();
    let add = |target: i64, seconds: std::ops::Range<i64>| {
        ["m1", "m2"]
            .iter()
            .for_each(|metric| world.stored.add(&format!("{metric}/{target}"), seconds.clone().step_by(5)));
    };
    (0..100).for_each(|target| add(target, 0..if target % 10 == 5 { 80 } else { 150 }));
    let process = world.start("");
    world.wait(100).await;
    process.stop().await;
    (5..100).step_by(10).for_each(|target| add(target, 80..150));
    let _process = world.start("");
    world.wait(100).await;
    world.assert_complete();
    assert_eq!(world.counter("samples_failed"), 0);
}

#[tokio::test(start_paused = true)]
async fn checkpoints_do_not_grow_with_the_series_and_the_bucket_is_not_used() {
    let mut sizes = Vec::new();
    for series in [300, 3000] {
        let world = World::new();
        (0..series).for_each(|number| world.stored.add(&format!("m{number:04}/{number}"), [1, 16]));
        let process = world.start("");
        world.wait(30).await;
        process.stop().await;
        let state = &world.shared.env.state;
        let mut listing = Listing::default();
        state.list(Space::RemoteWrite, None, &mut listing).await.unwrap();
        let mut bytes = 0;
        for key in listing.versions.keys() {
            bytes += state.get(key).await.unwrap().unwrap().value.len();
        }
        sizes.push(bytes);
        assert_eq!(world.bucket.list("").await.unwrap(), []);
    }
    assert!(sizes[0] == sizes[1] && sizes[0] < 1000, "{sizes:?}");
}

#[tokio::test(start_paused = true)]
async fn a_checkpoint_without_a_census_is_continued_without_a_repeat() {
    let world = World::new();
    world.stored.add("up", (0..200).step_by(10));
    world.wait(100).await;
    // Its writer has sent the nine samples up to second 80, and has read up to second 85.
    let up = labels("up");
    let checkpoint = stored::Checkpoint {
        floor_ms: START_MS,
        is_released: true,
        samples: Some(stored::Newest { series: vec![up.series_hash().0], ages_ms: vec![5_000] }),
        slices: vec![slice_of(START_MS)],
        metrics: vec![metric_of(&up)],
        counts: vec![9],
        ..Default::default()
    };
    let mut bytes = [&(START_MS + 85_000).to_le_bytes()[..], &checkpoint.encode_to_vec()].concat();
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    let partition_of_up = 1;
    Checkpoint::new(&world.endpoint(""), partition_of_up).save(bytes.into()).await.unwrap();
    // The second process reads the checkpoint of the first one, whose census lacks these nine samples.
    for _ in 0..2 {
        let process = world.start("");
        world.wait(70).await;
        process.stop().await;
    }
    let received: Vec<i64> = world.server.state.lock().series[&up].keys().map(|ms| (ms - START_MS) / 1000).collect();
    assert_eq!(received, Vec::from_iter((90..200).step_by(10)));
    assert_eq!(world.counter("samples"), 11);
}

#[tokio::test(start_paused = true)]
async fn samples_that_are_stored_out_of_order_repeat_only_their_metric_and_only_once() {
    let world = World::new();
    world.server.state.lock().takes_late = true;
    world.stored.add("a", [10, 30, 950]);
    world.stored.add("b", [10, 30]);
    let _process = world.start(SELDOM);
    world.wait(1000).await;
    world.stored.add("a", [20]);
    world.wait(600).await;
    world.assert_complete();
    assert_eq!(world.counter("samples"), 5 + 3);
}

#[tokio::test(start_paused = true)]
async fn a_killed_sender_loses_nothing_although_repeats_are_rejected() {
    let world = World::new();
    for (name, interval) in [("up/a", 1), ("up/b", 3), ("up/c", 15)] {
        world.stored.add(name, (0..400).step_by(interval));
    }
    for seconds in 7..25 {
        let process = world.start("");
        world.wait(seconds).await;
        drop(process);
    }
    let _process = world.start("");
    world.wait(200).await;
    world.assert_complete();
    assert!(world.counter("repeats_rejected") > 0 && world.counter("samples_failed") == 0);
}

#[tokio::test(start_paused = true)]
async fn a_read_of_which_only_some_requests_arrived_is_completed() {
    let series = |number: usize| {
        let samples = (1..=5).map(|time| (Sample { timestamp: Timestamp(time), value: Value::Float(1.0) }, 0));
        Outgoing::new(Labels::from_pairs([("__name__", &*format!("m{number:02}"))]), samples.collect())
    };
    for arrived in [0..7, 13..20] {
        let world = World::new();
        let endpoint = Arc::new(world.endpoint(""));
        deliver(&endpoint, arrived.map(series).collect(), Repeats::Before(0)).await;
        deliver(&endpoint, (0..20).map(series).collect(), Repeats::Before(6)).await;
        let state = world.server.state.lock();
        let samples = state.accepted.iter().flat_map(|it| it.samples.iter().map(|(time, _)| (&it.labels, *time)));
        assert_eq!(samples.collect::<std::collections::BTreeSet<_>>().len(), 100);
    }
}

#[tokio::test(start_paused = true)]
async fn reads_that_break_off_are_continued() {
    let world = World::new();
    ["up/a", "up/b"].iter().for_each(|name| world.stored.add(name, (0..500).step_by(15)));
    let _process = world.start("");
    for is_failing in [false, true, false] {
        world.stored.0.lock().is_failing = is_failing;
        world.wait(200).await;
    }
    assert_sent_once(&world);
}

#[tokio::test(start_paused = true)]
async fn a_backlog_that_arrives_after_newer_samples_is_sent_before_them() {
    let world = World::new();
    world.stored.0.lock().is_failing = true;
    let _process = world.start("");
    world.wait(100).await;
    world.stored.0.lock().is_failing = false;
    world.stored.add("up", [90]);
    world.wait(10).await;
    world.stored.add("up", [30, 60]);
    world.wait(20).await;
    assert_sent_once(&world);
}

#[tokio::test(start_paused = true)]
async fn samples_before_the_start_and_beyond_the_age_limit_are_not_sent() {
    let world = World::new();
    world.stored.add("up", [-5, 1, 100, 290]);
    world.server.state.lock().is_down = true;
    let _process = world.start("queue_config: {sample_age_limit: 2m}");
    world.wait(300).await;
    world.server.state.lock().is_down = false;
    world.wait(60).await;
    assert_eq!(world.server.state.lock().floats(), [290.0]);
    assert_eq!(world.counter("samples_dropped"), 2);
}

#[tokio::test(start_paused = true)]
async fn a_shared_request_is_repeated_without_the_samples_of_a_cancelled_partition() {
    for cancelled in [0, 1] {
        let world = World::new();
        let endpoint = &Arc::new(world.endpoint(""));
        world.server.answer(503, "10", "");
        let partition = |number: u8| {
            let sample = Sample { timestamp: Timestamp(super::START_MS), value: Value::Float(number.into()) };
            let series = Outgoing::new(super::storage::labels(&format!("up/{number}")), vec![(sample, 0)]);
            let limit = std::time::Duration::from_secs(if number == cancelled { 5 } else { 60 });
            endpoint.clock().timeout(limit, deliver(endpoint, vec![series], Repeats::Before(0)))
        };
        tokio::join!(partition(0), partition(1));
        assert_eq!(world.server.state.lock().floats(), [f64::from(1 - cancelled)]);
    }
}

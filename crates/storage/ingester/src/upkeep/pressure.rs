//! Counts the heads of a node regularly while they are under pressure.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use proto::pressure::HeadPressure;

use crate::memory::HeadMemory;
use crate::memory::budget::{Line, Resource};
use crate::memory::growth::PressureFile;
use crate::replicas::Replicas;

const INTERVAL: Duration = Duration::from_secs(5);
/// How often a starting node looks whether its replicas have loaded their series.
const LOADING_PAUSE: Duration = Duration::from_millis(100);

/// Keeps the reports and the file of a node current. Never returns.
pub(crate) async fn watch(replicas: Arc<Replicas>, mut file: PressureFile) {
    let (memory, clock) = (replicas.memory(), replicas.clock());
    // The file is corrected as soon as the heads are loaded. A process that is killed again and again may never live for a whole
    // interval, and each start would otherwise give away the room that the outdated file shows.
    while saving_culprits(memory, &mut file, clock.timeout(INTERVAL, until_loaded(&replicas))).await.is_none() {
        count(&replicas, &mut file).await;
    }
    if file.saved().is_some() || memory.budget.own_fill().free_bytes(Line::Pressure) == 0 {
        save(&mut file, Some(present_pressure(memory))).await;
    }
    loop {
        saving_culprits(memory, &mut file, clock.sleep_about(INTERVAL)).await;
        count(&replicas, &mut file).await;
    }
}

/// Waits for a future, and meanwhile saves each new culprit at once.
///
/// A culprit that a crash has erased would get a part of the reserve again before the node has found it a second time.
async fn saving_culprits<T>(memory: &HeadMemory, file: &mut PressureFile, waiting: impl Future<Output = T>) -> T {
    let mut waiting = pin!(waiting);
    loop {
        tokio::select! {
            biased;
            output = &mut waiting => return output,
            () = memory.reports.culprits_changed() => {}
        }
        let pressure = present_pressure(memory);
        // Only a count decides that the file is no longer needed.
        if !pressure.culprits.is_empty() {
            save(file, Some(pressure)).await;
        }
    }
}

async fn until_loaded(replicas: &Replicas) {
    while !replicas.are_loaded() {
        replicas.clock().sleep(LOADING_PAUSE).await;
    }
}

/// Takes a census if one is needed, and updates the reports and the file.
async fn count(replicas: &Replicas, file: &mut PressureFile) {
    let memory = replicas.memory();
    let room = memory.budget.least_room();
    let is_pressed = room.fill.free_bytes(Line::Pressure) == 0 || memory.budget.lacks(Resource::Memory);
    let mut tracker = memory.tracker.clone().lock_owned().await;
    let of_neighbours = memory.budget.culprits_of_neighbours();
    tracker.follow_neighbours(&of_neighbours);
    if tracker.is_calm() && !is_pressed {
        if file.saved().is_none() {
            return;
        }
        drop(tracker);
    } else {
        let heads = replicas.view_heads().await;
        let reports = memory.reports.clone();
        let review = move || {
            tracker.count(&heads, room);
            tracker.review(room, is_pressed, heads.seen_at);
            reports.update(&tracker, &heads.endings.state.site_label());
        };
        memory.pool.run(review).await;
    }
    let pressure = present_pressure(memory);
    // After an early drop, the culprit of a neighbour can fill these heads again before the next count.
    let is_worth_saving = is_pressed || !pressure.culprits.is_empty() || !of_neighbours.is_empty();
    save(file, is_worth_saving.then_some(pressure)).await;
}

fn present_pressure(memory: &HeadMemory) -> HeadPressure {
    let fill = memory.budget.own_fill();
    HeadPressure {
        needed_bytes: fill.needed_bytes,
        limit_bytes: fill.limit_bytes,
        copied_bytes: memory.budget.copied_bytes(),
        last_handover: memory.budget.last_handover(),
        culprits: memory.reports.pressure().culprits,
        ..Default::default()
    }
}

async fn save(file: &mut PressureFile, pressure: Option<HeadPressure>) {
    if let Err(error) = file.save(pressure).await {
        tracing::warn!(%error, "can't save the culprits for a restart");
    }
}

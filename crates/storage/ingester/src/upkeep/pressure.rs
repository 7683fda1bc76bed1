//! Counts the heads of a node regularly while they are under pressure.

use std::sync::Arc;
use std::time::Duration;

use proto::pressure::HeadPressure;

use crate::memory::budget::{Line, Resource};
use crate::memory::growth::PressureFile;
use crate::replicas::Replicas;

const INTERVAL: Duration = Duration::from_secs(5);

/// Keeps the reports and the file of a node current. Never returns.
pub(crate) async fn watch(replicas: Arc<Replicas>, mut file: PressureFile) {
    let memory = replicas.memory();
    loop {
        replicas.clock().sleep_about(INTERVAL).await;
        let room = memory.budget.least_room();
        let is_pressed = room.fill.free_bytes(Line::Pressure) == 0 || memory.budget.lacks(Resource::Memory);
        let mut tracker = memory.tracker.clone().lock_owned().await;
        let of_neighbours = memory.budget.culprits_of_neighbours();
        tracker.follow_neighbours(&of_neighbours);
        if tracker.is_calm() && !is_pressed {
            if file.saved().is_none() {
                continue;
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
        let fill = memory.budget.own_fill();
        let culprits = memory.reports.pressure().culprits;
        // After an early drop, the culprit of a neighbour can fill these heads again before the next count.
        let is_worth_saving = is_pressed || !culprits.is_empty() || !of_neighbours.is_empty();
        let pressure = HeadPressure {
            needed_bytes: fill.needed_bytes,
            limit_bytes: fill.limit_bytes,
            copied_bytes: memory.budget.copied_bytes(),
            last_handover: memory.budget.last_handover(),
            culprits,
            ..Default::default()
        };
        if let Err(error) = file.save(is_worth_saving.then_some(pressure)).await {
            tracing::warn!(%error, "can't save the culprits for a restart");
        }
    }
}

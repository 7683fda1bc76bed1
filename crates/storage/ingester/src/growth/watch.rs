//! Counts the heads of a node regularly while they are under pressure.

use std::sync::Arc;
use std::time::Duration;

use head::HeadView;
use proto::pressure::HeadPressure;

use super::census::{Heads, ShardHead};
use super::file::PressureFile;
use crate::budget::{Line, Resource};
use crate::replicas::Replicas;

const INTERVAL: Duration = Duration::from_secs(5);

/// Keeps the reports and the file of a node current. Never returns.
pub(crate) async fn watch(replicas: Arc<Replicas>, mut file: PressureFile) {
    let admission = replicas.admission();
    loop {
        replicas.clock().sleep_about(INTERVAL).await;
        let room = admission.budget.least_room();
        let is_pressed = room.fill.free_bytes(Line::Pressure) == 0 || admission.budget.lacks(Resource::Memory);
        let mut tracker = admission.tracker.clone().lock_owned().await;
        tracker.follow_neighbours(&admission.budget.culprits_of_neighbours());
        if tracker.is_calm() && !is_pressed {
            if file.saved().is_none() {
                continue;
            }
            drop(tracker);
        } else {
            let heads = view_heads(&replicas).await;
            let reports = admission.reports.clone();
            let review = move || {
                tracker.count(&heads, room);
                tracker.review(room, is_pressed, heads.seen_at);
                reports.update(&tracker, &heads.endings.state.site_label());
            };
            admission.pool.run(review).await;
        }
        let fill = admission.budget.own_fill();
        let culprits = admission.reports.pressure().culprits;
        let is_worth_saving = is_pressed || !culprits.is_empty();
        let pressure = HeadPressure {
            needed_bytes: fill.needed_bytes,
            limit_bytes: fill.limit_bytes,
            copied_bytes: admission.budget.copied_bytes(),
            culprits,
            ..Default::default()
        };
        if let Err(error) = file.save(is_worth_saving.then_some(pressure)).await {
            tracing::warn!(%error, "can't save the culprits for a restart");
        }
    }
}

/// The heads of all replicas of a node, for a census.
pub(crate) async fn view_heads(replicas: &Replicas) -> Heads {
    let seen_at = replicas.clock().now();
    let mut shards = Vec::new();
    for replica in replicas.all() {
        let is_loaded = replica.is_loaded();
        let view = HeadView::clone(&replica.group.view().await.1);
        shards.push(ShardHead { shard: replica.shard, view, is_loaded });
    }
    Heads { shards, endings: replicas.quotas().endings(), seen_at }
}

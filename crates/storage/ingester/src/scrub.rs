//! Verifies files that no query reads, so that damage is found while other replicas can still repair it.

use std::sync::Arc;
use std::time::Duration;

use head::Segment;
use stdx::CpuPool;

use crate::replica::Replica;

/// Verifies every segment of a replica once in the interval `every`, spread evenly. Never returns.
pub(crate) async fn scrub(replica: Arc<Replica>, every: Duration, reading: CpuPool) {
    let clock = replica.clock().clone();
    loop {
        let (_, view) = replica.group.view().await;
        let segments: Vec<Arc<Segment>> = view.segments().cloned().collect();
        drop(view);
        let pause = every / segments.len().max(1) as u32;
        if segments.is_empty() {
            clock.sleep(pause).await;
        }
        for segment in segments {
            clock.sleep(pause).await;
            if let Err(error) = reading.run(move || segment.verify()).await {
                replica.damage.report(&error.to_string());
            }
        }
    }
}

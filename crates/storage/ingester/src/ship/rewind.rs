//! Brings a shard back to the cluster's time after a clock was ahead.

use std::time::Duration;

use head::HeadView;
use proto::entry::entry::Entry as Command;
use proto::entry::{Cut, Rewind};
use stdx::Instant;

use super::env::{CATALOG_LIMIT, ShipEnv, ShipError, propose};
use crate::replica::Replica;

/// How far a shard may be ahead of the cluster's time, in ms. Receivers accept samples that are ten minutes ahead of their clocks.
const AHEAD_MS: i64 = 11 * 60_000;
/// The shortest time between two rewinds. Each walks over the head, and a receiver with a wrong clock may cause one after another.
const PAUSE: Duration = Duration::from_secs(10);

/// What the leader of a shard remembers of its rewinds.
#[derive(Debug, Default)]
pub(super) struct Rewinds {
    last: Option<Instant>,
}

impl Rewinds {
    /// Rewinds a shard that is far ahead of the cluster's time. One that is being removed ships its samples in the future instead.
    pub(super) async fn step(&mut self, env: &ShipEnv, replica: &Replica) -> Result<(), ShipError> {
        let (_, view) = replica.group.view().await;
        let now_ms = env.clock.wall_ms();
        let state = env.client.state();
        if state.shard_map.as_ref().is_some_and(|map| map.is_drained(replica.shard)) {
            let Some(cut) = final_cut(&view, now_ms) else { return Ok(()) };
            return propose(replica, Command::Cut(cut)).await;
        }
        let Some(reached_ms) = view.reached_ms().filter(|reached_ms| is_far_ahead(*reached_ms, now_ms)) else {
            return Ok(());
        };
        if self.last.is_some_and(|last| env.clock.now() < last + PAUSE) {
            return Ok(());
        }
        // The catalog must have all blocks whose samples the head has dropped.
        let (held_from_ms, held_version) = view.held_from();
        let state = env.clock.timeout(CATALOG_LIMIT, env.client.reached(held_version)).await;
        let shipped_until_ms = state.map_or(held_from_ms, |state| {
            state.shipped_until_ms(replica.shard).max(state.adopted_before_ms).unwrap_or(i64::MIN)
        });
        let rewind = Rewind { now_ms: env.clock.wall_ms(), shipped_until_ms, last_shipped: view.last_cuts().1 };
        propose(replica, Command::Rewind(rewind)).await?;
        self.last = Some(env.clock.now());
        tracing::warn!(
            shard = %replica.shard,
            ahead_seconds = reached_ms.saturating_sub(now_ms) / 1000,
            "the shard was ahead of the cluster's time, so a clock was or is wrong; it accepts samples of the present again, \
             and keeps those in the future"
        );
        Ok(())
    }
}

fn is_far_ahead(time_ms: i64, now_ms: i64) -> bool {
    time_ms > now_ms.saturating_add(AHEAD_MS)
}

/// The cut that closes all samples of a shard that gets no more, if the usual cuts would not do so soon.
fn final_cut(view: &HeadView, now_ms: i64) -> Option<Cut> {
    let window_ms = view.limits().window_ms;
    let newest_ms = view.time_range().end().as_ms().max(view.cut_end_ms().unwrap_or(i64::MIN));
    let end_ms = newest_ms.saturating_add(window_ms - newest_ms.rem_euclid(window_ms));
    (is_far_ahead(newest_ms, now_ms) && view.has_open_before(end_ms)).then(|| Cut {
        cut: view.last_cuts().0 + 1,
        end_ms,
        ..Cut::default()
    })
}

#[cfg(test)]
mod tests {
    use head::{Head, HeadLimits};
    use model::{Labels, TenantId, Value};
    use record::{PushOptions, PushedSeries};

    use super::*;

    #[test]
    fn a_shard_that_is_removed_does_not_wait_for_the_time_of_its_samples_in_the_future() {
        const DAY_MS: i64 = 86_400_000;
        let mut head = Head::new(HeadLimits::default());
        let labels = Labels::from_pairs([("__name__", "a")]);
        let samples = vec![(365 * DAY_MS, Value::Float(1.0))];
        let series = PushedSeries { labels, samples, starts: Vec::new(), exemplars: Vec::new() };
        head.append_pushed(&TenantId::default(), &[series], &PushOptions::default());
        assert_eq!(final_cut(&head.view(), 365 * DAY_MS - 600_000), None, "the sample is within the usual limit");
        head.rewind(&Rewind { now_ms: DAY_MS, ..Rewind::default() });
        let cut = final_cut(&head.view(), DAY_MS).unwrap();
        assert!(head.cut(cut.cut, cut.end_ms) && !head.view().has_open_before(i64::MAX));
        assert_eq!(final_cut(&head.view(), DAY_MS), None);
    }
}

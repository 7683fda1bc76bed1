//! Spreads items by their cost.
//!
//! A worker with more than the mean load releases tokens of the hash ring, and one with less takes them back. Either is a new
//! version of the membership, so the items are handed over as usual. An item that costs more than the excess stays where it is.

use std::collections::BTreeMap;
use std::time::Duration;

use model::TargetId;
use ring::{ScraperRing, Tokens};
use tokio::time::Instant;

/// How often the load is added up.
const MEASURE_INTERVAL: Duration = Duration::from_secs(10);
/// How long the membership must be the same before tokens change. By then the new owners of items have reported their costs.
const STABLE_TIME: Duration = Duration::from_secs(90);
/// A load may differ from the mean by an eighth of that, ...
const TOLERATED_PART: u64 = 8;
/// ... and always by as much as 25,000 series every 30 s.
const TOLERATED_LOAD: u64 = 50_000;

/// The load of a worker, and the tokens that it has released.
#[derive(Debug, Default)]
pub(crate) struct Balance {
    by_token: BTreeMap<u8, u64>,
    measured: Option<Instant>,
    /// When the load was last compared with the mean, or no mean was known.
    changed: Option<Instant>,
    pub(crate) released: Tokens,
}

impl Balance {
    /// The load of the worker `me`. `costs` may have items that it does not own.
    pub(crate) fn load(
        &mut self,
        ring: &ScraperRing,
        me: &str,
        now: Instant,
        costs: impl FnOnce() -> Vec<(TargetId, u64)>,
    ) -> u64 {
        if self.measured.is_none_or(|at| now >= at + MEASURE_INTERVAL) {
            self.measured = Some(now);
            self.by_token.clear();
            for (item, cost) in costs() {
                if let Some((_, token)) = ring.token(item).filter(|(owner, _)| *owner == me) {
                    *self.by_token.entry(token).or_default() += cost;
                }
            }
        }
        self.by_token.values().sum()
    }

    /// Follows [`proto::meta::LeaseReply::mean_load`]. The membership is the same since `stable_since`.
    pub(crate) fn follow(&mut self, mean: Option<u64>, stable_since: Instant, now: Instant) {
        let Some(mean) = mean else { return self.released.clear() };
        if mean == 0 {
            // The first costs are those of a few items. Tokens that were released for them would soon be taken back.
            self.changed = Some(now);
        }
        if now < self.changed.map_or(stable_since, |at| at.max(stable_since)) + STABLE_TIME {
            return;
        }
        self.changed = Some(now);
        let load: u64 = self.by_token.values().sum();
        if load.abs_diff(mean) <= TOLERATED_LOAD.max(mean / TOLERATED_PART) {
            return;
        }
        if load < mean {
            // A token has a 256th of the mean on average. Half of the difference is made up.
            let count = 1 + (mean - load) / mean.div_ceil(128);
            self.released = self.released.iter().copied().skip(count as usize).collect();
            return;
        }
        let mut excess = load - mean;
        for (token, cost) in &self.by_token {
            if let Some(rest) = excess.checked_sub(*cost) {
                excess = rest;
                self.released.insert(*token);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The loads after some rounds, in the last of which nothing may change.
    fn settle(workers: &mut [Balance], costs: &[u64], now: &mut Instant) -> Vec<u64> {
        let start = *now;
        let name = |at: usize| format!("scraper-{at}");
        let mut history = Vec::new();
        for _ in 0..15 {
            *now += STABLE_TIME;
            let members = workers.iter().enumerate().map(|(at, it)| (name(at).into(), it.released.clone()));
            let ring = ScraperRing::with_released(1, members);
            let costs = || (0..).map(TargetId).zip(costs.iter().copied()).collect();
            let loads: Vec<u64> =
                workers.iter_mut().enumerate().map(|(at, it)| it.load(&ring, &name(at), *now, costs)).collect();
            let mean = loads.iter().sum::<u64>() / loads.len() as u64;
            workers.iter_mut().for_each(|worker| worker.follow(Some(mean), start, *now));
            history.push(loads);
        }
        assert_eq!(history[12..14], history[13..]);
        history.remove(14)
    }

    #[tokio::test]
    async fn the_first_costs_move_nothing() {
        let start = stdx::Clock::system().now();
        let ring = ScraperRing::new(1, ["a".into()]);
        let mut worker = Balance::default();
        let mut now = start + 2 * STABLE_TIME;
        worker.follow(Some(0), start, now);
        for (pause, has_released) in [(MEASURE_INTERVAL, false), (STABLE_TIME, true)] {
            now += pause;
            let load = worker.load(&ring, "a", now, || (0..100).map(|id| (TargetId(id), 5_000)).collect());
            worker.follow(Some(load / 2), start, now);
            assert_eq!(!worker.released.is_empty(), has_released);
        }
    }

    #[tokio::test]
    async fn the_owner_of_a_large_item_gets_fewer_small_ones() {
        for (count, large) in [(2, 1_500_000), (3, 1_500_000), (5, 700_000), (5, 5_000_000)] {
            let mut now = stdx::Clock::system().now();
            let mut workers: Vec<_> = (0..count).map(|_| Balance::default()).collect();
            let mut costs = vec![5_000; 800];
            for first in [large, 5_000] {
                costs[0] = first;
                let loads = settle(&mut workers, &costs, &mut now);
                let total: u64 = costs.iter().sum();
                assert_eq!(loads.iter().sum::<u64>(), total);
                assert!(loads.iter().all(|load| *load <= first.max(total / count) * 9 / 8), "{loads:?}");
            }
            workers[0].released.insert(7);
            workers[0].follow(None, now, now);
            assert!(workers[0].released.is_empty(), "an older worker has joined");
        }
    }
}

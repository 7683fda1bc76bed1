//! The outages of whole zones, which do not count towards the replacement of their ingesters.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::LEASE;

/// When all ingesters of a zone with several were last silent.
#[derive(Default)]
pub(super) struct Outages(BTreeMap<String, Instant>);

impl Outages {
    /// The zones that are down, or have returned within `limit`: their nodes start one by one. `members` has the zone and the
    /// silence of each ingester.
    pub(super) fn awaited(&mut self, members: &[(&str, Duration)], now: Instant, limit: Duration) -> BTreeSet<String> {
        let mut zones: BTreeMap<&str, Vec<Duration>> = BTreeMap::new();
        for &(zone, silence) in members {
            zones.entry(zone).or_default().push(silence);
        }
        zones.retain(|zone, silences| !zone.is_empty() && silences.len() > 1);
        for (zone, silences) in &zones {
            if silences.iter().all(|silence| *silence > LEASE) {
                self.0.insert((*zone).to_owned(), now);
            }
        }
        self.0.retain(|zone, at| zones.contains_key(zone.as_str()) && now.duration_since(*at) <= limit);
        self.0.keys().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_for_an_ingester_begins_again_when_its_zone_returns() {
        let seconds = Duration::from_secs;
        let start = stdx::Clock::system().now();
        let mut outages = Outages::default();
        for (at, of_first, is_awaited) in
            [(10, 0, false), (900, 890, true), (901, 0, true), (1500, 0, true), (1501, 0, false)]
        {
            let members = [("a", of_first), ("a", at), ("alone", at), ("", at), ("", at)];
            let members = members.map(|(zone, silence)| (zone, seconds(silence)));
            let awaited = outages.awaited(&members, start + seconds(at), seconds(600));
            assert_eq!(Vec::from_iter(awaited), Vec::from_iter(is_awaited.then_some("a")), "at {at} s");
        }
    }
}

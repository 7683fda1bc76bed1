//! Compares two gateways as a scraper sees them. What both have in common, such as a dead ingester or a full link, decides nothing.

use std::time::Duration;

/// One gateway is slower than another if its round trip exceeds twice that of the other by this.
const SLOWER_BY: Duration = Duration::from_millis(500);

/// The result of a probe. The default is that of a flawless gateway.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Standing {
    /// Without an answer, how long that was waited for.
    pub(crate) round_trip: Duration,
    /// How much of that may be due to the scraper's own samples on the connection.
    pub(crate) queueing: Duration,
    /// Without an answer, the last one on this connection.
    pub(crate) report: Option<Report>,
}

/// What a gateway says about itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Report {
    pub(crate) gateway_id: u64,
    /// How many connections with the same traffic it has.
    pub(crate) load: u32,
    /// Gateways check at different times, so only ranges that do not overlap show a difference.
    pub(crate) least_faults: u32,
    pub(crate) most_faults: u32,
}

/// Why another gateway is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Advantage {
    Reach,
    Speed,
    Load,
}

impl Advantage {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Reach => "it reaches more of the cluster",
            Self::Speed => "it answers sooner",
            Self::Load => "it has fewer scrapers",
        }
    }
}

impl Standing {
    /// Whether a connection has become worse since an earlier probe.
    pub(crate) fn is_worse_than(&self, earlier: &Self) -> bool {
        let faults = |it: &Self| it.report.map_or(0, |report| report.least_faults);
        faults(self) > faults(earlier) || self.is_slower_than(earlier)
    }

    /// Why a scraper should move here. A move for one advantage gives up none that comes before it, so moves come to an end.
    pub(crate) fn advantage_over(&self, present: &Self) -> Option<Advantage> {
        let reports = self.report.zip(present.report);
        match reports {
            Some((new, old)) if new.most_faults < old.least_faults => Some(Advantage::Reach),
            Some((new, old)) if new.most_faults > old.most_faults => None,
            _ if present.is_slower_than(self) => Some(Advantage::Speed),
            _ if self.is_slower_than(present) => None,
            Some((new, old)) if new.gateway_id != old.gateway_id && old.load.saturating_sub(new.load) > 1 => {
                Some(Advantage::Load)
            }
            _ => None,
        }
    }

    fn is_slower_than(&self, other: &Self) -> bool {
        self.round_trip > 2 * other.round_trip + SLOWER_BY + self.queueing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn standing(gateway_id: u64, (round_trip_ms, load, [least_faults, most_faults]): (u64, u32, [u32; 2])) -> Standing {
        let report = Some(Report { gateway_id, load, least_faults, most_faults });
        Standing { round_trip: Duration::from_millis(round_trip_ms), queueing: Duration::ZERO, report }
    }

    #[test]
    fn only_a_clear_difference_is_an_advantage_and_the_way_back_has_none() {
        for (present, other, expected) in [
            ((10, 1, [2, 2]), (900, 9, [1, 1]), Some(Advantage::Reach)),
            ((900, 1, [1, 1]), (10, 9, [1, 1]), Some(Advantage::Speed)),
            ((10, 5, [0, 0]), (90, 3, [0, 0]), Some(Advantage::Load)),
            ((10, 5, [0, 0]), (10, 4, [0, 0]), None),
            ((10, 5, [1, 1]), (10, 5, [0, 1]), None),
            ((3500, 5, [0, 0]), (2000, 5, [0, 0]), None),
        ] {
            let (present, other) = (standing(1, present), standing(2, other));
            assert_eq!([other.advantage_over(&present), present.advantage_over(&other)], [expected, None]);
        }
    }

    #[test]
    fn a_large_record_on_a_slow_link_is_no_reason_to_move() {
        let busy = Standing { queueing: Duration::from_secs(60), ..standing(1, (30_000, 1, [0, 0])) };
        assert_eq!(standing(2, (10, 1, [0, 0])).advantage_over(&busy), None);
    }
}

//! The senders of the site, and the faults of a run.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use engine::EngineOptions;

use super::dice::Dice;

pub(super) const SITE: &str = "eu";
/// The first rulers start when meta knows the site.
pub(super) const RULERS_START_MS: i64 = 6_000;
/// After this time, only a short return is followed by another fault of the link.
const LAST_FAULT_MS: i64 = 105_000;
/// How long a run continues after the last fault of the link.
const RECOVERY_MS: i64 = 58_000;
/// The longest return that is followed by another cut at once.
pub(super) const SHORT_RETURN_MS: i64 = 6_000;
/// How long after the return of its link a queue of an agent may go on pausing.
pub(super) const LONGEST_QUEUE_PAUSE_MS: i64 = 25_000;
/// The lookback with right clocks: longer than each interval, and shorter than most outages.
const LOOKBACK_MS: i64 = 16_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sender {
    /// The ring whose link has faults.
    Ring,
    /// A sender that is always on time.
    Other,
}

/// What stands behind [`Sender::Ring`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SiteKind {
    OneScraper,
    /// They share the targets and the link.
    TwoScrapers,
    /// An agent with parallel queues. The site has no ring, and so no rules of its own.
    Pushing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OtherSender {
    SecondRing,
    Centre,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LinkFault {
    Cut,
    /// Samples are delayed, and leases are not.
    Trailing {
        by_ms: i64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RulerFault {
    /// A ruler is killed, and starts again with its name.
    Restart,
    /// A ruler is killed, and one with another name starts.
    Loss,
    /// A ruler hands its groups over to a new one.
    HandOver,
}

pub(super) struct Plan {
    pub(super) site: SiteKind,
    pub(super) other: Option<OtherSender>,
    /// A sender, and by how much its clock is ahead.
    pub(super) wrong_clock: Option<(Sender, i64)>,
    /// The time of a batch on the healthy link. A batch has one scrape, so this decides how quickly a backlog passes.
    pub(super) latency: Duration,
    pub(super) ruler_count: u64,
    /// Both lists are in order of time.
    pub(super) link_faults: Vec<(Range<i64>, LinkFault)>,
    pub(super) ruler_faults: Vec<(i64, RulerFault)>,
    pub(super) end_ms: i64,
}

impl Sender {
    /// The name of its job, its machine and its ring.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Ring => "ring",
            Self::Other => "other",
        }
    }
}

impl Plan {
    pub(super) fn generate(dice: &Dice) -> Self {
        let site = dice.pick(&[SiteKind::OneScraper, SiteKind::OneScraper, SiteKind::TwoScrapers, SiteKind::Pushing]);
        // Rulers take the `up` of another sender, or that of a wrong clock, for the lease of a pushing site.
        let has_ring = site != SiteKind::Pushing;
        let other = (has_ring && dice.one_in(2)).then(|| dice.pick(&[OtherSender::SecondRing, OtherSender::Centre]));
        let sender = if other.is_some() && dice.one_in(3) { Sender::Other } else { Sender::Ring };
        let ahead_ms = dice.pick(&[-1, 1]) * dice.pick(&[15_000, dice.between(1_000, 15_000)]);
        let link_faults = link_faults(dice, site);
        let back_ms = link_faults.last().unwrap().0.end;
        let kinds = [RulerFault::Restart, RulerFault::Loss, RulerFault::HandOver];
        let ruler_fault = |_| (dice.between(30_000, back_ms + 10_000), dice.pick(&kinds));
        let mut ruler_faults: Vec<_> = (0..dice.between(0, 2)).map(ruler_fault).collect();
        ruler_faults.sort_by_key(|(time_ms, _)| *time_ms);
        ruler_faults.dedup_by(|later, earlier| later.0 - earlier.0 < 15_000);
        Self {
            site,
            other,
            wrong_clock: (has_ring && dice.one_in(2)).then_some((sender, ahead_ms)),
            latency: Duration::from_millis(dice.pick(&[10, 60, 200])),
            ruler_count: dice.pick(&[1, 1, 2]),
            link_faults,
            ruler_faults,
            end_ms: back_ms + RECOVERY_MS + if has_ring { 0 } else { LONGEST_QUEUE_PAUSE_MS },
        }
    }

    /// The addresses of a sender's targets.
    pub(super) fn targets(&self, sender: Sender) -> &'static [&'static str] {
        if sender == Sender::Ring && self.site != SiteKind::OneScraper {
            &["t0:80", "t1:80", "t2:80"]
        } else {
            &["t0:80"]
        }
    }

    pub(super) fn ahead_ms(&self, sender: Sender) -> i64 {
        self.wrong_clock.filter(|(of, _)| *of == sender).map_or(0, |(_, ahead_ms)| ahead_ms)
    }

    /// By how much a clock is behind. Rules look back that much further, or they would see none of its samples.
    pub(super) fn behind_ms(&self) -> i64 {
        self.wrong_clock.map_or(0, |(_, ahead_ms)| (-ahead_ms).max(0))
    }

    pub(super) fn lookback_ms(&self) -> i64 {
        LOOKBACK_MS + self.behind_ms()
    }

    pub(super) fn engine_options(&self) -> EngineOptions {
        EngineOptions { lookback: Duration::from_millis(self.lookback_ms().unsigned_abs()), ..EngineOptions::default() }
    }

    pub(super) fn cuts(&self) -> impl Iterator<Item = &Range<i64>> {
        self.link_faults.iter().filter(|(_, fault)| *fault == LinkFault::Cut).map(|(range, _)| range)
    }

    pub(super) fn cut_at(&self, time_ms: i64) -> Option<&Range<i64>> {
        self.cuts().find(|cut| cut.contains(&time_ms))
    }

    pub(super) fn has_trailing(&self) -> bool {
        self.cuts().count() < self.link_faults.len()
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { site, other, wrong_clock, latency, ruler_count, link_faults, ruler_faults, end_ms } = self;
        writeln!(
            f,
            "{site:?}; other sender: {other:?}; clock ahead: {wrong_clock:?}; lookback: {}; end: {end_ms}",
            self.lookback_ms()
        )?;
        writeln!(f, "link with {latency:?}: {link_faults:?}\n{ruler_count} rulers: {ruler_faults:?}")
    }
}

fn link_faults(dice: &Dice, site: SiteKind) -> Vec<(Range<i64>, LinkFault)> {
    let mut faults = Vec::new();
    let mut start_ms = dice.between(40_000, 55_000);
    while start_ms < LAST_FAULT_MS {
        let (fault, length_ms) = match dice.between(0, 3) {
            // The delay of the link keeps a steady distance only for a scraper with one target.
            0 if site == SiteKind::OneScraper => {
                (LinkFault::Trailing { by_ms: dice.between(6_000, 20_000) }, dice.between(40_000, 70_000))
            }
            1 => (LinkFault::Cut, dice.between(3_000, 25_000)),
            _ => (LinkFault::Cut, dice.between(25_000, 65_000)),
        };
        faults.push((start_ms..start_ms + length_ms, fault));
        start_ms += length_ms;
        if fault == LinkFault::Cut && dice.one_in(4) {
            let again_ms = start_ms + dice.between(500, SHORT_RETURN_MS);
            start_ms = again_ms + dice.between(8_000, 30_000);
            faults.push((again_ms..start_ms, fault));
        }
        start_ms += if dice.one_in(4) { dice.between(500, SHORT_RETURN_MS) } else { dice.between(10_000, 60_000) };
    }
    faults
}

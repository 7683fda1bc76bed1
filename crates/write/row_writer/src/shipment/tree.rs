//! The order in which the parts of a result are sent.
//!
//! Two writers may have a target at the same time, with different numbers of parts. No series may then be stored twice for
//! one tick: once in its old part, and once in its new one. So a part is sent only once it is known that the part from which it
//! was split off (its *parent*) has this tick in as many parts.

use proto::entry::{Outcome, RecordAnswer};

/// The number of parts of a target, as reported by the shard of one part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReportedParts {
    pub(crate) parts: u32,
    /// From this tick on, if any, all ticks are stored in this number of parts.
    since_ms: Option<i64>,
}

impl ReportedParts {
    /// `None` if the shard does not report parts.
    pub(crate) fn by(answer: &RecordAnswer) -> Option<Self> {
        (answer.parts > 0).then_some(Self { parts: answer.parts, since_ms: answer.parts_since_ms })
    }

    /// Whether a tick cannot have been stored in fewer parts than these.
    pub(crate) fn keeps(&self, parts: u32, tick_ms: i64) -> bool {
        self.parts >= parts && (parts == 1 || self.since_ms.is_some_and(|since| tick_ms >= since))
    }
}

/// The part from which another one was split off; part 0 was not.
pub(super) fn parent(part: u32) -> Option<u32> {
    part.checked_ilog2().map(|bit| part & !(1 << bit))
}

/// Whether a tick with this outcome is stored in as many parts as it was sent in, so that the parts split off from this one may
/// be sent.
pub(super) fn is_split(answer: &RecordAnswer, parts: u32, tick_ms: i64) -> bool {
    match answer.outcome() {
        Outcome::Stored => true,
        Outcome::Duplicate => {
            ReportedParts::by(answer).is_some_and(|reported| reported.parts == parts && reported.keeps(parts, tick_ms))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_split_off_from_the_part_with_their_series() {
        assert_eq!(parent(0), None);
        assert_eq!([1, 2, 3, 4, 5, 6, 7, 12].map(|part| parent(part).unwrap()), [0, 0, 1, 0, 1, 2, 3, 4]);
    }

    #[test]
    fn ticks_are_split_if_stored_after_the_target_was_split() {
        let answer = |outcome: Outcome, parts, parts_since_ms| RecordAnswer {
            outcome: outcome.into(),
            parts,
            parts_since_ms,
            ..RecordAnswer::default()
        };
        assert!(is_split(&answer(Outcome::Stored, 2, None), 2, 10));
        assert!(is_split(&answer(Outcome::Duplicate, 2, Some(10)), 2, 10));
        assert!(!is_split(&answer(Outcome::Duplicate, 2, Some(10)), 2, 9), "it may be older than the split");
        assert!(!is_split(&answer(Outcome::Duplicate, 1, None), 2, 10), "another scraper stored the whole tick here");
        assert!(!is_split(&answer(Outcome::Duplicate, 4, Some(1)), 2, 10), "another scraper splits the target further");
        assert!(!is_split(&answer(Outcome::TooOld, 2, Some(1)), 2, 10));
        assert!(!is_split(&answer(Outcome::Duplicate, 0, None), 2, 10));
    }
}

//! When the silence of a site begins to change an expression in one way, for example by making its values too low.

/// A time that is never reached.
pub(super) const NEVER: i64 = i64::MAX;

/// How an expression depends on the silence of its site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// It asks whether samples arrive: with `absent`, `unless`, `timestamp` or `count_over_time`.
    Explicit,
    /// It asks about values, which the missing samples distort.
    Incidental,
}

/// The period of a change. All times are in ms after the last sample.
#[derive(Clone, Copy, Debug)]
pub(super) struct Onset {
    /// When the change begins, whatever its cause is.
    pub(super) from: i64,
    /// When it begins by an [explicit](Cause::Explicit) cause, which is not before `from`.
    pub(super) explicit_from: i64,
    /// When the changed results end.
    pub(super) until: i64,
}

impl Onset {
    /// That of a change that does not happen.
    pub(super) const NONE: Self = Self { from: NEVER, explicit_from: NEVER, until: 0 };

    /// A change that lasts as long as the results do.
    pub(super) fn at(from: i64, cause: Cause) -> Self {
        let explicit_from = if cause == Cause::Explicit { from } else { NEVER };
        Self { from, explicit_from, until: NEVER }.within(NEVER)
    }

    /// The period in which either of two changes applies.
    pub(super) fn or(self, other: Self) -> Self {
        Self {
            from: self.from.min(other.from),
            explicit_from: self.explicit_from.min(other.explicit_from),
            until: self.until.max(other.until),
        }
    }

    /// The change to a range of the results, with an offset.
    pub(super) fn over(self, range_ms: i64, offset_ms: i64) -> Self {
        let later = |ms: i64| ms.saturating_add(offset_ms);
        let until = later(self.until.saturating_add(range_ms));
        Self { from: later(self.from), explicit_from: later(self.explicit_from), until }.within(NEVER)
    }

    /// The change to results that end at `reach`.
    pub(super) fn within(self, reach: i64) -> Self {
        if self.from >= reach {
            return Self::NONE;
        }
        let explicit_from = if self.explicit_from < reach { self.explicit_from } else { NEVER };
        Self { from: self.from, explicit_from, until: self.until.min(reach) }
    }
}

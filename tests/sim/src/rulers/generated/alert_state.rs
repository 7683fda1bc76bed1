//! The states of one alert in Prometheus. The oracles share no code for them with the ruler.

/// `for` and `keep_firing_for`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Durations {
    pub(super) hold_ms: i64,
    pub(super) keep_ms: i64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    #[default]
    Inactive,
    Pending {
        since_ms: i64,
    },
    Firing {
        since_ms: i64,
        missing_since_ms: Option<i64>,
    },
}

impl State {
    /// The state after a tick at which the condition holds, or does not.
    pub(super) fn next(self, holds: bool, tick_ms: i64, durations: Durations) -> Self {
        match (self, holds) {
            (Self::Inactive, true) => Self::Pending { since_ms: tick_ms }.next(true, tick_ms, durations),
            (Self::Pending { since_ms }, true) if tick_ms - since_ms < durations.hold_ms => self,
            (Self::Pending { .. }, true) => Self::Firing { since_ms: tick_ms, missing_since_ms: None },
            (Self::Firing { since_ms, .. }, true) => Self::Firing { since_ms, missing_since_ms: None },
            (Self::Firing { since_ms, missing_since_ms }, false)
                if tick_ms - missing_since_ms.unwrap_or(tick_ms) < durations.keep_ms =>
            {
                Self::Firing { since_ms, missing_since_ms: missing_since_ms.or(Some(tick_ms)) }
            }
            (_, false) => Self::Inactive,
        }
    }

    /// Its `startsAt`, if it fires.
    pub(super) fn starts_ms(self) -> Option<i64> {
        if let Self::Firing { since_ms, .. } = self { Some(since_ms) } else { None }
    }
}

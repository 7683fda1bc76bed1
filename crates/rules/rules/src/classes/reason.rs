//! Why a rule has its class.

use std::fmt;

use crate::settings::CLASS;
use crate::undivided::Undivided;

/// Why a rule waits for a late site, or is on time. Its text is a clause that can follow "because".
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The rule is on time, because it is evaluated for all sites together.
    Undivided(Undivided),
    /// The alert is on time, because its annotation says so.
    ChosenOnTime,
    /// The alert is on time, because it may be meant to report the silence of its site.
    Silence,
    /// The rule is on time, because it reads series of a sender that is not late.
    OtherSender,
    /// The alert is on time, because it reads an undivided recording, whose gaps no replay fills.
    UndividedInput,
    /// The rule is on time, because it belongs to a ring of the site that is not late.
    RingOnTime,
    /// The recording is on time, because the rule with this name reads it at the present.
    ReadBy(String),
    /// The rule is on time, because it combines other input with the incomplete results of the recording with this name.
    Combines(String),
    /// The alert waits, because its annotation says so.
    ChosenWaits,
    /// The rule waits, because it reads `ALERTS`, which only the replay stores for alerts that wait.
    ReadsAlerts,
    /// The alert waits, because it belongs to the late ring.
    OwnAlert,
    /// The alert waits, because it asks about values, although the silence of its site could start it.
    AboutValues,
    /// The alert waits, because the silence of its site can't start it.
    NotAboutSilence,
    /// The recording waits, because nothing puts it on time.
    NotNeeded,
}

impl Reason {
    /// Whether a rule with this reason is evaluated at the present while its site is late.
    pub fn is_on_time(&self) -> bool {
        !matches!(self, Self::ChosenWaits | Self::ReadsAlerts | Self::OwnAlert) && !self.is_default()
    }

    /// Whether a rule with this reason waits only as long as no other rule puts it on time.
    pub(super) fn is_default(&self) -> bool {
        matches!(self, Self::AboutValues | Self::NotAboutSilence | Self::NotNeeded)
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Undivided(reason) => write!(f, "it is evaluated for all sites together: {reason}"),
            Self::ChosenOnTime | Self::ChosenWaits => write!(f, "its annotation {CLASS} says so"),
            Self::Silence => f.write_str("the silence of a site can start it"),
            Self::OtherSender => f.write_str("it reads series of a sender that is not late"),
            Self::UndividedInput => f.write_str("it reads an undivided recording, whose gaps are not filled"),
            Self::RingOnTime => f.write_str("its ring is not late"),
            Self::ReadBy(rule) => write!(f, "the rule {rule} reads it, and is on time"),
            Self::Combines(recording) => write!(f, "it combines other input with {recording}, which is on time"),
            Self::ReadsAlerts => f.write_str("it reads ALERTS"),
            Self::OwnAlert => f.write_str("it is an alert of the site's own ring"),
            Self::AboutValues => f.write_str("it asks about values, and would fire falsely without the site's samples"),
            Self::NotAboutSilence => f.write_str("the silence of a site can't start it"),
            Self::NotNeeded => f.write_str("no alert that is on time depends on it"),
        }
    }
}

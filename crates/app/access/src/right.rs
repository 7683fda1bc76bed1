//! What a user may do.

use std::fmt;

/// A kind of request. No right includes another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Right {
    /// Query, and see targets, rules, alerts and silences.
    Read,
    /// Push samples.
    Write,
    /// Change rules, and evaluate them over the past.
    Rules,
    /// Create and end silences.
    Silences,
    /// Delete series, cancel queries, and see and change the cluster.
    Admin,
}

impl Right {
    /// All rights.
    pub const ALL: [Self; 5] = [Self::Read, Self::Write, Self::Rules, Self::Silences, Self::Admin];

    /// Its name in the access file.
    pub fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Rules => "rules",
            Self::Silences => "silences",
            Self::Admin => "admin",
        }
    }

    pub(crate) fn find(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|right| right.name() == name)
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

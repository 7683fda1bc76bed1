//! The roles of processes.

use std::fmt;
use std::str::FromStr;

/// What a process runs, and what its certificate allows it to be. A process may have several roles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Stores shards, and decides about the cluster.
    Ingester,
    /// Reads.
    Querier,
    /// Writes the records of its ring.
    Scraper,
    /// Writes samples that clients push. It has the permissions of a scraper of the ring of receivers.
    Receiver,
    /// Evaluates rules. It has the permissions of a querier, and of a scraper of the ring of rulers.
    Ruler,
    /// Passes on the records of scrapers in other networks.
    Gateway,
    /// Merges blocks into runs.
    Compactor,
    /// Runs `ringwood ctl`.
    Operator,
}

/// A name that is not that of a role.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a role: use one of {names}", names = Role::ALL.map(Role::name).join(", "))]
pub struct UnknownRole(String);

impl Role {
    /// All roles.
    pub const ALL: [Self; 8] = [
        Self::Ingester,
        Self::Querier,
        Self::Scraper,
        Self::Receiver,
        Self::Ruler,
        Self::Gateway,
        Self::Compactor,
        Self::Operator,
    ];

    /// The name in flags and certificates.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ingester => "ingester",
            Self::Querier => "querier",
            Self::Scraper => "scraper",
            Self::Receiver => "receiver",
            Self::Ruler => "ruler",
            Self::Gateway => "gateway",
            Self::Compactor => "compactor",
            Self::Operator => "operator",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Role {
    type Err = UnknownRole;

    fn from_str(text: &str) -> Result<Self, UnknownRole> {
        Self::ALL.into_iter().find(|role| role.name() == text).ok_or_else(|| UnknownRole(text.to_owned()))
    }
}

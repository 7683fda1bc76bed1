//! Read consistency.

/// The read consistency of a query. Clients select it with the header `X-Read-Consistency`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Consistency {
    /// Results are at most 250 ms stale: `bounded`.
    #[default]
    Bounded,
    /// Results include everything acknowledged before the query: `strong`.
    Strong,
    /// Results may be arbitrarily stale: `stale_ok`.
    StaleOk,
}

impl Consistency {
    /// The consistency for a value of the header.
    pub fn find(name: &str) -> Option<Self> {
        Some(match name {
            "bounded" => Self::Bounded,
            "strong" => Self::Strong,
            "stale_ok" => Self::StaleOk,
            _ => return None,
        })
    }

    /// Its value of the header.
    pub fn name(self) -> &'static str {
        match self {
            Self::Bounded => "bounded",
            Self::Strong => "strong",
            Self::StaleOk => "stale_ok",
        }
    }
}

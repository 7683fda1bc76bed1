//! The series of a tenant that are dropped on purpose, and those that explode.

use model::Selector;
use series_filter::Entry;

/// The entries of `drop_series` and the label explosions of a tenant.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Drops {
    /// The entries that have not expired.
    pub entries: Vec<CountedEntry>,
    /// The largest first.
    pub explosions: Vec<Explosion>,
}

/// An entry of `drop_series`, and its effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountedEntry {
    /// The entry.
    pub entry: Entry,
    /// How many series it drops or sums now; `None` for an entry of all tenants, whose series are not counted by tenant.
    pub series: Option<u64>,
}

/// A label explosion of which ingesters have lately refused series.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explosion {
    /// What explodes, and where.
    pub text: String,
    /// What the refused series have in common.
    pub selector: Selector,
    /// The label with the most new values; empty if there is none.
    pub label: String,
    /// The command that drops the series; `None` if it would hit healthy metrics.
    pub command: Option<String>,
}

//! Compares the samples that an import or a restore has with what a query returns.
//!
//! A [`ReadBack`] reads some [`Expected`] files beside the storage of a tenant, and counts each sample once in a [`Comparison`]:
//! as present, or with the reason why a query does not return it. A command uses it before a change, to find what is missing, and
//! after the change, to report only what a query confirms.

mod compare;
mod comparison;
mod deletions;
mod expected;
mod read_back;

pub use compare::Missing;
pub use comparison::{Comparison, Tally};
pub use deletions::{advice_on_deletions, hiding_deletions};
pub use expected::{Content, Expected, SortedSeries};
pub use read_back::{Differences, ReadBack, ReadBackError};

//! Decides which new series get the memory of the heads: docs/adr/0027-label-explosions.md.
//!
//! A series costs its [`charge()`]. While the [`Fill`] of a node is below its reserve, all series are admitted. In the reserve,
//! [`admit`] compares the [`Growth`] of each [`Scope`] of a series with that scope's share of the free memory.
//!
//! The crate has only pure functions. A new limit of memory belongs into [`admit`], and its cases into the table of its tests.

mod admit;
mod charge;
mod fill;
mod growth;
mod scope;
mod shares;

pub use admit::{Decision, Heads, SeriesKind, Wanted, admit};
pub use charge::{Charge, SERIES_BYTES, SampleShape, SeriesShape, charge};
pub use fill::{Fill, Line};
pub use growth::Growth;
pub use scope::{NameHash, Scope};
pub use shares::{Refusal, Variety, without_freed};

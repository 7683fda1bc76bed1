//! Finds the series that make the heads grow: docs/adr/0027-label-explosions.md.
//!
//! Nothing here runs while memory is plentiful. Under pressure, a [`census`] samples the heads again and again, and keeps how each
//! [`scope`] has changed. Before new series may use the reserve, a [`search`] looks for a [`culprit`] in those changes.
//!
//! All sizes and changes here count each series by its [charge](capacity::Charge), so a histogram counts as many ordinary series.

mod census;
mod culprit;
mod file;
mod report;
mod scope;
mod search;
mod share;
mod sketch;
mod tracker;

pub(crate) use self::census::{Heads, ShardCount, ShardHead, TenantEndings};
pub(crate) use self::file::PressureFile;
pub(crate) use self::report::Reports;
pub(crate) use self::tracker::{Offer, Tracker};

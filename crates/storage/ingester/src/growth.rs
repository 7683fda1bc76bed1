//! Finds the series that make the heads grow: docs/adr/0027-label-explosions.md.
//!
//! Nothing here runs while memory is plentiful. Under pressure, a [`census`] samples the heads again and again, and keeps how each
//! [`scope`] has changed. Before new series may use the reserve, a [`search`] looks for a [`culprit`] in those changes.

mod census;
mod culprit;
mod file;
mod report;
mod scope;
mod search;
mod sketch;
mod tracker;
mod watch;

pub(crate) use census::{ShardCount, TenantEndings};
pub(crate) use file::PressureFile;
pub(crate) use report::Reports;
pub(crate) use tracker::{Offer, Tracker, bytes_of, full_heads};
pub(crate) use watch::{view_heads, watch};

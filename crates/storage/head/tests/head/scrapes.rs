//! Scrapes through cuts, drops, snapshots and rewinds.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod charges;
mod early_drops;
mod increases;
mod label_limits;
mod refusals;
mod rewind;
mod rows;
mod support;
mod time_groups;

//! `ringwood ctl`: the commands that manage a cluster, one file for each group of commands.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command line tool prints its output")]

mod adoption;
mod backups;
mod catalog;
mod cluster;
mod combiner;
mod commands;
mod deletions;
mod doctor;
mod edge_clusters;
mod events;
mod flags;
mod hand_over;
mod interrupt;
mod orders;
mod output;
mod policy;
mod recover;
mod reshard;
mod restore;
mod saved_lifecycle;
mod saved_runs;
mod slots;
mod status;
mod table;
mod tenant;
mod undo;
mod unlisted;
mod verify;

pub use catalog::{entry_of, open, repair_catalog};
pub use cluster::Cluster;
pub use commands::run;
pub use events::note_change;
pub use flags::{BucketChoice, BucketSettings, Ctl, Place};
pub use interrupt::until_interrupted;
pub use output::Output;
pub use table::Table;

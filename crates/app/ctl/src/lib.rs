//! `ringwood ctl`: the commands that manage a cluster.
//!
//! Each group of commands has a file in `commands/`. `command_line` lists them all, and `dispatch` runs them. The other modules are
//! what commands share, and import none of them.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command line tool prints its output")]

mod backup_env;
mod backup_place;
mod catalog;
mod cluster;
mod combiner;
mod command_line;
mod commands;
mod dispatch;
mod events;
mod flags;
mod hand_over;
mod interrupt;
mod location;
mod matching;
mod open_bucket;
mod output;
mod run_edits;
mod saved_lifecycle;
mod saved_runs;
mod setting_names;
mod table;
mod unlisted;

pub use catalog::{entry_of, repair_catalog};
pub use cluster::Cluster;
pub use command_line::Ctl;
pub use dispatch::run;
pub use events::note_change;
pub use flags::{BucketChoice, BucketSettings, Place};
pub use interrupt::until_interrupted;
pub use location::Location;
pub use open_bucket::open;
pub use output::Output;
pub use table::Table;

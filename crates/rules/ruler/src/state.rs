//! The state that both the present evaluations and the catch-up use.
//!
//! [`rule_state`] is a rule between two ticks, whose alerts can be restored [`from_series`]. [`progress`] tells which ticks are missing, and
//! [`requests`] carries the messages between the loop of a group and its catch-up.

mod former_sites;
pub(crate) mod from_series;
pub(crate) mod progress;
pub(crate) mod requests;
pub(crate) mod rule_state;
mod switched_off;

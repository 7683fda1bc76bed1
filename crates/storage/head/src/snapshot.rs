//! Converts the state of a head to and from the messages of a snapshot: docs/formats/head.md.
//!
//! A snapshot also has the ids and the order of free places, because they determine the effect of later entries. The jobs convert
//! their own state.

mod charges;
pub(crate) mod exemplars;
pub(crate) mod granules;
mod tables;
mod target;
pub(crate) mod tenant;

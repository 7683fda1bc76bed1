//! Integration tests of blocks: writing, reading and damage.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod cut;
mod damage;
mod golden;
mod hints;
mod keys;
mod model;
mod shapes;
mod sites;
mod source;
mod trips;
mod world;

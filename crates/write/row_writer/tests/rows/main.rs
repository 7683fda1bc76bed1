//! Tests with the state machines of real shards.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod growth;
mod outage;
mod pacing;
mod target;

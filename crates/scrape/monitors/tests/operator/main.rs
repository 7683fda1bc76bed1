//! Compares translations with what prometheus-operator writes for the same objects.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod cluster;
mod examples;
mod goldens;
mod oracle;
mod pairs;
mod random;
mod rejected;
mod ringwood;
mod selection;

//! Tests of buckets in all kinds of stores.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod check;
mod outage;
mod quirks;
mod ranges;
mod s3;
mod stores;
mod upload;

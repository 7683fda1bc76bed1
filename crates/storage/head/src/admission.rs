//! Decides whether a series that is new, or was released, is admitted.
//!
//! Each such series is a [`Candidate`](candidate::Candidate), and [`admit`](candidate::admit) checks it in this order:
//!
//! 1. *Memory.* The leader of the shard judges the memory of the heads before it proposes a record, and writes the refused series
//!    into the record. So all replicas refuse the same ones.
//! 2. *Labels.* The tenant limits the number and the length of labels, and their total size has a fixed limit: [`label_limits`].
//! 3. *The number of series.* The series takes room from the tenant's [`quota`] in this shard.
//!
//! A series that is in the head and counts for the limits is checked again only if it is [growing](growing_series). An idle series is *released*: it stays in the head
//! for its samples, but does not count, and has to be admitted again when it returns.

pub(crate) mod candidate;
pub(crate) mod estimate;
pub(crate) mod growing_series;
pub(crate) mod label_limits;
mod late;
pub(crate) mod matchers;
pub(crate) mod new_series;
pub(crate) mod quota;
pub(crate) mod refusal;
pub(crate) mod rooms;

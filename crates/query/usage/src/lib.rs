//! Which metrics are queried, to find those that are not used.
//!
//! Each process [counts](Usage::count) its queries in memory, and [adds](Usage::save) these counts to a value of the shared state
//! every minute. So they cover all queriers, and survive restarts. `docs/formats/metric-usage.md` describes the value.
//!
//! A batch of counts is added once.

mod counts;
mod format;
mod owner;
#[cfg(test)]
mod tests;
mod usage;

pub use counts::{Counts, Used};
pub use owner::Owner;
pub use usage::Usage;

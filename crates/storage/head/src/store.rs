//! The series of one tenant, and their samples.
//!
//! A [`SeriesStore`](series_store::SeriesStore) gives each series an id, indexes its labels, and keeps its samples in one of two
//! ways. A scraped series is one of the [`members`] of a [`target`], whose samples are stored in rows. A pushed series is
//! [`standalone`]: it has its own timestamps. [`time_rules`] decides whether the time of a sample is acceptable.
//!
//! This layer stores whatever series it is given. The layers above it decide which series are admitted.

pub(crate) mod charges;
pub(crate) mod future;
pub(crate) mod layout;
pub(crate) mod members;
pub(crate) mod memory;
pub(crate) mod places;
pub(crate) mod series_store;
pub(crate) mod standalone;
pub(crate) mod target;
pub(crate) mod ticks;
pub(crate) mod time_group;
pub(crate) mod time_rules;
pub(crate) mod totals;
pub(crate) mod writes;

//! Reads the series of one tenant: for queries, for blocks, and for the decisions of a shard's leader.
//!
//! Nothing here changes a head. A query gets a [`selection`] or a [`projection`] of series, their [`labels`], or a [`count`].
//! The leader takes a [`census`] for the limits of a tenant, and lists the [`ended`] series for an early drop.

pub(crate) mod cancel;
pub(crate) mod census;
pub(crate) mod chunks;
pub(crate) mod count;
pub(crate) mod cut_contents;
pub(crate) mod ended;
pub(crate) mod labels;
pub(crate) mod newness;
pub(crate) mod pairs;
mod presence;
pub(crate) mod projection;
mod ranked;
mod reading;
pub(crate) mod selection;
pub(crate) mod sites;

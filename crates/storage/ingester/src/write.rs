//! Admits records, and appends them to the log of their shard.
//!
//! A *record* has one scrape, or some pushed samples, for one shard. The leader of the shard takes these steps, which [`append`] has in
//! this order. Each step may answer a record at once, so that the record never reaches the log.
//!
//! 1. It checks that the sender may write for the record's ring and tenant, and that this node takes samples at all ([`edge_gate`]).
//! 2. It registers new sites with meta, so that queries will ask this shard for them ([`crate::site_hints`]).
//! 3. It replaces the fingerprints of pushed series by their places in the head, or asks the sender for their labels ([`references`]).
//! 4. It reserves memory for the new series, and writes those that do not fit into the record's *verdict* ([`admission`]). If the
//!    record's target was split, the leader first asks another shard which of these series only continue here ([`parents`]).
//! 5. It adds the limits of the tenant to the verdict, and proposes the record together with others as one entry
//!    ([`crate::replica::batch`]).
//! 6. Once a majority has stored the entry, each replica applies it to its head, in the crates `shard` and `head`. The head stores the
//!    samples, and refuses new series by the verdict and the tenant's limits. The answer of the leader's head goes back to the sender.
//!
//! Only the leader reads clocks, memory and settings. Its verdict carries the result through the log, so all replicas store the same.

mod admission;
pub(crate) mod append;
pub(crate) mod edge_gate;
mod parents;
mod references;

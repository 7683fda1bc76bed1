//! The head of a shard: its recent, mutable window.
//!
//! A [`Head`] has the samples that are not only in blocks yet. It is deterministic: the same calls lead to the same state on
//! every replica, without access to a clock, a disk or the network. It is a persistent data structure: a [`HeadView`] is a copy
//! that costs a few reference counts and does not change with later appends, so readers never block appends.
//!
//! Scraped samples are appended in rows: one value for each series of a target, all with the same timestamp. Every 32 raw rows
//! are encoded as a *frame* (each series separately), and four frames as a *granule*. Granules are stored in segments (immutable
//! files), and shipped to the bucket when their window is cut.
//!
//! For each part of a target and each tick, the first committed row wins. Exemplars are part of this replicated state,
//! and never reach a block.
//!
//! The modules below are listed in five layers, from the bottom up. A module imports only from its own and lower layers, and never in
//! a cycle. To follow a sample, begin at [`Head::append_pushed`] or [`Head::append_scrape`].

// 1. Samples as rows, frames, granules and segment files; and the settings of a head.
mod encoding;
mod limits;

// 2. The series of one tenant, with their labels and samples.
mod store;

// 3. The separate jobs. Each has its own state, and knows no other job.
mod admission; // Which new series the limits allow.
mod cuts; // Which granules go into the blocks of a window.
mod deltas; // The running totals of pushed deltas.
mod election; // Which replica of an HA pair is stored.
mod exemplars; // The newest exemplars.
mod fences; // Which records belong to another shard.
mod metadata; // The types and help texts of pushed metrics.

// 4. A tenant, and the operations that need several of its jobs.
mod dropping; // Removes shipped samples and empty series.
mod handover; // Exports and adopts the state that changes its shard.
mod push; // Admits and stores pushed samples.
mod rewind; // Returns to the present after a clock was ahead.
#[expect(clippy::result_large_err, reason = "a scrape has one result, which is as large if the scrape is stored")]
mod scrape; // Admits and stores rows.
mod select; // Reads series.
mod snapshot; // Converts the state to and from its file.
mod tenant; // The series of a tenant together with the state of its jobs.

// 5. All tenants of a shard, behind `Head` and `HeadView`.
mod head;

pub use admission::candidate::NewSeries;
pub use admission::estimate::{Estimate, estimate};
pub use admission::matchers::{InvalidMatcher, matcher_to_proto, matchers_from_proto};
pub use admission::quota::Demand;
pub use election::Forecast;
pub use encoding::error::SegmentError;
pub use encoding::segment::{Segment, SegmentFile};
pub use fences::slots::SlotPiece;
pub use handover::decode::site_names_in;
pub use handover::export::SlotExport;
pub use head::view::HeadView;
pub use head::{Head, HeadStats};
pub use limits::HeadLimits;
pub use scrape::layout::request_again_after;
pub use select::cancel::IsWanted;
pub use select::census::{Census, Departed, EarlierSeries, IsOwn, Moves};
pub use select::chunks::{Selected, SelectedChunk};
pub use select::cut_contents::CutContents;
pub use select::ended::{Endings, SampledSeries};
pub use select::projection::Projection;
pub use select::selection::Selection;
pub use store::memory::MemoryUse;

//! Writes the series of a target to its shards as rows.
//!
//! At each of its ticks, a target has a *result*: what a scrape has read, or a rule has computed. The ordered series of a result are
//! its *layout*, which a shard receives once; after that, each result is a row of values. A shard stores each tick once, whichever
//! processes send it, and ends the series that are missing in a row.
//!
//! ```text
//! result ──TargetRows──▶ a row for each part ──▶ Shipment ──ship, or Outbox──▶ Sink
//!              ▲                                                                 │
//!              └─────────────────────────────Shipped─────────────────────────────┘
//! ```
//!
//! [`ComputedSeries`] and [`BufferedSeries`] take all these steps for a list of labels and values. A scraper takes them one by one,
//! because it reads only the [`Numbers`] of a page whose series have not changed.
//!
//! # A target grows
//!
//! A large target is split into two *parts*, then four, and so on, each with its own layout and shard. The number only
//! grows, and shards remember it: a writer that uses fewer parts is told so, and splits its row. Two writers may
//! briefly disagree, so a part is sent only after its parent has been stored with the same number. No series is
//! therefore stored twice for one tick.

mod computed;
mod definition;
mod disk_buffer;
mod families;
mod flow;
mod handshake;
mod metrics;
mod numbers;
mod outbox;
mod pacing;
mod part;
mod row;
mod several;
mod shipment;
mod sink;
mod target_rows;

pub use computed::{BufferedSeries, ComputedSeries, ComputedTick, NotStored, Stored};
pub use disk_buffer::{DiskBufferConfig, OnDelivery, SpareBytes};
pub use families::{Families, KnownFamilies};
pub use metrics::DeliveryMetrics;
pub use numbers::{IncreaseSamples, NumberedExemplar, Numbers, Stamp};
pub use outbox::Outbox;
pub use pacing::Pacing;
pub use row::{PartRow, Scratch};
pub use several::Several;
pub use shipment::{Header, PartOrder, Shipment, Shipped, ship};
pub use sink::Sink;
pub use target_rows::{ResultSeries, SeriesChange, TargetRows};

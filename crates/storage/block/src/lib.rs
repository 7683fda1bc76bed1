//! An immutable columnar block format: one file, designed for object storage.
//!
//! A shard writes the series of a cut with a [`BlockWriter`], which copies encoded chunks and timestamp columns. A
//! [`BlockReader`] selects from a block over any [`ByteRanges`] with few reads: the footer has the positions of all
//! pages and hints about their labels, the index pages determine the matching series, and then data and timestamps are read
//! concurrently. Every page has a checksum, which is verified on each read; [`verify`] checks the whole block. The
//! [`Cursor`] reads it from beginning to end. The format is described in `docs/formats/block.md`.
//!
//! ```
//! use std::sync::Arc;
//!
//! use block::{BlockReader, BlockWriter, ChunkRef};
//! use bytes::Bytes;
//! use futures::TryStreamExt;
//! use model::{Labels, Matcher, TimeRange};
//! use series::{Budget, Hints, Select};
//!
//! # futures::executor::block_on(async {
//! let (mut times, mut values) = (Vec::new(), Vec::new());
//! chunk::times::encode(&[1_000, 16_000], &mut times);
//! chunk::encode_floats(&chunk::Presence::all(2), &[1.0, 0.0], &mut values);
//!
//! let mut writer = BlockWriter::new(Vec::new())?;
//! let times = writer.add_times(&times)?;
//! let labels = Labels::from_pairs([("__name__", "up"), ("job", "node")]);
//! writer.add_series(&labels, &[ChunkRef { times, bytes: &values }])?;
//! let (bytes, summary) = writer.finish()?;
//! assert_eq!(summary.sample_count, 2);
//!
//! let block = BlockReader::open("a block in memory", Arc::new(Bytes::from(bytes))).await?;
//! let matchers = [Matcher::equal("job", "node")].into();
//! let select = Select { matchers, range: TimeRange::ALL, hints: Hints::default() };
//! let batches: Vec<_> = block.select(select, &Budget::unlimited()).await?.try_collect().await?;
//! assert_eq!(batches[0][0].labels, labels);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # }).unwrap();
//! ```

mod candidates;
mod column;
mod column_pages;
mod cursor;
mod error;
mod footer;
#[cfg(test)]
mod hostile;
mod index;
mod keys;
mod label_hints;
mod labels;
mod meta;
mod metric_range;
mod overlap;
mod page;
mod pages;
mod parts;
mod reader;
mod scan;
mod select;
mod sizes;
mod source;
mod stripe;
mod summary;
mod texts;
mod times;
mod verify;
mod writer;
mod yield_now;

pub use cursor::Cursor;
pub use error::WriteError;
pub use footer::Version;
pub use keys::Survey;
pub use meta::{BlockMeta, BlockOrigin, MetaError};
pub use metric_range::{MetricRange, listed_values, metrics_may_match, values_may_match};
pub use parts::Parts;
pub use reader::BlockReader;
pub use sizes::MetricSize;
pub use source::ByteRanges;
pub use summary::BlockSummary;
pub use times::TimesRef;
pub use verify::{PageFault, damaged_pages, verify};
pub use writer::{BlockWriter, ChunkRef};

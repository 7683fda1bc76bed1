//! Stores blocks in object storage.
//!
//! A [`Bucket`] is a directory of an object store: memory, a local directory, S3 and compatible stores, Google Cloud Storage,
//! or Azure. Data are never overwritten: an object is created only if it does not exist. [`upload_block`] uploads a block
//! exactly once, however often it is repeated; [`BlockRanges`] reads pages of blocks through a [`PageCache`].
//! [`BlockKeys`] defines the keys of blocks.
//!
//! ```
//! use bucket::{Bucket, BucketConfig, ErrorKind};
//! use stdx::{Clock, Rng};
//! use telemetry::Registry;
//!
//! # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
//! let config = BucketConfig::new("memory://");
//! let bucket = Bucket::open(config, Clock::system(), &Rng::from_entropy(), &Registry::new())?;
//! bucket.create("a/key", "once".into()).await?;
//! let again = bucket.create("a/key", "twice".into()).await;
//! assert_eq!(again.unwrap_err().kind(), ErrorKind::AlreadyExists);
//! assert_eq!(bucket.read_range("a/key", 1..3).await?, "nc");
//! # Ok::<(), bucket::BucketError>(())
//! # }).unwrap();
//! ```
//!
//! [`Faults`] injects faults for tests, and [`contract`] checks whether a store is supported.

mod bucket;
mod cache;
mod check;
mod config;
pub mod contract;
mod disk_cache;
mod error;
mod faults;
mod folder;
mod guard;
mod inherit;
mod key_files;
mod keys;
mod memory;
mod metrics;
mod outage;
mod probe;
mod query_trace;
mod ranges;
mod requests;
mod response;
mod scratch;
mod store;
mod upload;
mod write;

pub use bucket::{Bucket, Listed};
pub use cache::PageCache;
pub use check::{BucketCheck, BucketFault, FaultKind, check_bucket, check_file};
pub use config::{BucketConfig, Inheritance, folder_of};
pub use disk_cache::DiskCache;
pub use error::{BucketError, ErrorKind, Operation};
pub use faults::{Fault, Faults, RandomFaults};
pub use guard::{Denial, WriteGuard};
pub use keys::{BlockKeys, CATALOG_FOLDER, OWNERS_FOLDER, RETENTION_FOLDER, RUNS_FOLDER};
pub use probe::{BucketProbe, Usability};
pub use query_trace::{traced, with_trace};
pub use ranges::BlockRanges;
pub use scratch::Scratch;
pub use upload::{
    PACK_BLOCKS, Uploaded, delete_block, hash_of, list_blocks, list_blocks_except, upload_block, upload_file,
    upload_pack,
};

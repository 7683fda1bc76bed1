//! Extensions of the standard library.
//!
//! All nondeterminism of a program (time, randomness, disks, tasks, threads) comes through the handles of this crate, so that a
//! simulator can run a whole cluster in one process, reproducibly from one seed. The crate contains no types of the metrics
//! domain.

mod account;
mod backoff;
mod bug_injection;
mod byte_size;
mod clock;
mod cpu_pool;
mod disk;
mod driven;
mod erased;
mod error_chain;
mod error_class;
pub mod event;
mod leaky_bucket;
mod machine;
mod paged_vec;
mod real_disk;
mod resolver;
mod rng;
mod tasks;
mod text;
mod throttle;
mod url_secrets;

pub use account::{Account, Competition};
pub use backoff::Backoff;
pub use bug_injection::*;
pub use byte_size::{ByteSize, ParseByteSizeError};
pub use clock::{Clock, Instant, TimeSource};
pub use cpu_pool::{CpuPool, STACK_BYTES, Work, Workers};
pub use disk::{Disk, Entry, NewFile};
pub use driven::Driven;
pub use error_chain::error_chain;
pub use error_class::{Classified, ErrorClass};
pub use leaky_bucket::LeakyBucket;
pub use machine::Machine;
pub use paged_vec::PagedVec;
pub use real_disk::RealDisk;
pub use resolver::Resolver;
pub use rng::Rng;
pub use tasks::Tasks;
pub use text::{NotText, decode_stream, decode_text, without_byte_order_mark};
pub use throttle::Throttle;
pub use url_secrets::without_url_secrets;

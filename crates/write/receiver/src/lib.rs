//! Converts the requests of clients that push samples to series: remote write 1.0 and 2.0, OTLP, the API of Pushgateway,
//! and Influx line protocol.
//!
//! ```
//! # use bytes::Bytes;
//! # use model::Timestamp;
//! # use receiver::{Protocol, Received, Refusal, RequestMemory};
//! # use series::Budget;
//! fn read(body: &[u8], now: Timestamp, budget: &Budget) -> Result<Received, Refusal> {
//!     let mut received = Received::new(Protocol::RemoteWrite2, now, false);
//!     let mut memory = RequestMemory::new(budget);
//!     memory.grow(body.len() as u64)?;
//!     receiver::read_remote_write(body, false, &mut received, &mut memory)?;
//!     Ok(received)
//! }
//! ```
//!
//! Requests are untrusted input. What is invalid in a request is left out, with a message for its sender; the rest is converted.

mod compression;
mod faults;
mod footprint;
mod influx;
mod memory;
mod otlp;
mod pushgateway;
mod received;
mod refusal;
mod remote_write;
mod wire;

pub use compression::Compression;
pub use faults::Faults;
pub use influx::{Precision, read_influx};
pub use memory::RequestMemory;
pub use otlp::{Deltas, OtlpEncoding, OtlpSettings, Promoted, otlp_response, read_otlp};
pub use pushgateway::{
    GroupChange, GroupLabels, InvalidGroup, InvalidPush, PushedFamily, PushedGroup, charge_pushed, read_group,
    read_pushed,
};
pub use received::{Counts, Protocol, Received, Rejection, WriteError, Written};
pub use refusal::{MAX_REQUEST_BYTES, Refusal};
pub use remote_write::read_remote_write;

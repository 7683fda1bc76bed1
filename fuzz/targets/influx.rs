//! Any bytes as Influx line protocol, with each precision.
#![no_main]

use bytes::Bytes;
use model::Timestamp;
use receiver::{Precision, Protocol, Received, RequestMemory, read_influx};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let body = Bytes::copy_from_slice(bytes);
    for precision in ["", "ns", "us", "ms", "s", "m", "h"] {
        let precision = Precision::parse(precision).expect("the precision is valid");
        let mut received = Received::new(Protocol::Influx, Timestamp(0), false);
        let mut memory = RequestMemory::unlimited();
        drop(read_influx(&body, "database", precision, Timestamp(0), &mut received, &mut memory));
    }
});

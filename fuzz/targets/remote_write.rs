//! Any bytes as a request of remote write 1.0 and 2.0: as they are, and compressed, without which few get far.
#![no_main]

use model::Timestamp;
use receiver::{Protocol, Received, RequestMemory, read_remote_write};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let compressed = snap::raw::Encoder::new().compress_vec(bytes).expect("any bytes can be compressed");
    for protocol in [Protocol::RemoteWrite1, Protocol::RemoteWrite2] {
        for (body, has_features) in [(bytes, false), (&compressed, false), (&compressed, true)] {
            let mut received = Received::new(protocol, Timestamp(0), has_features);
            let mut memory = RequestMemory::unlimited();
            drop(read_remote_write(body, has_features, &mut received, &mut memory));
        }
    }
});

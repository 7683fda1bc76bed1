//! Any bytes as a chunk of Prometheus, in each encoding.
#![no_main]

use promchunk::Encoding;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    for encoding in Encoding::ALL {
        drop(promchunk::decode(encoding, bytes));
    }
});

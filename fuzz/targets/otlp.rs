//! Any bytes as a request of OTLP, in both encodings and with any settings.
#![no_main]

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use model::Timestamp;
use receiver::{
    Compression, Deltas, OtlpEncoding, OtlpSettings, Promoted, Protocol, Received, RequestMemory, read_otlp,
};

libfuzzer_sys::fuzz_target!(|input: (u16, &[u8])| {
    let (bits, bytes) = input;
    let is_set = |bit: u16| bits & (1 << bit) != 0;
    let settings = OtlpSettings {
        adds_suffixes: is_set(0),
        allows_utf8: is_set(1),
        promoted: if is_set(2) { Promoted::AllBut(BTreeSet::new()) } else { Promoted::default() },
        site_label: Some("cluster".to_owned()),
        keeps_identifying_attributes: is_set(3),
        converts_histograms: is_set(4),
        promotes_scope: is_set(5),
        prefixes_underscores: is_set(6),
        keeps_underscores: is_set(7),
        adds_types: is_set(8),
        deltas: [Deltas::Refused, Deltas::Stored, Deltas::Summed][usize::from(bits >> 10) % 3],
        lookback: Duration::from_secs(300),
    };
    for encoding in [OtlpEncoding::Protobuf, OtlpEncoding::Json] {
        let mut received = Received::new(Protocol::Otlp, Timestamp(0), is_set(9));
        let mut memory = RequestMemory::unlimited();
        let body = Bytes::copy_from_slice(bytes);
        drop(read_otlp(body, encoding, Compression::None, &settings, &mut received, &mut memory));
    }
});

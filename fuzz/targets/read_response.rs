//! Any bytes as the response of an endpoint of remote read: as samples, and as a frame of chunks with a valid checksum.
#![no_main]

use bytes::Bytes;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok(series) = prompb::series_of_message(Bytes::copy_from_slice(bytes)) {
        series.for_each(drop);
    }
    drop(prompb::frame_size(bytes, 1 << 20));
    let mut frame = Vec::new();
    prost::encoding::encode_varint(bytes.len() as u64, &mut frame);
    frame.extend(crc32c::crc32c(bytes).to_be_bytes());
    frame.extend(bytes);
    drop(prompb::series_of_frame(frame.into()));
});

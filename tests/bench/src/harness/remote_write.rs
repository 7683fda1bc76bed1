//! Encodes requests of remote write.

use bytes::Bytes;
use prost::Message;

use super::Scrapes;

/// A request of remote write 1.0 with these scrapes.
pub(crate) fn write_request<'a>(scrapes: impl IntoIterator<Item = &'a Scrapes>) -> anyhow::Result<Bytes> {
    let mut request = Vec::new();
    scrapes.into_iter().for_each(|scrapes| put_series(scrapes, &mut request));
    Ok(snap::raw::Encoder::new().compress_vec(&request)?.into())
}

/// Appends the series of a target to a `prometheus.WriteRequest`. Generated messages would allocate each name and value, which
/// takes minutes for a benchmark.
fn put_series(target: &Scrapes, request: &mut Vec<u8>) {
    let mut series = Vec::new();
    let mut field = Vec::new();
    let mut pairs = Vec::new();
    for (at, own) in target.series.iter().enumerate() {
        series.clear();
        pairs.extend(own.iter().chain(target.common.iter()));
        pairs.sort_unstable();
        for (name, value) in pairs.drain(..) {
            field.clear();
            put_field(1, name.as_bytes(), &mut field);
            put_field(2, value.as_bytes(), &mut field);
            put_field(1, &field, &mut series);
        }
        for (timestamp_ms, values) in &target.rows {
            field.clear();
            prompb::FloatSample { value: values[at], timestamp: *timestamp_ms, start_timestamp: 0 }
                .encode(&mut field)
                .expect("a vector grows");
            put_field(2, &field, &mut series);
        }
        put_field(1, &series, request);
    }
}

/// Appends a length-delimited field of Protocol Buffers, with a number below 16.
fn put_field(number: u8, bytes: &[u8], out: &mut Vec<u8>) {
    out.push(number << 3 | 2);
    prost::encode_length_delimiter(bytes.len(), out).expect("a vector grows");
    out.extend_from_slice(bytes);
}

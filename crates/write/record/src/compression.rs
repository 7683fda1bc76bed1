//! Compresses the records of a request. Rows are compact, but their bitmaps and runs of timestamps repeat.

use bytes::Bytes;
use prost::Message;
use proto::entry::record::Record as Content;
use proto::ingest::AppendRequest;

use crate::Malformed;
use crate::definition::compressed;

/// Smaller requests gain too little.
const MIN_BYTES: usize = 1 << 10;
/// Larger requests have definitions of layouts, which are compressed already.
const MAX_BYTES: usize = 1 << 20;

/// Compresses a request with rows of scrapes, if that makes it smaller.
pub fn compress(request: &mut AppendRequest) {
    let only_records = AppendRequest { records: std::mem::take(&mut request.records), ..AppendRequest::default() };
    let has_rows = only_records.records.iter().any(|it| matches!(it.record, Some(Content::Scrape(_))));
    let smaller = has_rows.then(|| only_records.encode_to_vec()).as_deref().and_then(smaller);
    match smaller {
        Some(frame) => request.compressed = frame,
        None => request.records = only_records.records,
    }
}

fn smaller(plain: &[u8]) -> Option<Bytes> {
    (MIN_BYTES..=MAX_BYTES).contains(&plain.len()).then(|| compressed(plain)).filter(|frame| frame.len() < plain.len())
}

/// Restores the records of a compressed request, and leaves any other as it is.
///
/// # Errors
/// If the frame is damaged or too large.
pub fn decompress(request: &mut AppendRequest) -> Result<(), Malformed> {
    let frame = std::mem::take(&mut request.compressed);
    if frame.is_empty() {
        return Ok(());
    }
    let size = zstd::zstd_safe::get_frame_content_size(&frame).ok().flatten().filter(|it| *it <= MAX_BYTES as u64);
    let size = size.ok_or_else(|| Malformed::new("the compressed records are not a zstd frame of at most 1 MiB"))?;
    let plain = zstd::bulk::decompress(&frame, size as usize).map_err(Malformed::new)?;
    request.records.extend(AppendRequest::decode(Bytes::from(plain)).map_err(Malformed::new)?.records);
    Ok(())
}

#[cfg(test)]
mod tests {
    use proto::entry::{Record, Scrape};

    use super::*;

    fn request(row_bytes: usize) -> AppendRequest {
        let scrape = Scrape { row: vec![7; row_bytes].into(), ..Scrape::default() };
        let record = Record { record: Some(Content::Scrape(scrape)), ..Record::default() };
        AppendRequest { sequence: 3, shard: 2, records: vec![record], ..AppendRequest::default() }
    }

    #[test]
    fn requests_of_any_size_arrive_unchanged() {
        for (row_bytes, is_compressed) in [(10, false), (5000, true), (MAX_BYTES - 20, true), (MAX_BYTES, false)] {
            let mut sent = request(row_bytes);
            compress(&mut sent);
            assert_eq!(sent.encoded_len() < row_bytes, is_compressed, "{row_bytes}");
            decompress(&mut sent).unwrap();
            assert!(sent == request(row_bytes), "{row_bytes}");
        }
    }

    #[test]
    fn damaged_and_oversized_frames_are_refused() {
        let whole = compressed(&request(5000).encode_to_vec());
        let oversized = compressed(&request(MAX_BYTES).encode_to_vec());
        for frame in [whole.slice(..whole.len() - 1), oversized, compressed(&[0xff; 9]), Bytes::from_static(b"x")] {
            assert!(decompress(&mut AppendRequest { compressed: frame, ..AppendRequest::default() }).is_err());
        }
    }
}

//! Remote write 1.0 and 2.0.

mod decode;
mod messages;

use bytes::Bytes;

use crate::footprint::footprint;
use crate::{MAX_REQUEST_BYTES, Protocol, Received, Refusal, RequestMemory};

/// Reads a request, which is a Snappy block, and adds its series to `received`, whose protocol is the version. With `adds_types`,
/// the type and the unit of a series of version 2 become labels.
///
/// # Errors
/// If it is no such request, or too large.
pub fn read_remote_write(
    body: &[u8],
    adds_types: bool,
    received: &mut Received,
    memory: &mut RequestMemory,
) -> Result<(), Refusal> {
    let message = decompress(body, memory)?;
    if received.protocol == Protocol::RemoteWrite1 {
        let mut rest = &message[..];
        let of_usual = decode::take_usual_v1(&mut rest, received);
        memory.grow(of_usual + footprint(rest, &messages::PLAIN))?;
        decode::v1(rest, received, memory).map_err(Refusal::invalid)?;
    } else {
        memory.grow(footprint(&message, &messages::SYMBOLS))?;
        decode::v2(message, adds_types, received, memory)?;
    }
    memory.cover_texts(received.text_bytes)
}

fn decompress(body: &[u8], memory: &mut RequestMemory) -> Result<Bytes, Refusal> {
    let corrupt = |_| Refusal::Invalid("snappy: corrupt input".to_owned());
    let size = snap::raw::decompress_len(body).map_err(corrupt)?;
    if size > MAX_REQUEST_BYTES {
        return Err(Refusal::Invalid(format!("decoded size exceeds the {MAX_REQUEST_BYTES} bytes limit")));
    }
    memory.grow(size as u64)?;
    Ok(snap::raw::Decoder::new().decompress_vec(body).map_err(corrupt)?.into())
}

#[cfg(test)]
mod tests {
    use model::Timestamp;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_small_request_whose_labels_would_take_gigabytes_is_refused() {
        let symbols = ["", "__name__", &"x".repeat(1 << 20)].map(|symbol| Bytes::copy_from_slice(symbol.as_bytes()));
        let series =
            prompb::SymbolSeries { labels: vec![1, 2], samples: vec![Default::default()], ..Default::default() };
        let request = prompb::SymbolRequest { symbols: symbols.to_vec(), series: vec![series; 10_000] };
        let body = snap::raw::Encoder::new().compress_vec(&prost::Message::encode_to_vec(&request)).unwrap();
        let mut received = Received::new(Protocol::RemoteWrite2, Timestamp(0), false);
        let mut memory = RequestMemory::unlimited();
        let read = read_remote_write(&body, false, &mut received, &mut memory);
        assert!(matches!(read, Err(Refusal::TooLarge(_))) && received.series.is_empty(), "{read:?}");
    }

    #[test]
    fn usual_series_give_the_same_samples_and_footprint_in_one_pass() {
        use prost::encoding::{bytes, message};
        let mut message = Vec::new();
        for (value, samples) in [("1", 1), (&*"é".repeat(100), 1), ("2", 2), ("3", 1)] {
            let mut series = Vec::new();
            for (name, value) in [("__name__", "a"), ("id", value)] {
                message::encode(
                    1,
                    &prompb::PlainLabel { name: name.into(), value: value.to_owned().into() },
                    &mut series,
                );
            }
            for timestamp in 0..samples {
                message::encode(2, &prompb::FloatSample { timestamp, value: 1.5, ..Default::default() }, &mut series);
            }
            bytes::encode(1, &series, &mut message);
        }
        let [mut plain, mut mixed] = [(); 2].map(|()| Received::new(Protocol::RemoteWrite1, Timestamp(0), false));
        decode::v1(&message, &mut plain, &mut RequestMemory::unlimited()).unwrap();
        let mut rest = &message[..];
        let of_usual = decode::take_usual_v1(&mut rest, &mut mixed);
        assert_eq!(mixed.series.sample_count(), 2);
        assert_eq!(of_usual + footprint(rest, &messages::PLAIN), footprint(&message, &messages::PLAIN));
        decode::v1(rest, &mut mixed, &mut RequestMemory::unlimited()).unwrap();
        assert_eq!(format!("{mixed:?}"), format!("{plain:?}"));
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>, is_compressed: bool) {
            let body = if is_compressed { snap::raw::Encoder::new().compress_vec(&bytes).unwrap() } else { bytes };
            let mut memory = RequestMemory::unlimited();
            if let Ok(bytes) = decompress(&body, &mut memory) {
                let mut received = Received::new(Protocol::RemoteWrite2, Timestamp(0), true);
                decode::take_usual_v1(&mut &bytes[..], &mut received);
                let _ = decode::v1(&bytes, &mut received, &mut memory);
                let _ = decode::v2(bytes, true, &mut received, &mut memory);
            }
        }
    }
}

use std::sync::Arc;

use model::{CUSTOM_BUCKETS_SCHEMA, CounterReset, Histogram, STALE_NAN, Span, Timestamp};
use proptest::prelude::*;

use super::*;

fn float(time: i64, value: f64) -> Sample {
    Sample { timestamp: Timestamp(time), value: Value::Float(value) }
}

fn histogram(time: i64, histogram: Histogram) -> Sample {
    Sample { timestamp: Timestamp(time), value: Value::Histogram(Arc::new(histogram)) }
}

/// Samples as bits, since NaN does not equal itself.
fn shown(samples: &[Sample]) -> Vec<String> {
    let shown = samples.iter().map(|sample| match &sample.value {
        Value::Float(value) => format!("{:?} {:x}", sample.timestamp, value.to_bits()),
        Value::Histogram(histogram) => {
            format!("{:?} {:x} {histogram:?}", sample.timestamp, histogram.sum.to_bits())
        }
    });
    shown.collect()
}

fn decoded(chunks: &[Chunk]) -> Vec<Sample> {
    chunks.iter().flat_map(|chunk| decode(chunk.encoding, &chunk.bytes).unwrap()).collect()
}

fn hex(chunk: &Chunk) -> String {
    chunk.bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// A histogram with non-integer counts.
fn native(count: f64) -> Histogram {
    Histogram { zero_count: 1.5, ..whole(count) }
}

/// A histogram with integer counts, if `count` is a multiple of 8.
fn whole(count: f64) -> Histogram {
    Histogram {
        schema: 1,
        zero_threshold: 0.001,
        zero_count: count / 8.0,
        count,
        sum: count * 2.5,
        positive_spans: vec![Span { offset: -2, length: 1 }, Span { offset: 3, length: 2 }],
        positive_buckets: vec![count / 2.0, count / 4.0, count / 8.0],
        negative_spans: vec![Span { offset: 0, length: 1 }],
        negative_buckets: vec![2.0],
        ..Histogram::default()
    }
}

/// The bytes written by Prometheus' own `chunkenc` (version 3.15) for the same samples.
#[track_caller]
fn check_bytes(samples: Vec<Sample>, expected: &str) {
    let chunks = encode(samples.clone());
    assert_eq!(chunks.iter().map(hex).collect::<Vec<_>>(), [expected]);
}

#[test]
fn float_chunks_equal_those_of_prometheus() {
    let steps = [15_000, 15_000, 15_001, 14_000, 60_000, 300_000, 5_000_000_000, 15_000, 15_000, 1, 2, 3];
    let mut time = 1_700_000_000_000;
    let samples = (0..12).zip(steps).map(|(number, step)| {
        let value = match number {
            5 => STALE_NAN,
            7 | 8 => -1e300,
            _ => f64::from(number) * 1.1,
        };
        time += step;
        float(time - step, value)
    });
    check_bytes(
        samples.collect(),
        concat!(
            "000c80a0abfef96200000000000000009875c5effe333333333333584bfff0003b34bfffffffffffdbc17d7aefffffff",
            "fffff72cec3177ff0cccccccccccf8ea60317dff5333333333332f800000009500af106002f8b6096bb9984fefffffff",
            "ffb57e92260af850a3c11332e547715a60005cccccccccccd800180038ccccccccccd0",
        ),
    );
}

/// Decodes a chunk that Prometheus' own `chunkenc` (version 3.16) has written, after a sample without a start timestamp.
fn with_starts(encoding: Encoding, hex: &str) -> (Vec<i64>, Vec<f64>, Vec<Arc<Histogram>>, Vec<i64>) {
    let bytes: Vec<u8> =
        (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect();
    let mut times = vec![0];
    let mut floats = Vec::new();
    let mut histograms = Vec::new();
    let mut starts = Vec::new();
    let mut other_times = Vec::new();
    let mut other_starts = Vec::new();
    let mut columns = [(&mut times, &mut starts), (&mut other_times, &mut other_starts)];
    if encoding != Encoding::Xor2 {
        columns.reverse();
    }
    let [(float_times, float_starts), (histogram_times, histogram_starts)] = columns;
    let float_columns = Columns { times: float_times, values: &mut floats, starts: float_starts };
    let histogram_columns = Columns { times: histogram_times, values: &mut histograms, starts: histogram_starts };
    decode_into(encoding, &bytes, float_columns, histogram_columns).unwrap();
    assert_eq!(decode(encoding, &bytes[..bytes.len() - 2]).unwrap_err(), DecodeError::Truncated);
    (times, floats, histograms, starts)
}

#[test]
fn xor2_of_prometheus_is_decoded() {
    let hex = concat!(
        "000b83d00f7ff0000000000002e807e807c22fffa84dffffb833fe3e87c08ca6fd0c002f1f47017cf7fbec19f000000010",
        "c384c5ce07d7c77c8791000eb3fc1993fbfffffff79e3cd085fc00000430e197c12f8af90f22001d67fefffffde78efd70",
    );
    let (times, floats, _, starts) = with_starts(Encoding::Xor2, hex);
    assert_eq!(
        times,
        [0, 1000, 2000, 3000, 4000, 5000, 6000, 6905, 20_000, 9_000_000_000, 9_000_000_001, 9_000_000_002]
    );
    let expected = [STALE_NAN, 1.5, 1.5, 2.5, STALE_NAN, 2.5, 3.5, STALE_NAN, -1e300, -1e300, 7.0];
    assert_eq!(floats.into_iter().map(f64::to_bits).collect::<Vec<_>>(), expected.map(f64::to_bits));
    assert_eq!(starts, [0, 500, 500, 500, 3500, 3500, 0, 0, 6000, 6000, 6000, 9_000_000_001]);
}

#[test]
fn histograms_with_start_timestamps_of_prometheus_are_decoded() {
    let integers = "c0048200465178fa263ff00000000000008c7a01fc7d13612fffc6236033dc18317bffc000000000001f1f40";
    let floats = concat!(
        "c0048200465178fa100200000000000000000000000000000ffc0000000000000ffc00000000000010000000000000003a01",
        "fc7d1ac1b097fff097fff5836a17ad80f603d80fdc18c274022c5efff0000000000007c7d0",
    );
    for (encoding, hex) in [(Encoding::HistogramWithStarts, integers), (Encoding::FloatHistogramWithStarts, floats)] {
        let (times, _, histograms, starts) = with_starts(encoding, hex);
        assert_eq!((times, starts), (vec![0, 1000, 2000, 3000, 4000], vec![0, 500, 500, 2500, 2500]));
        let third = &histograms[2];
        assert_eq!((third.count, third.sum, &third.positive_buckets[..]), (9.0, 3.0, &[3.0, 6.0][..]));
        assert!(third.counter_reset == CounterReset::Gauge && histograms[3].is_stale());
    }
}

#[test]
fn histogram_chunks_equal_those_of_prometheus() {
    let samples = vec![
        histogram(1_700_000_000_000, native(8.0)),
        histogram(1_700_000_015_000, native(9.0)),
        histogram(1_700_000_030_001, native(29.0)),
        histogram(1_700_000_045_001, Histogram { sum: STALE_NAN, ..Histogram::default() }),
    ];
    check_bytes(
        samples,
        concat!(
            "000400ff3f50624dd2f1a9fc8ca3694e317f0000c5e7f2b40020100000000000001ffc000000000000201a0000000000",
            "00200800000000000020000000000000001ff800000000000020000000000000007c1d4c6e06dc1ddc0f703dc0d1d62f",
            "da4ac9750dfeb17f84ffffebe13e01ee22fffe2f7fa2200000000002",
        ),
    );
    let samples = vec![
        histogram(1_700_000_000_000, whole(8.0)),
        histogram(1_700_000_015_000, whole(16.0)),
        histogram(1_700_000_030_001, whole(48.0)),
        histogram(1_700_000_045_001, Histogram { sum: STALE_NAN, ..Histogram::default() }),
    ];
    check_bytes(
        samples,
        concat!(
            "000400ff3f50624dd2f1a9fc8ca3694e317f0000c5e7f2b400622280680000000000014b5e5f07531888e90fd2d74731",
            "3d626e337555cc5eff5c000000000004",
        ),
    );
    let custom = Histogram {
        schema: CUSTOM_BUCKETS_SCHEMA,
        counter_reset: CounterReset::Gauge,
        count: 3.0,
        sum: 7.0,
        custom_values: vec![-3.5, 0.005, 1.0, 40_000.0],
        positive_spans: vec![Span { offset: 0, length: 2 }],
        positive_buckets: vec![1.0, 2.0],
        ..Histogram::default()
    };
    check_bytes(
        vec![histogram(-5, custom)],
        "0001c000ee5c645180180000000000016f1f49038e200000000003773200e000000000000462",
    );
    let coarse =
        Histogram { schema: -4, zero_threshold: 2f64.powi(-128), count: 1.0, zero_count: 1.0, ..Histogram::default() };
    check_bytes(vec![histogram(1, coarse)], "00010074de118c400000000000000000");
}

#[test]
fn histogram_chunks_end_where_readers_would_misinterpret_them() {
    let custom = Histogram {
        schema: CUSTOM_BUCKETS_SCHEMA,
        count: 3.0,
        custom_values: vec![0.005, 1.0, -3.5, 40_000.0],
        positive_spans: vec![Span { offset: 0, length: 2 }],
        positive_buckets: vec![1.0, 2.0],
        ..Histogram::default()
    };
    let gauge = Histogram { counter_reset: CounterReset::Gauge, ..native(4.0) };
    let stale = Histogram { sum: STALE_NAN, ..Histogram::default() };
    let samples = [
        histogram(0, native(8.0)),
        histogram(10, native(9.0)),
        histogram(20, native(1.0)),
        histogram(30, stale),
        histogram(40, native(2.0)),
        histogram(50, gauge.clone()),
        histogram(60, Histogram { sum: 1.0, ..gauge }),
        float(70, 1.0),
        histogram(80, custom),
        histogram(90, whole(8.0)),
        histogram(100, native(9.0)),
    ];
    let chunks = encode(samples.clone());
    let counts: Vec<usize> = chunks.iter().map(|chunk| decode(chunk.encoding, &chunk.bytes).unwrap().len()).collect();
    assert_eq!(counts, [2, 2, 1, 2, 1, 1, 1, 1]);
    let hints = decoded(&chunks).into_iter().filter_map(|sample| match sample.value {
        Value::Histogram(histogram) if !histogram.is_stale() => Some(histogram.counter_reset),
        _ => None,
    });
    use CounterReset::{Gauge, NotReset, Reset, Unknown};
    assert_eq!(hints.collect::<Vec<_>>(), [Unknown, NotReset, Reset, Unknown, Gauge, Gauge, Unknown, Reset, Unknown]);
    let without_hints = |samples: &[Sample]| {
        let mut samples = samples.to_vec();
        for sample in &mut samples {
            if let Value::Histogram(histogram) = &mut sample.value {
                Arc::make_mut(histogram).counter_reset = Unknown;
            }
        }
        shown(&samples)
    };
    assert_eq!(without_hints(&decoded(&chunks)), without_hints(&samples));
}

proptest! {
    #[test]
    fn floats_round_trip(steps in prop::collection::vec((0i64..1 << 40, any::<u64>(), any::<bool>()), 0..300)) {
        let mut time = -(1i64 << 41);
        let mut samples = Vec::new();
        for (step, bits, is_small) in steps {
            time += if is_small { step % 40_000 } else { step };
            samples.push(float(time, if is_small { (bits % 100) as f64 } else { f64::from_bits(bits) }));
        }
        let chunks = encode(samples.clone());
        prop_assert_eq!(shown(&decoded(&chunks)), shown(&samples));
        for chunk in &chunks {
            prop_assert!(chunk.bytes.len() < 4096);
            for end in 0..chunk.bytes.len() {
                prop_assert!(decode(chunk.encoding, &chunk.bytes[..end]).is_err());
            }
        }
    }

    #[test]
    fn histograms_round_trip(
        counts in prop::collection::vec(([0u64..1 << 53, 0..100, 0..2, 0..1 << 30], any::<bool>(), 0i64..1 << 40), 1..200),
        fraction in prop::sample::select(vec![0.0, 0.5]),
    ) {
        let mut time = -(1i64 << 41);
        let samples = counts.into_iter().map(|([count, zero, one, other], is_gauge, step)| {
            time += step;
            let counter_reset = if is_gauge { CounterReset::Gauge } else { CounterReset::Unknown };
            let buckets = vec![one as f64 + fraction, other as f64, zero as f64];
            let value = Histogram { counter_reset, positive_buckets: buckets, zero_count: zero as f64, ..whole(count as f64) };
            // Two sides with one bucket each, whose counts go up and down.
            histogram(time, Histogram { negative_buckets: vec![other as f64], ..value })
        });
        let samples: Vec<Sample> = samples.collect();
        let numbers = |samples: &[Sample]| samples.iter().map(|sample| match &sample.value {
            Value::Float(_) => panic!("a histogram became a float"),
            Value::Histogram(value) => {
                let unmarked = Histogram { counter_reset: CounterReset::Unknown, ..Histogram::clone(value) };
                (sample.timestamp, unmarked)
            }
        }).collect::<Vec<_>>();
        let chunks = encode(samples.clone());
        prop_assert_eq!(numbers(&decoded(&chunks)), numbers(&samples));
        for chunk in chunks.iter().take(3) {
            for end in 0..chunk.bytes.len() {
                prop_assert!(decode(chunk.encoding, &chunk.bytes[..end]).is_err());
            }
        }
    }

    #[test]
    fn arbitrary_bytes_are_decoded_or_rejected(bytes: Vec<u8>) {
        Encoding::ALL.into_iter().for_each(|encoding| drop(decode(encoding, &bytes)));
    }
}

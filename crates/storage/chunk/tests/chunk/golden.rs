//! The bytes of version 1 of each column. Every later version must read them, and must not write others without a new version.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::fmt::Write;
use std::fs;

use chunk::{Chunk, Presence, Starts, State, encode_floats, encode_histograms, encode_started_floats, row, times};
use model::{Histogram, Span};

const FILE: &str = "tests/data/v1.txt";

const TIMES: [i64; 6] =
    [1_700_000_000_000, 1_700_000_015_000, 1_700_000_030_001, 1_700_000_045_000, 1_700_000_060_000, 1_700_000_180_000];
const FLOATS: [f64; 6] = [0.0, 1.5, -2.25, 1e300, 0.1, f64::INFINITY];
const COUNTER: [f64; 6] = [10.0, 12.0, 15.0, 15.0, 3.0, 1_000_000.0];

fn histograms() -> Vec<Histogram> {
    let histogram = |sum: f64| Histogram {
        count: 6.0,
        zero_count: 1.0,
        zero_threshold: 0.001,
        sum,
        positive_spans: vec![Span { offset: -2, length: 2 }],
        positive_buckets: vec![2.0, 3.0],
        ..Histogram::default()
    };
    [1.5, 2.5, 4.0].map(histogram).to_vec()
}

/// Each column with its name.
fn columns() -> Vec<(&'static str, Vec<u8>)> {
    let column = |encode: &dyn Fn(&mut Vec<u8>)| {
        let mut bytes = Vec::new();
        encode(&mut bytes);
        bytes
    };
    let mut gaps = Presence::default();
    [(State::Present, 3), (State::Stale, 1), (State::Absent, 2), (State::Present, 3)]
        .into_iter()
        .for_each(|(state, count)| gaps.push(state, count));
    let mut starts = Starts::default();
    starts.push(1_699_999_000_000, 4);
    starts.push(1_700_000_050_000, 2);
    vec![
        ("times", column(&|out| times::encode(&TIMES, out))),
        ("floats", column(&|out| encode_floats(&gaps, &FLOATS, out))),
        ("counter", column(&|out| encode_floats(&Presence::all(6), &COUNTER, out))),
        (
            "counter with start timestamps",
            column(&|out| encode_started_floats(&Presence::all(6), &starts, &COUNTER, out)),
        ),
        ("histograms", column(&|out| encode_histograms(&Presence::all(3), &histograms(), out).unwrap())),
        ("row", column(&|out| row::encode(&FLOATS, Some(&[0b11_1101]), None, out))),
        ("row with a reference", column(&|out| row::encode(&COUNTER, None, Some(&FLOATS), out))),
    ]
}

fn text_of(columns: &[(&str, Vec<u8>)]) -> String {
    let mut text = String::new();
    for (name, bytes) in columns {
        let hex = bytes.iter().fold(String::new(), |mut hex, byte| {
            let _ = write!(hex, "{byte:02x}");
            hex
        });
        let _ = writeln!(text, "{name}: {hex}");
    }
    text
}

#[test]
fn version_1_is_written() {
    let written = text_of(&columns());
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        fs::write(FILE, &written).unwrap();
    }
    assert_eq!(fs::read_to_string(FILE).unwrap(), written);
}

#[test]
fn version_1_is_read() {
    let text = fs::read_to_string(FILE).unwrap();
    let bytes = |name: &str| -> Vec<u8> {
        let hex = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")).unwrap();
        (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
    };
    let mut read = Vec::new();
    let column = bytes("times");
    times::Times::parse(&column).unwrap().0.decode(&mut read).unwrap();
    assert_eq!(read, TIMES);
    for (name, expected) in [("floats", FLOATS), ("counter", COUNTER), ("counter with start timestamps", COUNTER)] {
        let mut read: Vec<f64> = Vec::new();
        Chunk::parse(&bytes(name)).unwrap().values(&mut read).unwrap();
        assert_eq!(read, expected, "{name}");
    }
    let mut read: Vec<Histogram> = Vec::new();
    Chunk::parse(&bytes("histograms")).unwrap().values(&mut read).unwrap();
    assert_eq!(read, histograms());
    let mut read = vec![0.0; 6];
    let (present, _) = row::decode(&bytes("row"), None, &mut read).unwrap();
    assert_eq!((present.as_deref(), read[0], &read[2..]), (Some(&[0b11_1101][..]), FLOATS[0], &FLOATS[2..]));
    let (present, _) = row::decode(&bytes("row with a reference"), Some(&FLOATS), &mut read).unwrap();
    assert_eq!((present, read), (None, COUNTER.to_vec()));
}

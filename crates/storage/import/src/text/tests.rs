use std::collections::BTreeMap;
use std::io::{Cursor, Write};

use model::{TimeRange, Timestamp, is_stale};
use series::Samples;

use super::{Lines, recognize};
use crate::error::SourceError;

/// The series with their sorted samples.
fn read(bytes: &[u8]) -> Result<String, SourceError> {
    let lines = Lines::new("in", Cursor::new(bytes.to_vec()), 0)?;
    let (_, mut reader) = recognize(lines, TimeRange::new(Timestamp(0), Timestamp(1_000_000)))?;
    let mut all = BTreeMap::<String, BTreeMap<i64, String>>::new();
    let mut samples = Samples::new();
    while let Some(labels) = reader.next(&Some, &mut samples)? {
        let values =
            samples.floats.iter().map(|value| if is_stale(*value) { "stale".to_owned() } else { format!("{value:?}") });
        all.entry(labels.to_string()).or_default().extend(samples.float_times.iter().copied().zip(values));
    }
    Ok(format!("{all:?}").replace(['"', '\\'], ""))
}

#[test]
fn openmetrics_is_read_in_pages_and_in_any_wrapping() {
    let buckets: String = (1..=40).rev().map(|time| format!("h_bucket{{le=\"1\"}} {time} {time}\n")).collect();
    let text = format!("{{\"a.b\"}} 1.5 0.25\n\n# TYPE h histogram\n{buckets}# EOF");
    let samples: Vec<String> = (1..=40).map(|time| format!("{time}000: {time}.0")).collect();
    let plain = read(text.as_bytes()).unwrap();
    assert!(
        plain.contains(&format!("h_bucket{{le=1.0}}: {{{}}}", samples.join(", "))) && plain.contains("{250: 1.5}"),
        "{plain}"
    );
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(format!("\u{feff}{text}\n").replace('\n', "\r\n").as_bytes()).unwrap();
    let gzip = gzip.finish().unwrap();
    assert_eq!(read(&gzip).unwrap(), plain);
    assert!(read(&gzip[..gzip.len() - 4]).is_err());
    let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(read(&utf16).unwrap(), plain);
}

#[test]
fn json_lines_keep_every_bit() {
    let line = r#" {"metric": {"__name__":"a","b":"]"}, "values":[0.30000000000000004, null,"-Infinity",2.2250738585072011e-308],"timestamps":[1,2,3,4]}"#;
    assert_eq!(
        read(line.as_bytes()).unwrap(),
        "{a{b=]}: {1: 0.30000000000000004, 2: stale, 3: -inf, 4: 2.225073858507201e-308}}"
    );
}

#[test]
fn errors_name_their_line() {
    let many = "a 1 1\n".repeat(30);
    let json = "{\"metric\":{\"a\":\"b\"},\"values\":[1],\"timestamps\":[1]}\n";
    for (text, expected) in [
        (String::new(), "in is empty"),
        ("\0\u{1}".to_owned(), "in is neither OpenMetrics nor JSON lines"),
        (format!("# TYPE a gauge\n{many}\na{{ 1 1\n# EOF\n"), "in, line 33: "),
        (format!("{many}a 1\n# EOF\n"), "in, line 31: the sample has no timestamp"),
        (format!("{many}a 1 1700000000000\n# EOF\n"), "in, line 31: the timestamp"),
        ("a{b=\"1\",b=\"2\"} 1 1\n# EOF\n".to_owned(), "in, line 1: the label b is repeated"),
        (many.clone(), "in, line 30: the file ends without `# EOF`"),
        (format!("{many}# EOF\n{many}"), "in, line 32: the file continues after `# EOF`"),
        (format!("{json}{}", json.replace("[1],", "[1,2],")), "in, line 2: there are 2 values and 1 timestamps"),
        (format!("{json}{}", json.replace("[1],", "[x],")), "in, line 2: \"x\" is not a valid value"),
        (format!("{json}{}", &json[..31]), "in, line 2: the line ends within an array"),
        (json.replace("metric", "status"), "in, line 1: the key \"status\""),
    ] {
        let error = read(text.as_bytes()).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}; expected {expected}");
    }
}

//! Influx line protocol, whose series are named as in VictoriaMetrics.

use std::borrow::Cow;

use bytes::Bytes;
use go_compat::quote_bytes;
use model::{METRIC_NAME, Timestamp};

use crate::received::{InvalidLabels, Timed, series_labels};
use crate::{Received, Refusal, RequestMemory};

/// The label for the database that a request names.
const DATABASE: &str = "db";
/// The memory of a field in relation to its text, which has at least four bytes.
const MEMORY_PER_BYTE: u64 = 16;

/// How far a line may go on behind its first line break. InfluxDB allows texts of 64 KiB.
const MAX_QUOTED_BYTES: usize = 64 << 10;

/// A part of a line.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    /// The measurement and the tags, where a quote is an ordinary character.
    Key,
    /// The fields, whose values may be in quotes.
    Fields,
}

/// The unit of timestamps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Precision {
    /// Guessed by the size of the number.
    #[default]
    Unknown,
    /// Nanoseconds.
    Nanoseconds,
    /// Microseconds.
    Microseconds,
    /// Milliseconds.
    Milliseconds,
    /// Seconds.
    Seconds,
    /// Minutes.
    Minutes,
    /// Hours.
    Hours,
}

impl Precision {
    /// The value of the parameter `precision`; `None` if it is invalid.
    pub fn parse(text: &str) -> Option<Self> {
        Some(match text {
            "" => Self::Unknown,
            "ns" | "n" => Self::Nanoseconds,
            "us" | "u" | "µ" => Self::Microseconds,
            "ms" => Self::Milliseconds,
            "s" => Self::Seconds,
            "m" => Self::Minutes,
            "h" => Self::Hours,
            _ => return None,
        })
    }

    fn to_ms(self, time: i64) -> i64 {
        match self {
            Self::Unknown => {
                let size = time.unsigned_abs();
                let unit = if size >= 100_000_000_000_000_000 {
                    Self::Nanoseconds
                } else if size >= 100_000_000_000_000 {
                    Self::Microseconds
                } else if size >= 100_000_000_000 {
                    Self::Milliseconds
                } else {
                    Self::Seconds
                };
                unit.to_ms(time)
            }
            Self::Nanoseconds => time / 1_000_000,
            Self::Microseconds => time / 1_000,
            Self::Milliseconds => time,
            Self::Seconds => time.saturating_mul(1_000),
            Self::Minutes => time.saturating_mul(60_000),
            Self::Hours => time.saturating_mul(3_600_000),
        }
    }
}

/// Reads lines, and adds a series for each field: `<measurement>_<field>` with the tags as labels. Invalid lines are left out, each
/// with a message. String fields without a number are left out and counted. Lines without a timestamp have the time `now`.
///
/// # Errors
/// If the request is too large.
pub fn read_influx(
    body: &Bytes,
    database: &str,
    precision: Precision,
    now: Timestamp,
    received: &mut Received,
    memory: &mut RequestMemory,
) -> Result<(), Refusal> {
    memory.grow(body.len() as u64 * MEMORY_PER_BYTE)?;
    let mut rest = stdx::without_byte_order_mark(body);
    let mut number = 1;
    while !rest.is_empty() {
        let (whole, later) = rest.split_at(line_length(rest));
        let line = whole.trim_ascii();
        if line.first().is_some_and(|first| *first != b'#')
            && let Err(fault) = read_line(line, database, precision, now, received, memory)
        {
            received.reject(1, format!("line {number}: {fault}: {}", quote_bytes(&line[..line.len().min(100)])));
        }
        rest = later;
        number += whole.iter().filter(|byte| **byte == b'\n').count();
    }
    memory.cover_texts(received.text_bytes)
}

/// The length of the first line with its line break. The value of a field may have line breaks in its quotes.
fn line_length(text: &[u8]) -> usize {
    let plain = text.iter().position(|byte| *byte == b'\n').map_or(text.len(), |at| at + 1);
    let start = plain - text[..plain].trim_ascii_start().len();
    if !text[..plain].contains(&b'"') || text[start] == b'#' {
        return plain;
    }
    let Some(key) = find(&text[start..plain], b' ', Part::Key) else { return plain };
    // A quote that is never closed costs only its own line. The limit keeps the time linear if there are many of them.
    let fields = start + key;
    let end = text.len().min(plain + MAX_QUOTED_BYTES);
    let is_closed =
        |length: usize| find(&[&text[fields..fields + length], b"\n"].concat(), b'\n', Part::Fields).is_some();
    match find(&text[fields..end], b'\n', Part::Fields) {
        Some(at) => fields + at + 1,
        None if end == text.len() && is_closed(end - fields) => end,
        None => plain,
    }
}

/// Why a line is left out.
#[derive(Debug, thiserror::Error)]
enum InvalidLine {
    #[error("not valid UTF-8")]
    Encoding(#[from] std::str::Utf8Error),
    #[error("no fields")]
    NoFields,
    #[error("invalid timestamp {0:?}")]
    Timestamp(String),
    #[error("tag {0:?} has no value")]
    TagWithoutValue(String),
    #[error("field {0:?} has no value")]
    FieldWithoutValue(String),
    #[error("field {0:?} has no name")]
    FieldWithoutName(String),
    #[error("missing quote after {0:?}")]
    MissingQuote(String),
    #[error("invalid value {0:?}")]
    Value(String),
    #[error(transparent)]
    Labels(#[from] InvalidLabels),
}

fn read_line(
    line: &[u8],
    database: &str,
    precision: Precision,
    now: Timestamp,
    received: &mut Received,
    memory: &mut RequestMemory,
) -> Result<(), InvalidLine> {
    let line = std::str::from_utf8(line)?;
    let (key, rest) = split(line, b' ', Part::Key).ok_or(InvalidLine::NoFields)?;
    let rest = rest.trim_start();
    let (fields, time) = split(rest, b' ', Part::Fields).unwrap_or((rest, ""));
    let time = match time.trim() {
        "" => now.as_ms(),
        time => precision.to_ms(time.parse().map_err(|_| InvalidLine::Timestamp(time.to_owned()))?),
    };
    let (measurement, mut tags) = split(key, b',', Part::Key).unwrap_or((key, ""));
    let measurement = unescape(measurement);
    let mut labels: Vec<(Cow<'_, str>, Cow<'_, str>)> = Vec::new();
    while !tags.is_empty() {
        let (tag, others) = split(tags, b',', Part::Key).unwrap_or((tags, ""));
        tags = others;
        let (name, value) = split(tag, b'=', Part::Key).ok_or_else(|| InvalidLine::TagWithoutValue(tag.to_owned()))?;
        labels.push((unescape(name), unescape(value)));
    }
    if !database.is_empty() && labels.iter().all(|(name, _)| name != DATABASE) {
        labels.push((DATABASE.into(), database.into()));
    }
    let mut fields = fields;
    let mut values = Vec::new();
    while !fields.is_empty() {
        let (field, others) = split(fields, b',', Part::Fields).unwrap_or((fields, ""));
        fields = others;
        let (name, value) =
            split(field, b'=', Part::Key).ok_or_else(|| InvalidLine::FieldWithoutValue(field.to_owned()))?;
        if name.is_empty() {
            return Err(InvalidLine::FieldWithoutName(field.to_owned()));
        }
        values.push((field_name(name), number(value)?));
    }
    // Of two values of a field, the last one counts.
    let mut later = foldhash::HashSet::default();
    values.reverse();
    values.retain(|(name, _)| later.insert(name.clone()));
    values.reverse();
    for (field, value) in values {
        if received.is_too_large() {
            break;
        }
        memory.keep_up(received);
        let Some(value) = value else {
            received.string_fields += 1;
            continue;
        };
        let metric = if measurement.is_empty() { field.into_owned() } else { format!("{measurement}_{field}") };
        let mut pairs: Vec<(&str, &str)> = labels.iter().map(|(name, value)| (&**name, &**value)).collect();
        pairs.push((METRIC_NAME, &metric));
        let labels = series_labels(&mut pairs)?;
        received.add(labels, std::iter::once(Timed { time, value, start: 0 }), std::iter::empty(), Vec::new());
    }
    Ok(())
}

/// Splits a text at the first separator that is neither escaped nor in the quotes of a value.
fn split(text: &str, separator: u8, part: Part) -> Option<(&str, &str)> {
    find(text.as_bytes(), separator, part).map(|at| (&text[..at], &text[at + 1..]))
}

fn find(text: &[u8], separator: u8, part: Part) -> Option<usize> {
    let mut is_escaped = false;
    let mut is_quoted = false;
    let mut begins_value = false;
    for (at, byte) in text.iter().copied().enumerate() {
        let follows_equals = std::mem::take(&mut begins_value);
        match byte {
            _ if std::mem::take(&mut is_escaped) && byte != b'\n' => {}
            b'\\' => is_escaped = true,
            b'"' if is_quoted || follows_equals => is_quoted = !is_quoted,
            _ if is_quoted => {}
            _ if byte == separator => return Some(at),
            b'=' => begins_value = part == Part::Fields,
            _ => {}
        }
    }
    None
}

/// Removes the backslashes before characters that have a meaning.
fn unescape(text: &str) -> Cow<'_, str> {
    if !text.contains('\\') {
        return text.into();
    }
    let mut plain = String::with_capacity(text.len());
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        let next = characters.next_if(|next| character == '\\' && [',', '=', ' ', '\\'].contains(next));
        plain.push(next.unwrap_or(character));
    }
    plain.into()
}

/// The name of a field, in which InfluxDB also takes a quote as escaped.
fn field_name(text: &str) -> Cow<'_, str> {
    if !text.contains("\\\"") {
        return unescape(text);
    }
    let plain = text.replace("\\\"", "\"");
    Cow::Owned(unescape(&plain).into_owned())
}

/// The value of a field. The value is `None` for a string, unless the string is a finite number such as `"2.5"`.
fn number(value: &str) -> Result<Option<f64>, InvalidLine> {
    if let Some(text) = value.strip_prefix('"') {
        let text = text.strip_suffix('"').ok_or_else(|| InvalidLine::MissingQuote(text.to_owned()))?;
        return Ok(text.parse().ok().filter(|number: &f64| number.is_finite()));
    }
    let invalid = || InvalidLine::Value(value.to_owned());
    let number = match value {
        "t" | "T" | "true" | "True" | "TRUE" => Ok(1.0),
        "f" | "F" | "false" | "False" | "FALSE" => Ok(0.0),
        _ => match value.strip_suffix(['i', 'u']) {
            Some(integer) => integer.parse::<i128>().map(|integer| integer as f64).map_err(|_| invalid()),
            None => value.parse().map_err(|_| invalid()),
        },
    };
    number.map(Some)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::Protocol;

    /// The series of some lines with their samples, and what is wrong.
    fn read(lines: &[u8], database: &str) -> (Vec<String>, String) {
        let now = Timestamp(1_700_000_000_000);
        let mut received = Received::new(Protocol::Influx, now, false);
        let mut memory = RequestMemory::unlimited();
        let body = Bytes::copy_from_slice(lines);
        read_influx(&body, database, Precision::Unknown, now, &mut received, &mut memory).unwrap();
        let shown = received.series.iter().map(|series| match series.samples {
            [(time, model::Value::Float(value))] => format!("{} {value}@{time}", series.labels),
            other => panic!("not one float: {other:?}"),
        });
        (shown.collect(), received.faults.to_string())
    }

    #[test]
    fn fields_become_series() {
        let lines = b"# Telegraf\r\ncpu,host=a\\ b,cpu=cpu0 usage_idle=99.5,n=3i,up=true,text=\"a,b c\" 1699999999123456789\r\n\n\
                      disk,db=own free=7u 1699999999\n,x=y z=\"2.5\"\n";
        let expected = [
            "cpu_usage_idle{cpu=\"cpu0\", db=\"t\", host=\"a b\"} 99.5@1699999999123",
            "cpu_n{cpu=\"cpu0\", db=\"t\", host=\"a b\"} 3@1699999999123",
            "cpu_up{cpu=\"cpu0\", db=\"t\", host=\"a b\"} 1@1699999999123",
            "disk_free{db=\"own\"} 7@1699999999000",
            "z{db=\"t\", x=\"y\"} 2.5@1700000000000",
        ];
        assert_eq!(read(lines, "t"), (expected.map(str::to_owned).to_vec(), String::new()));
    }

    #[test]
    fn an_invalid_line_costs_only_itself() {
        let (series, faults) = read(b"a b=1\nc\nd,e f=1\ng h\ni j=x\nk l=1 m\nn,o=1,o=2 p=1\n\xff q=1\nr s=\"1", "");
        assert_eq!(series, ["a_b 1@1700000000000"]);
        let faults: Vec<&str> = faults.lines().collect();
        assert_eq!(faults.len(), 8, "{faults:?}");
        for (fault, expected) in faults.iter().zip([
            "line 2: no fields: \"c\"",
            "line 3: tag \"e\" has no value",
            "line 4: field \"h\" has no value",
            "line 5: invalid value \"x\"",
            "line 6: invalid timestamp \"m\"",
            "line 7: invalid labels for series",
            "line 8: not valid UTF-8",
            "line 9: missing quote",
        ]) {
            assert!(fault.starts_with(expected), "{expected}: {fault}");
        }
    }

    #[test]
    fn quotes_have_a_meaning_only_around_the_values_of_fields() {
        let lines = b"\xef\xbb\xbftv\",size=55\",a=\"b w\"=1\nlog text=\"a\n# b\nc d=2\",n=3\nbad\nend text=\"\n\",n=4";
        let (series, faults) = read(lines, "");
        let values: Vec<&str> = series.iter().filter_map(|shown| shown.rsplit(' ').next()?.split('@').next()).collect();
        assert_eq!(values, ["1", "3", "4"], "{series:?}");
        assert!(series[0].contains(r#"a="\"b", size="55\"""#), "{series:?}");
        assert_eq!(faults, "line 5: no fields: \"bad\"");
        assert_eq!(read(b"a b=\"1\nc d=2\n", "").0, ["c_d 2@1700000000000"], "a quote is never closed");
        let escaped = read(br#"tv 55\"=1"#, "");
        let plain = read(br#"tv 55"=1"#, "");
        assert_eq!((escaped.0.len(), escaped), (1, plain), "the name of a field may have an escaped quote");
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>, text in "[a,= \\\\\"\n1i]{0,40}") {
            read(&bytes, "");
            read(text.as_bytes(), "d");
        }
    }
}

//! Reads the lines of VictoriaMetrics' `/api/v1/export`:
//!
//! ```text
//! {"metric":{"__name__":"up"},"values":[1,null,"Infinity"],"timestamps":[1000,2000,3000]}
//! ```

use std::collections::BTreeMap;

use model::{Labels, NORMAL_NAN, STALE_NAN, TimeRange, Timestamp};
use serde_json::Deserializer;
use series::Samples;

use super::{LineError, Lines};
use crate::unit::{ReadError, Reader, Select};

/// Reads an export.
pub(crate) struct JsonLines {
    lines: Lines,
    plausible: TimeRange,
}

impl JsonLines {
    pub(crate) fn new(lines: Lines, plausible: TimeRange) -> Self {
        Self { lines, plausible }
    }
}

impl Reader for JsonLines {
    fn next(&mut self, select: &Select<'_>, samples: &mut Samples) -> Result<Option<Labels>, ReadError> {
        while let Some(line) = self.lines.next().map_err(ReadError::Failed)? {
            let parsed = parse(line, self.plausible, samples);
            let labels = parsed.map_err(|reason| ReadError::Failed(self.lines.error(self.lines.number(), reason)))?;
            if let Some(labels) = select(labels) {
                return Ok(Some(labels));
            }
        }
        Ok(None)
    }

    fn progress(&self) -> f64 {
        self.lines.progress()
    }
}

fn parse(line: &[u8], plausible: TimeRange, samples: &mut Samples) -> Result<Labels, LineError> {
    samples.clear();
    let mut rest = std::str::from_utf8(line).map_err(|_| LineError::NotUtf8)?;
    let mut labels = Labels::empty();
    expect(&mut rest, '{')?;
    loop {
        let key: String = json(&mut rest)?;
        expect(&mut rest, ':')?;
        match key.as_str() {
            "metric" => {
                labels = json::<BTreeMap<String, String>>(&mut rest)?
                    .iter()
                    .map(|(name, value)| (&**name, &**value))
                    .collect()
            }
            "values" => numbers(&mut rest, "value", value, &mut samples.floats)?,
            "timestamps" => numbers(&mut rest, "timestamp", |text| text.parse().ok(), &mut samples.float_times)?,
            _ => return Err(LineError::UnknownKey(key)),
        }
        if expect(&mut rest, ',').is_err() {
            break;
        }
    }
    expect(&mut rest, '}')?;
    if !rest.trim_ascii().is_empty() {
        return Err(LineError::AfterObject);
    }
    if labels.is_empty() {
        return Err(LineError::NoMetric);
    }
    if samples.floats.len() != samples.float_times.len() {
        return Err(LineError::Counts { values: samples.floats.len(), timestamps: samples.float_times.len() });
    }
    match samples.float_times.iter().find(|time| !plausible.contains(Timestamp(**time))) {
        Some(time) => Err(LineError::NotMilliseconds(*time)),
        None => Ok(labels),
    }
}

fn expect(rest: &mut &str, token: char) -> Result<(), LineError> {
    *rest = rest
        .trim_ascii_start()
        .strip_prefix(token)
        .ok_or_else(|| LineError::Expected { token, rest: shortened(rest) })?;
    Ok(())
}

fn shortened(text: &str) -> String {
    text[..text.floor_char_boundary(20)].to_owned()
}

/// Reads a string or an object.
fn json<T: serde::de::DeserializeOwned>(rest: &mut &str) -> Result<T, LineError> {
    let mut values = Deserializer::from_str(rest).into_iter();
    let value = values.next().ok_or(LineError::EarlyEnd)?;
    let value = value.map_err(|source| LineError::Json { rest: shortened(rest), source })?;
    *rest = &rest[values.byte_offset()..];
    Ok(value)
}

/// Reads an array of numbers. `serde_json` would not round every float to the nearest one.
fn numbers<T>(
    rest: &mut &str,
    noun: &'static str,
    parse: impl Fn(&str) -> Option<T>,
    out: &mut Vec<T>,
) -> Result<(), LineError> {
    expect(rest, '[')?;
    let (items, after) = rest.split_once(']').ok_or(LineError::OpenArray)?;
    *rest = after;
    if !items.trim_ascii().is_empty() {
        for item in items.split(',').map(str::trim_ascii) {
            out.push(parse(item).ok_or_else(|| LineError::Number { text: shortened(item), noun })?);
        }
    }
    Ok(())
}

fn value(text: &str) -> Option<f64> {
    // The only NaN that VictoriaMetrics stores is the staleness marker. Version 1.79 writes it as `NaN` if it is the first value.
    if matches!(text, "null" | "NaN") {
        return Some(STALE_NAN);
    }
    let value: f64 = fast_float2::parse(text.trim_matches('"')).ok()?;
    Some(if value.is_nan() { NORMAL_NAN } else { value })
}

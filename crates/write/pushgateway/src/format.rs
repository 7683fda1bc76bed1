//! The values of groups: docs/formats/pushed.md.

use std::sync::Arc;

use model::{Histogram, Labels, MetricType, Value};
use prost::Message;
use proto::pushed::{Family, Group, Label, Series};
use receiver::{PushedFamily, PushedGroup};

/// The histogram of a series can't be encoded.
#[derive(Debug, thiserror::Error)]
#[error("{labels}: {source}")]
pub(crate) struct InvalidHistogram {
    labels: Labels,
    source: chunk::EncodeError,
}

/// Encodes a group.
///
/// # Errors
/// If a histogram is invalid.
pub(crate) fn encode(group: &PushedGroup) -> Result<Vec<u8>, InvalidHistogram> {
    let mut families = Vec::with_capacity(group.families.len());
    for family in &group.families {
        let series: Result<_, _> = family.series.iter().map(|(labels, value)| series_message(labels, value)).collect();
        families.push(Family {
            name: family.name.clone(),
            metric_type: family.metric_type.as_str().to_owned(),
            help: family.help.clone(),
            series: series?,
        });
    }
    let labels = group.labels.iter().map(|(name, value)| label(name, value)).collect();
    let PushedGroup { pushed_ms, failed_ms, deleted_ms, .. } = *group;
    Ok(Group { labels, pushed_ms, failed_ms, deleted_ms, families }.encode_to_vec())
}

fn label(name: &str, value: &str) -> Label {
    Label { name: name.to_owned(), value: value.to_owned() }
}

fn series_message(labels: &Labels, value: &Value) -> Result<Series, InvalidHistogram> {
    let (value, histogram) = match value {
        Value::Float(value) => (*value, Vec::new()),
        Value::Histogram(histogram) => {
            let mut column = Vec::new();
            let encoded = chunk::histograms::encode(&[&**histogram], &mut column);
            encoded.map_err(|source| InvalidHistogram { labels: labels.clone(), source })?;
            (0.0, column)
        }
    };
    Ok(Series {
        labels: labels.iter().map(|(name, value)| label(name, value)).collect(),
        value,
        histogram: histogram.into(),
    })
}

/// Why the bytes of a group can't be decoded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Damage {
    #[error(transparent)]
    Message(#[from] prost::DecodeError),
    #[error(transparent)]
    Histogram(#[from] chunk::DecodeError),
    #[error("a column without a histogram")]
    EmptyColumn,
}

/// Decodes a group.
///
/// # Errors
/// What is wrong with the bytes.
pub(crate) fn decode(bytes: &[u8]) -> Result<PushedGroup, Damage> {
    let message = Group::decode(bytes)?;
    let mut families = Vec::with_capacity(message.families.len());
    for family in message.families {
        let series: Result<_, Damage> = family.series.into_iter().map(series_of).collect();
        let metric_type: MetricType = family.metric_type.parse().unwrap_or_default();
        families.push(PushedFamily { name: family.name, metric_type, help: family.help, series: series? });
    }
    Ok(PushedGroup {
        labels: message.labels.into_iter().map(|label| (label.name, label.value)).collect(),
        pushed_ms: message.pushed_ms,
        failed_ms: message.failed_ms,
        deleted_ms: message.deleted_ms,
        families,
    })
}

fn series_of(message: Series) -> Result<(Labels, Value), Damage> {
    let labels = Labels::from_pairs(message.labels.iter().map(|label| (label.name.as_str(), label.value.as_str())));
    if message.histogram.is_empty() {
        return Ok((labels, Value::Float(message.value)));
    }
    let mut histograms: Vec<Histogram> = Vec::new();
    chunk::histograms::decode(&message.histogram, 1, &mut histograms)?;
    let histogram = histograms.pop().ok_or(Damage::EmptyColumn)?;
    Ok((labels, Value::Histogram(Arc::new(histogram))))
}

#[cfg(test)]
mod tests {
    use receiver::{read_group, read_pushed};

    use super::*;

    /// A group with a float.
    const GOLDEN: &str = "0a080a036a6f621201610a030a0178100518072a390a0178120567617567651a0148222a0a0d0a085f5f6e616d655f5f\
                          1201780a080a036a6f621201610a060a017912017a11000000000000f83f";

    #[test]
    fn groups_are_read_as_they_were_written() {
        let labels = read_group("job/a/x@base64/=").unwrap();
        let page = "# TYPE x gauge\n# HELP x H\nx{y=\"z\"} 1.5\n";
        let families = read_pushed(page.as_bytes(), "", &labels).unwrap();
        let histogram = Histogram { count: 3.0, zero_count: 3.0, sum: 1.0, ..Histogram::default() };
        let native = (Labels::from_pairs([("__name__", "h")]), Value::Histogram(Arc::new(histogram)));
        let mut group = PushedGroup { labels, pushed_ms: 5, failed_ms: 7, deleted_ms: None, families };
        let golden = encode(&group).unwrap();
        let shown: String = golden.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(shown, GOLDEN);
        group.families[0].series.push(native);
        group.deleted_ms = Some(9);
        let read = decode(&encode(&group).unwrap()).unwrap();
        assert_eq!(format!("{read:?}"), format!("{group:?}"));
    }

    #[test]
    fn cut_objects_do_not_panic() {
        let digits = (0..GOLDEN.len()).step_by(2).map(|at| &GOLDEN[at..at + 2]);
        let bytes: Vec<u8> = digits.map(|digits| u8::from_str_radix(digits, 16).unwrap()).collect();
        (0..bytes.len()).for_each(|end| drop(decode(&bytes[..end])));
    }
}

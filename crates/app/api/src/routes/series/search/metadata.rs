//! Finds the metadata of a metric, which is that of its metric family.

use std::collections::BTreeSet;

use model::{Metadata, MetricType};

use crate::backend::MetadataByMetric;

/// The metadata of a metric's family: the family with the same name, or the one without the last suffix, if series of
/// that type can have it.
pub(super) fn metadata_of<'a>(all: &'a MetadataByMetric, metric: &str) -> Option<&'a Metadata> {
    if let Some(own) = all.get(metric).and_then(BTreeSet::first) {
        return Some(own);
    }
    let (family, suffix) = metric.split_at(metric.rfind('_')?);
    // If the family name already has the suffix, its series do not have it twice.
    if matches!(suffix, "_total" | "_info") && family.ends_with(suffix) {
        return None;
    }
    all.get(family)?.iter().find(|metadata| has_suffix(metadata.metric_type, suffix))
}

/// Whether series of this type can have the suffix.
fn has_suffix(metric_type: MetricType, suffix: &str) -> bool {
    use MetricType::{Counter, GaugeHistogram, Histogram, Info, Summary};
    match suffix {
        "_total" => metric_type == Counter,
        "_bucket" => matches!(metric_type, Histogram | GaugeHistogram),
        "_sum" | "_count" => matches!(metric_type, Histogram | GaugeHistogram | Summary),
        "_gsum" | "_gcount" => metric_type == GaugeHistogram,
        "_info" => metric_type == Info,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_belong_to_families() {
        let of_type = |metric_type| Metadata { metric_type, help: "".into(), unit: "".into() };
        let all: MetadataByMetric = [
            ("requests", vec![MetricType::Counter]),
            ("errors_total", vec![MetricType::Counter]),
            ("latency", vec![MetricType::Gauge, MetricType::Histogram]),
            ("build", vec![MetricType::Info]),
            ("size", vec![MetricType::GaugeHistogram]),
        ]
        .map(|(name, types)| (name.into(), types.into_iter().map(of_type).collect()))
        .into();
        for (metric, expected) in [
            ("requests", Some(MetricType::Counter)),
            ("requests_total", Some(MetricType::Counter)),
            ("requests_sum", None),
            ("errors_total", Some(MetricType::Counter)),
            ("errors_total_total", None),
            ("latency", Some(MetricType::Gauge)),
            ("latency_bucket", Some(MetricType::Histogram)),
            ("latency_created", None),
            ("build_info", Some(MetricType::Info)),
            ("size_gcount", Some(MetricType::GaugeHistogram)),
            ("size_count", Some(MetricType::GaugeHistogram)),
            ("other", None),
            ("other_total", None),
        ] {
            assert_eq!(metadata_of(&all, metric).map(|found| found.metric_type), expected, "{metric}");
        }
    }
}

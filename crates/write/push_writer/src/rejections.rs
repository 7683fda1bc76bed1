//! What shards have rejected of pushed series.

use std::collections::HashMap;

use model::LabelsRef;
use proto::entry::RecordAnswer;
use receiver::Rejection;

/// The rejections in the answers to the records of some series.
pub(crate) fn rejections<'a>(answers: &[RecordAnswer], series: impl Iterator<Item = LabelsRef<'a>>) -> Vec<Rejection> {
    let mut rejections = Vec::new();
    if answers.iter().any(has_rejected) {
        let by_hash = series.map(|labels| (labels.series_hash().0, labels)).collect();
        answers.iter().for_each(|answer| add_rejections(answer, &by_hash, &mut rejections));
    }
    rejections
}

fn has_rejected(answer: &RecordAnswer) -> bool {
    let counts = [answer.out_of_order, answer.duplicate_timestamp, answer.too_old, answer.refused_series];
    counts.iter().any(|count| *count > 0) || answer.refused_exemplars > 0
}

fn add_rejections(answer: &RecordAnswer, series: &HashMap<u64, LabelsRef<'_>>, rejections: &mut Vec<Rejection>) {
    rejections.extend(answer.rejected.iter().map(|rejected| Rejection {
        series: series.get(&rejected.series_hash).map(|labels| labels.to_labels()),
        reason: rejected.reason.clone(),
        floats: rejected.floats.into(),
        histograms: rejected.histograms.into(),
        exemplars: rejected.exemplars.into(),
    }));
}

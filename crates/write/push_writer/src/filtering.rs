//! Applies the filter of a tenant to pushed series.

use record::{PushedBatch, PushedRef};
use series_filter::{Context, DroppedPushes, SeriesFilter, Verdict};

/// The series of a request that are stored, with the labels that the filter gives them. The dropped ones are noted in `dropped`.
pub fn filter_pushed(
    batch: PushedBatch,
    filter: &SeriesFilter,
    context: &Context<'_>,
    dropped: &DroppedPushes,
) -> PushedBatch {
    let mut verdicts = batch.iter().map(|series| filter.decide(series.labels, context)).enumerate();
    // Most requests have no series that changes, and are not copied.
    let Some((first_changed, first_verdict)) = verdicts.find(|(_, verdict)| *verdict != Verdict::Keep) else {
        drop(verdicts);
        return batch;
    };
    let mut kept = PushedBatch::default();
    kept.reserve(batch.iter().len(), batch.label_bytes());
    batch.iter().take(first_changed).for_each(|series| kept.add_series(series, |_| true));
    let mut dropped_series = Vec::new();
    for (position, verdict) in std::iter::once((first_changed, first_verdict)).chain(verdicts) {
        let series = batch.get(position);
        match verdict {
            Verdict::Keep => kept.add_series(series, |_| true),
            Verdict::Relabel(labels) => kept.add_series(PushedRef { labels: labels.borrowed(), ..series }, |_| true),
            Verdict::Drop(entry) => {
                // Both replicas of an HA pair send the series, and it counts once.
                let of_pair =
                    context.replica_label(series.labels).map(|name| series.labels.to_labels().without(&[name]));
                dropped_series
                    .push((entry, of_pair.map_or_else(|| series.labels.series_hash(), |it| it.series_hash())));
            }
        }
    }
    dropped.note(&dropped_series, context.now);
    kept
}

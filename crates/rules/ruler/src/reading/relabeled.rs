//! A storage whose series a rule sees with other labels than the stored ones.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt};
use model::{Labels, Matcher, TimeRange, Timestamp};
use rules::Exported;
use series::{
    Aggregated, Budget, DivideRequest, Division, ExemplarQuery, History, HistoryEnd, LabelQuery, QueryError,
    QueryFuture, Queryable, Samples, Select, Series, SeriesExemplars, SeriesStream, ShardResult, ShardWork, Texts,
    unsupported,
};

/// Series that get the same labels become one.
pub(crate) struct Relabeled {
    pub(crate) all: Arc<dyn Queryable>,
    pub(crate) view: Box<dyn View>,
}

/// How the labels change.
pub(crate) trait View: Send + Sync {
    /// Whether the series of a selector may change.
    fn changes(&self, matchers: &[Matcher]) -> bool;

    /// Whether a label is stored under another name, so that storage can't apply its matchers.
    fn renames(&self, _label: &str) -> bool {
        false
    }

    /// The labels of a stored series; `None` if it fails these matchers of renamed labels.
    fn labels_of(&self, stored: Labels, matchers: &[Matcher]) -> Option<Labels>;
}

impl View for Exported {
    fn changes(&self, _: &[Matcher]) -> bool {
        true
    }

    fn renames(&self, label: &str) -> bool {
        self.has(label)
    }

    fn labels_of(&self, stored: Labels, matchers: &[Matcher]) -> Option<Labels> {
        Some(self.restore(stored)).filter(|original| matchers.iter().all(|matcher| self.matches(matcher, original)))
    }
}

impl Queryable for Relabeled {
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        if !self.view.changes(&select.matchers) {
            return self.all.select(select, budget);
        }
        let budget = budget.clone();
        Box::pin(async move {
            let (own, stored): (Vec<Matcher>, Vec<Matcher>) =
                select.matchers.iter().cloned().partition(|matcher| self.view.renames(matcher.name()));
            let (range, is_instant) = (select.range, select.hints.range_ms == 0);
            let mut batches = self.all.select(Select { matchers: stored.into(), ..select }, &budget).await?;
            let mut charge = budget.charge(0, String::new)?;
            let mut joined: BTreeMap<Labels, Vec<Series>> = BTreeMap::new();
            while let Some(batch) = batches.try_next().await? {
                let bytes: usize = batch.iter().map(Series::size_bytes).sum();
                charge.grow(bytes as u64, || "relabeled series".to_owned())?;
                for Series { labels, chunks } in batch {
                    if let Some(labels) = self.view.labels_of(labels, &own) {
                        joined.entry(labels.clone()).or_default().push(Series { labels, chunks });
                    }
                }
            }
            let mut found = Vec::with_capacity(joined.len());
            for (labels, mut parts) in joined {
                // Range selectors skip staleness markers.
                if is_instant && parts.len() > 1 {
                    remove_bridged_markers(&mut parts, range)?;
                }
                found.push(Series { labels, chunks: parts.into_iter().flat_map(|part| part.chunks).collect() });
            }
            let once = futures::stream::unfold((found, charge), |(found, charge)| async move {
                (!found.is_empty()).then_some((Ok(found), (Vec::new(), charge)))
            });
            Ok(once.fuse().boxed())
        })
    }

    fn shard_work(&self, select: Select, work: ShardWork, budget: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        if self.view.changes(&select.matchers) { unsupported() } else { self.all.shard_work(select, work, budget) }
    }

    fn divide(&self, request: DivideRequest, budget: &Budget) -> QueryFuture<'_, Option<Division>> {
        if self.view.changes(&request.select.matchers) { unsupported() } else { self.all.divide(request, budget) }
    }

    /// There is no history, because its storage would show the stored labels.
    fn history(&self, _: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        unsupported()
    }

    fn aggregated(&self, range: TimeRange) -> Aggregated {
        self.all.aggregated(range)
    }

    fn labels(&self, name: Option<&str>, query: LabelQuery) -> QueryFuture<'_, Texts> {
        self.all.labels(name, query)
    }

    fn exemplars(&self, query: ExemplarQuery, budget: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
        self.all.exemplars(query, budget)
    }
}

/// Removes each staleness marker of a series at whose time another of the series goes on. The marker would end the joined series.
fn remove_bridged_markers(parts: &mut [Series], range: TimeRange) -> Result<(), QueryError> {
    let mut is_stale_at: Vec<BTreeMap<Timestamp, bool>> = Vec::new();
    let mut samples = Samples::new();
    for part in &*parts {
        part.read(range, &mut samples)?;
        is_stale_at.push(samples.iter().map(|sample| (sample.timestamp, sample.value.is_stale())).collect());
    }
    let goes_on = |time: Timestamp| {
        is_stale_at.iter().any(|part| part.range(..=time).next_back().is_some_and(|(_, is_stale)| !is_stale))
    };
    for (part, own) in parts.iter_mut().zip(&is_stale_at) {
        let bridged = own.iter().filter(|(time, is_stale)| **is_stale && goes_on(**time));
        let bridged: Vec<TimeRange> = bridged.map(|(time, _)| TimeRange::inclusive(*time, *time)).collect();
        if !bridged.is_empty() {
            part.delete(&bridged, range)?;
        }
    }
    Ok(())
}

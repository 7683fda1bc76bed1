//! Hides the samples of deletions that are not completed.

use std::collections::BTreeSet;
use std::sync::Arc;

use cluster_state::{ClusterState, Deletion};
use futures::{StreamExt, TryStreamExt, future, stream};
use model::{Labels, MatchOp, Matcher, Selector, TenantId, TimeRange, Timestamp};
use series::{
    Budget, Charge, Chunk, Hints, Hour, LabelQuery, QueryError, QueryFuture, Samples, Select, Series, SeriesExemplars,
    SeriesStream, Texts, merge,
};

/// Up to so many label values are looked up one by one. With more, all series that have the label are read.
const LISTED_VALUES: usize = 100;

/// The deletions that may apply to a selection.
#[derive(Clone, Debug, Default)]
pub(crate) struct Mask(Vec<Arc<Deletion>>);

/// Storage that still has the samples of deletions.
pub(crate) trait Unmasked: Sync {
    fn stored<'a>(&'a self, select: Select, budget: &'a Budget) -> QueryFuture<'a, SeriesStream>;
}

impl Mask {
    pub(crate) fn new(state: &ClusterState, tenant: &TenantId, matchers: &[Matcher], range: TimeRange) -> Self {
        let applies = |it: &&Arc<Deletion>| it.may_apply(matchers, range) && !stdx::bug_injected("hide no deletions");
        Self(state.lifecycle.deletions_of(tenant).filter(applies).cloned().collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a deletion begins or ends within a range.
    pub(crate) fn splits(&self, range: TimeRange) -> bool {
        self.0.iter().any(|it| it.range.overlaps(range) && it.range.intersection(range) != range)
    }

    fn matches(&self, labels: &Labels) -> bool {
        self.0.iter().any(|deletion| deletion.matches(labels))
    }

    fn ranges_of(&self, labels: &Labels) -> Vec<TimeRange> {
        self.0.iter().filter(|deletion| deletion.matches(labels)).map(|deletion| deletion.range).collect()
    }

    /// Whether a deletion has all samples of a series in a range.
    pub(crate) fn covers(&self, labels: &Labels, range: TimeRange) -> bool {
        self.ranges_of(labels).iter().any(|deleted| deleted.intersection(range) == range)
    }

    /// Removes the deleted samples from series that were selected with all their samples of a range.
    pub(crate) fn apply(self, series: SeriesStream, range: TimeRange) -> SeriesStream {
        if self.is_empty() {
            return series;
        }
        let batches = series.map(move |batch| {
            batch?.into_iter().filter_map(|series| self.remainder(series, range).transpose()).collect()
        });
        batches.try_filter(|batch: &Vec<Series>| future::ready(!batch.is_empty())).boxed()
    }

    fn remainder(&self, mut series: Series, range: TimeRange) -> Result<Option<Series>, QueryError> {
        let deleted = self.ranges_of(&series.labels);
        if deleted.is_empty() {
            return Ok(Some(series));
        }
        series.delete(&deleted, range)?;
        let mut hours = Vec::new();
        let mut samples = Samples::new();
        match series.chunks.iter().any(|chunk| matches!(chunk, Chunk::Hourly(_))) {
            true => series.read_hours(Hour::around(range), &mut hours, &mut samples)?,
            false => series.read(range, &mut samples)?,
        }
        Ok((!hours.is_empty() || !samples.is_empty()).then_some(series))
    }

    /// Removes the exemplars of deleted samples.
    pub(crate) fn apply_to_exemplars(&self, all: &mut Vec<SeriesExemplars>) {
        all.retain_mut(|SeriesExemplars { labels, exemplars }| {
            let deleted = self.ranges_of(labels);
            exemplars.retain(|exemplar| !deleted.iter().any(|range| range.contains(exemplar.timestamp)));
            !exemplars.is_empty()
        });
    }

    /// Removes the series without any sample that is left from those that were selected without samples.
    pub(crate) async fn apply_to_labels(
        self,
        storage: &dyn Unmasked,
        series: SeriesStream,
        select: &Select,
        budget: &Budget,
    ) -> Result<SeriesStream, QueryError> {
        let (survivors, charge) = self.survivors(storage, &select.matchers, select.range, budget).await?;
        let survivors: Vec<_> = survivors.into_iter().map(|labels| Series { labels, chunks: Vec::new() }).collect();
        let others = series.map_ok(move |mut batch| {
            let _held = &charge;
            batch.retain(|series| !self.matches(&series.labels));
            batch
        });
        let all = [others.boxed(), stream::iter([Ok(survivors)]).boxed()];
        Ok(merge(all.map(|it| it.try_filter(|batch| future::ready(!batch.is_empty())).boxed()).into()))
    }

    /// Removes the label names, or the values of one label, that only deleted series have. `texts` may be of all series in `coarse`.
    pub(crate) async fn apply_to_texts(
        &self,
        storage: &dyn Unmasked,
        name: Option<&str>,
        query: &LabelQuery,
        texts: Texts,
        coarse: TimeRange,
    ) -> Result<Texts, QueryError> {
        let budget = query.new_budget();
        let texts_of = |labels: &Labels| -> Vec<String> {
            let pairs = labels.into_iter().filter(|(label, _)| name.is_none_or(|name| *label == name));
            pairs.map(|(label, value)| if name.is_some() { value } else { label }.to_owned()).collect()
        };
        let labels_of = |more: &[Matcher], range| {
            let hints = Hints { labels_only: true, ..Hints::default() };
            storage.stored(Select { matchers: [&query.matchers, more].concat().into(), range, hints }, &budget)
        };
        let mut doubtful = BTreeSet::new();
        for (_, selector) in self.selectors(&query.matchers) {
            let mut deleted = labels_of(&selector.0, coarse).await?;
            while let Some(batch) = deleted.try_next().await? {
                doubtful.extend(batch.iter().flat_map(|series| texts_of(&series.labels)));
            }
        }
        for labels in self.survivors(storage, &query.matchers, query.range, &budget).await?.0 {
            texts_of(&labels).iter().for_each(|text| _ = doubtful.remove(text));
        }
        // Each search ends with the first series that is not deleted and has the text.
        let is_one_search = name.is_some() && doubtful.len() > LISTED_VALUES;
        for text in doubtful.clone().into_iter().take(if is_one_search { 1 } else { usize::MAX }) {
            let is_open =
                |doubtful: &BTreeSet<String>| doubtful.contains(&text) || is_one_search && !doubtful.is_empty();
            if !is_open(&doubtful) {
                continue;
            }
            let matcher = match name {
                Some(name) if !is_one_search => Matcher::new(MatchOp::Equal, name, &text),
                _ => Matcher::new(MatchOp::NotEqual, name.unwrap_or(&text), ""),
            };
            let mut having = labels_of(&[matcher.expect("only expressions can be invalid")], query.range).await?;
            while is_open(&doubtful)
                && let Some(batch) = having.try_next().await?
            {
                let kept = batch.iter().filter(|series| !self.matches(&series.labels));
                kept.flat_map(|series| texts_of(&series.labels)).for_each(|text| _ = doubtful.remove(&text));
            }
        }
        Ok(texts.iter().filter(|text| !doubtful.contains(*text)).collect::<Texts>().cut(query.limit))
    }

    fn selectors(&self, matchers: &[Matcher]) -> Vec<(TimeRange, &Selector)> {
        let all =
            self.0.iter().flat_map(|deletion| deletion.selectors.iter().map(|selector| (deletion.range, selector)));
        all.filter(|(_, selector)| selector.may_overlap(matchers)).collect()
    }

    /// The series that a deletion matches, and that have other samples in a range. These are before or after that deletion.
    async fn survivors(
        &self,
        storage: &dyn Unmasked,
        matchers: &[Matcher],
        range: TimeRange,
        budget: &Budget,
    ) -> Result<(BTreeSet<Labels>, Charge), QueryError> {
        let mut found = BTreeSet::new();
        let mut charge = budget.charge(0, String::new)?;
        for (deleted, selector) in self.selectors(matchers) {
            let sides =
                [TimeRange::new(Timestamp::MIN, deleted.start()), TimeRange::new(deleted.end(), Timestamp::MAX)];
            for range in sides.map(|side| side.intersection(range)).into_iter().filter(|range| !range.is_empty()) {
                // Aggregates suffice to see whether there are samples.
                let hints = Hints { hourly: true, ..Hints::default() };
                let select = Select { matchers: [matchers, &selector.0].concat().into(), range, hints };
                let mut series = self.clone().apply(storage.stored(select, budget).await?, range);
                while let Some(batch) = series.try_next().await? {
                    let sizes =
                        batch.into_iter().map(|it| it.labels.size_bytes() * usize::from(found.insert(it.labels)));
                    charge.grow(sizes.sum::<usize>() as u64, || format!("the series of {selector}"))?;
                }
            }
        }
        Ok((found, charge))
    }
}

//! Adds the external labels of sites to recorded series, and hides them from the rules that read these.
//!
//! So a rule has the same results with and without these labels, and reads one series across each change of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt};
use model::{Labels, LabelsBuilder, METRIC_NAME, Matcher, TimeRange};
use rules::{Rule, SiteLabeled};
use series::{
    Aggregated, Budget, Chunk, DivideRequest, Division, ExemplarQuery, History, HistoryEnd, LabelQuery, QueryFuture,
    Queryable, Select, Series, SeriesExemplars, SeriesStream, ShardResult, ShardWork, Texts, unsupported,
};

use crate::division::Part;
use crate::sites::Sites;

/// The metrics that get the labels of their site, and these labels, at one time.
#[derive(Clone)]
pub(crate) struct SiteLabels {
    pub(crate) labeled: Arc<SiteLabeled>,
    pub(crate) sites: Arc<Sites>,
}

impl SiteLabels {
    /// Adds to a result of a rule the labels that it gets at a time in ms.
    pub(crate) fn complete(&self, rule: &Rule, result: Labels, time_ms: i64) -> Labels {
        let part = if rule.gets_site_labels { self.sites.division.part_of(&result) } else { Part::Rest };
        let Some(external) = part.site().and_then(|site| self.sites.recorded_labels.at(site, time_ms)) else {
            return result;
        };
        let mut all = LabelsBuilder::from(&result);
        for (name, value) in external.iter() {
            if result.get(name).is_none() && self.labeled.gets(&rule.name, name) {
                all.set(name, value);
            }
        }
        all.build()
    }

    /// The labels that some site adds: those that a rule asks for, and those that are hidden from it.
    pub(crate) fn names_for(&self, rule: &Rule, scope: &Labels) -> (Vec<String>, Vec<String>) {
        let added = self.sites.label_names.iter().filter(|_| self.labeled.metrics().next().is_some()).cloned();
        added.partition(|name| scope.get(name).is_none() && self.labeled.is_asked_for(name, &rule.expr))
    }

    /// The storage in which no series has one of these labels added.
    pub(crate) fn hide(&self, names: Vec<String>, all: Arc<dyn Queryable>) -> Arc<dyn Queryable> {
        if names.is_empty() { all } else { Arc::new(Hiding { all, labeled: self.labeled.clone(), names }) }
    }
}

struct Hiding {
    all: Arc<dyn Queryable>,
    labeled: Arc<SiteLabeled>,
    names: Vec<String>,
}

impl Hiding {
    fn hidden_in(&self, metric: &str) -> Vec<&str> {
        self.names.iter().map(String::as_str).filter(|name| self.labeled.gets(metric, name)).collect()
    }

    fn changes(&self, matchers: &[Matcher]) -> bool {
        let is_selected = |metric: &&str| matchers.iter().all(|it| it.name() != METRIC_NAME || it.matches(metric));
        self.labeled.metrics().filter(is_selected).any(|metric| !self.hidden_in(metric).is_empty())
    }
}

impl Queryable for Hiding {
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        if !self.changes(&select.matchers) {
            return self.all.select(select, budget);
        }
        let budget = budget.clone();
        Box::pin(async move {
            let mut batches = self.all.select(select, &budget).await?;
            let mut charge = budget.charge(0, String::new)?;
            // Where one series ends and the next begins, the sample of the latter wins against the staleness marker.
            let mut joined: BTreeMap<Labels, Vec<Chunk>> = BTreeMap::new();
            while let Some(batch) = batches.try_next().await? {
                let bytes: usize = batch.iter().map(Series::size_bytes).sum();
                charge.grow(bytes as u64, || "recorded series".to_owned())?;
                for Series { labels, mut chunks } in batch {
                    let labels = labels.without(&self.hidden_in(labels.value(METRIC_NAME)));
                    joined.entry(labels).or_default().append(&mut chunks);
                }
            }
            let found: Vec<Series> = joined.into_iter().map(|(labels, chunks)| Series { labels, chunks }).collect();
            let once = futures::stream::unfold((found, charge), |(found, charge)| async move {
                (!found.is_empty()).then_some((Ok(found), (Vec::new(), charge)))
            });
            Ok(once.fuse().boxed())
        })
    }

    fn shard_work(&self, select: Select, work: ShardWork, budget: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        if self.changes(&select.matchers) { unsupported() } else { self.all.shard_work(select, work, budget) }
    }

    fn divide(&self, request: DivideRequest, budget: &Budget) -> QueryFuture<'_, Option<Division>> {
        if self.changes(&request.select.matchers) { unsupported() } else { self.all.divide(request, budget) }
    }

    /// Its storage would have the labels.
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

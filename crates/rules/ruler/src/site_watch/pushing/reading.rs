//! Reads the samples of `up` of some pushing sites.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt;
use model::{METRIC_NAME, MatchOp, Matcher, TimeRange, Timestamp};
use series::{Consistency, Hints, QueryError, Samples, Select, Trace};

use super::site::Site;
use super::target::Scrape;
use crate::services::Services;

/// How far in the future receivers accept samples.
const FUTURE: Duration = Duration::from_secs(600);
const TIMEOUT: Duration = Duration::from_secs(20);

/// Why a reading has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error(transparent)]
    Query(#[from] QueryError),
    #[error("select the sites: {0}")]
    Selector(String),
    #[error("storage did not answer within {TIMEOUT:?}")]
    Timeout,
}

impl ReadError {
    /// Whether storage is away, so that the senders of the sites probably can't deliver either.
    pub(super) fn is_outage(&self) -> bool {
        matches!(self, Self::Query(QueryError::Unavailable(_)) | Self::Timeout)
    }
}

/// One request to storage. It works on copies of the sites, so that a failure changes nothing.
pub(super) struct Reading {
    pub(super) sites: BTreeMap<Arc<str>, Site>,
    pub(super) from: Timestamp,
    pub(super) began: Timestamp,
}

impl Reading {
    /// Adds the stored samples to the sites.
    pub(super) async fn run(mut self, services: &Services) -> (Self, Result<(), ReadError>) {
        let outcome = services.clock.timeout(TIMEOUT, self.add_samples(services)).await;
        (self, outcome.unwrap_or(Err(ReadError::Timeout)))
    }

    async fn add_samples(&mut self, services: &Services) -> Result<(), ReadError> {
        let label = &services.sites.label;
        let pattern = self.sites.keys().map(|site| regex_syntax::escape(site)).collect::<Vec<_>>().join("|");
        let of_sites = Matcher::new(MatchOp::Regex, label, &pattern);
        let of_sites = of_sites.map_err(|error| ReadError::Selector(error.to_string()))?;
        let range = TimeRange::inclusive(self.from, self.began.saturating_add(FUTURE));
        let matchers = [Matcher::equal(METRIC_NAME, "up"), of_sites].into();
        // Rules read at least as much as a strong read has seen before them.
        let queries = services.storage.queries(Consistency::Strong);
        let budget = queries.engine.budget(queries.memory.bytes(), Trace::default());
        // The cluster's own scrapers may set the site's label on their targets. Their holes stay, so waiting for them is useless.
        // Once a site is known to push, its samples are also needed from the bucket, which can't tell pushes from scrapes.
        let hints = Hints { pushed_only: !self.sites.values().any(Site::is_waited_for), ..Hints::default() };
        let mut batches = queries.storage.select(Select { matchers, range, hints }, &budget).await?;
        let mut samples = Samples::new();
        while let Some(batch) = batches.try_next().await? {
            for series in batch {
                if services.sites.never_waited_for.iter().any(|selector| selector.matches(&series.labels)) {
                    continue;
                }
                let Some(site) = self.sites.get_mut(series.labels.value(label)) else { continue };
                samples.clear();
                series.read(range, &mut samples)?;
                let scrapes = samples.iter().map(|it| Scrape { time: it.timestamp, is_stale: it.value.is_stale() });
                site.add(series.labels.series_hash(), &Vec::from_iter(scrapes), self.began);
            }
            tokio::task::yield_now().await;
        }
        Ok(())
    }
}

//! The queries of one evaluation of a rule: its expression, and those of its templates.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use engine::{Matrix, QueryRequest};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{Labels, LabelsBuilder, Timestamp};
use parking_lot::Mutex;
use rules::{Queries, QueryFailure, Rule};
use series::{Charge, Scoped};
use stdx::ByteSize;
use template::Sample;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::block_in_place;

use super::pushed_results::{self, Results};
use super::queries::{EngineQueries, matrix, vector};
use super::relabeled::Relabeled;
use super::sets::{Found, SetQueries};
use crate::failure::Failure;
use crate::groups::division::Subgroup;

/// The queries of one evaluation of a rule. They see only series that the rule may read and that have the labels in `scope`, and
/// their results have these labels.
pub(crate) struct RuleQueries<'a> {
    queries: &'a EngineQueries,
    /// The subgroups that the rule's expression sees; `None`: all that `queries` have.
    set: Option<(&'a SetQueries, &'a [Subgroup])>,
    /// The result of that expression, if it was evaluated together with other subgroups.
    found: Mutex<Option<Found>>,
    /// See [`Results::omitted`].
    omitted: Mutex<BTreeMap<String, u64>>,
    rule: &'a Rule,
    scope: &'a Labels,
    storage_failed: AtomicBool,
    has_asked: AtomicBool,
    charge: Arc<Mutex<Charge>>,
}

impl<'a> RuleQueries<'a> {
    pub(crate) fn new(queries: &'a EngineQueries, rule: &'a Rule, scope: &'a Labels) -> Self {
        Self {
            queries,
            set: None,
            found: Mutex::default(),
            omitted: Mutex::default(),
            rule,
            scope,
            storage_failed: AtomicBool::new(false),
            has_asked: AtomicBool::new(false),
            charge: Arc::new(Mutex::new(queries.results.empty_charge())),
        }
    }

    /// The queries of a rule whose expression sees only the series of some subgroups.
    pub(crate) fn for_set(queries: &'a SetQueries, set: &'a [Subgroup], rule: &'a Rule, scope: &'a Labels) -> Self {
        Self { set: Some((queries, set)), ..Self::new(&queries.whole, rule, scope) }
    }

    /// Adds the result of the rule's expression, if that is known already.
    pub(crate) fn with_result(self, found: Option<Found>) -> Self {
        Self { found: Mutex::new(found), ..self }
    }

    /// The result of the rule's expression, or of a query of a template.
    pub(crate) async fn samples(&self, expression: &str, time_ms: i64) -> Found {
        let parsed = (expression == self.rule.query).then_some(&self.rule.expr);
        // Later queries are those of templates, which have another time.
        let is_first = !self.has_asked.swap(true, Ordering::Relaxed) && parsed.is_some();
        if let Some(found) = self.found.lock().take_if(|_| is_first) {
            return found;
        }
        let mut queries = self.storage_for(expression)?;
        let operands = queries.operands.take();
        let shared = if is_first { operands } else { None };
        let request = QueryRequest { shared, ..QueryRequest::instant(expression, time_ms) };
        let found = queries.run(request, parsed).await.and_then(vector)?;
        queries.check_size(found.len())?;
        let complete = |labels| if parsed.is_some() { self.with_site_labels(labels, time_ms) } else { labels };
        let complete =
            |sample: Sample| Sample { labels: self.with_ring_labels(complete(sample.labels), expression), ..sample };
        let samples = found.into_iter().map(complete).collect();
        if self.set.is_some()
            && self.scope.is_empty()
            && self.rule.undivided.is_none()
            && self.rule.alerting().is_none()
        {
            return pushed_results::omit(self.rule, samples, Timestamp(time_ms), self.queries).await;
        }
        Ok(Results { samples, ..Results::default() })
    }

    /// Adds to a result of the rule's expression the labels that it gets from its site at a time in ms.
    pub(crate) fn with_site_labels(&self, result: Labels, time_ms: i64) -> Labels {
        self.queries.site_labels.complete(self.rule, result, time_ms)
    }

    /// Adds the labels of the scope to a result. Its own values of enforced ones stay for templates, and the rule exports them.
    fn with_ring_labels(&self, result: Labels, expression: &str) -> Labels {
        if self.scope.is_empty() {
            return result;
        }
        let exported = &self.rule.exported;
        let original = if exported.is_named_in(expression) { result } else { exported.restore(result) };
        let mut all = LabelsBuilder::from(&original);
        for (name, value) in self.scope.iter().filter(|(name, _)| !exported.has(name) || original.get(name).is_none()) {
            all.set(name, value);
        }
        all.build()
    }

    fn storage_for(&self, expression: &str) -> Result<EngineQueries, Failure> {
        let queries = match self.set {
            Some((queries, set)) if self.rule.is_own_query(expression) => queries.for_subgroups(self.rule, set)?,
            _ => self.queries.clone(),
        };
        let mut queries = queries.restricted(&self.rule.restriction);
        if let Some(past_days) = &queries.past_days
            && expression == self.rule.query
        {
            queries.storage = past_days.over(queries.storage, &self.rule.expr, queries.engine.options().lookback);
        }
        if self.rule.is_own_query(expression) || !self.scope.is_empty() {
            let (asked_for, hidden) = queries.site_labels.names_for(self.rule, self.scope);
            // The other rules of the group see other labels.
            queries.operands.take_if(|_| !asked_for.is_empty());
            queries.storage = queries.site_labels.hide(hidden, queries.storage);
            pushed_results::hide_labels(self.rule, &mut queries);
        }
        if !self.scope.is_empty() {
            queries.storage = Arc::new(Scoped {
                all: queries.storage,
                scope: self.scope.clone(),
                partly_labeled: queries.recorded_centrally.clone(),
            });
        }
        if self.rule.exported.is_named_in(expression) {
            queries.operands = None;
            queries.storage = Arc::new(Relabeled { all: queries.storage, view: Box::new(self.rule.exported.clone()) });
        }
        Ok(queries)
    }

    /// Lets the results replace those of a charge, so that they stay charged after the evaluation.
    pub(crate) fn charging(self, charge: Arc<Mutex<Charge>>) -> Self {
        Self { charge, ..self }
    }

    /// The results of the rule's expression at several times, without the labels of the scope and of the site.
    pub(crate) async fn range(&self, start_ms: i64, end_ms: i64, step_ms: i64) -> Result<Matrix, Failure> {
        let request = QueryRequest::range(&self.rule.query, start_ms, end_ms, step_ms);
        let found = matrix(self.storage_for(&self.rule.query)?.run(request, Some(&self.rule.expr)).await?)?;
        self.queries.check_size(found.len()).map(|()| found)
    }

    /// Runs work that expands the rule's templates. One expansion may compute for a second without a pause, for each of many
    /// alerts, so the runtime moves its other tasks to another thread meanwhile. The work borrows the state of the rule, and can't
    /// move to a pool itself.
    pub(crate) async fn expanding<T>(&self, work: impl Future<Output = T>) -> T {
        let is_isolated = self.queries.isolates_templates && self.rule.alerting().is_some();
        if !is_isolated || Handle::current().runtime_flavor() != RuntimeFlavor::MultiThread {
            return work.await;
        }
        let mut work = pin!(work);
        poll_fn(|context| block_in_place(|| work.as_mut().poll(context))).await
    }

    /// See [`Results::omitted`].
    pub(crate) fn take_omitted(&self) -> BTreeMap<String, u64> {
        std::mem::take(&mut self.omitted.lock())
    }

    /// Whether a query failed because storage was unavailable.
    pub(crate) fn storage_failed(&self) -> bool {
        self.storage_failed.load(Ordering::Relaxed)
    }
}

impl Queries for RuleQueries<'_> {
    fn reserve(&self, bytes: usize) -> Result<(), QueryFailure> {
        let mut charge = self.charge.lock();
        let more_bytes = (bytes as u64).saturating_sub(charge.bytes());
        charge.grow(more_bytes, String::new).map_err(|_| {
            let limit = ByteSize(self.queries.results.limit()).rounded();
            let why = format!(
                "the results of the tenant's rules exceed their part of this ruler's memory, which is up to {limit}: give it more \
                 memory, or add rulers"
            );
            Failure::permanent(why).into()
        })
    }

    fn query<'a>(&'a self, expression: &'a str, time_ms: i64) -> BoxFuture<'a, Result<Vec<Sample>, QueryFailure>> {
        async move {
            let found = self.samples(expression, time_ms).await;
            let Results { samples, omitted } = found.inspect_err(|failure| {
                self.storage_failed.fetch_or(failure.is_temporary, Ordering::Relaxed);
            })?;
            self.omitted.lock().extend(omitted);
            Ok(samples)
        }
        .boxed()
    }
}

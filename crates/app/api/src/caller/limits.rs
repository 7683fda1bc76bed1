//! The limits of tenants for their queries.

use std::sync::Arc;

use engine::{CostLimits, Query, QueryRequest};
use model::{TenantId, format_duration};
use promql::{Descend, Expr};
use series::{Budget, MemoryPool, QueryError, Trace};
use tenant_settings::{BlockedQuery, Settings};

use crate::app::App;
use crate::error::{ApiError, ErrorId, ErrorKind};

/// The limits of a request: for each, the lowest one of its tenants.
pub(crate) struct Limits {
    settings: Vec<Arc<Settings>>,
    /// The limit of the server for the memory of a query.
    server_memory_bytes: u64,
    pool: MemoryPool,
}

impl Limits {
    pub(super) fn of<'a>(app: &App, tenants: impl Iterator<Item = &'a TenantId>) -> Self {
        let settings = tenants.map(|tenant| app.backend.tenant_settings(tenant)).collect();
        Self {
            settings,
            server_memory_bytes: app.config.query_memory.bytes(),
            pool: app.engine.options().memory.clone(),
        }
    }

    fn lowest(&self, limit: fn(&Settings) -> u64) -> Option<u64> {
        self.settings.iter().map(|settings| limit(settings)).filter(|limit| *limit > 0).min()
    }

    /// The most memory of a query.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let own = self.lowest(|it| it.max_estimated_memory_consumption_per_query.0);
        own.map_or(self.server_memory_bytes, |own| own.min(self.server_memory_bytes))
    }

    /// The budget for the memory of a query, and for its bytes from the bucket.
    pub(crate) fn budget(&self, trace: Trace) -> Budget {
        let bucket_bytes = self.lowest(|it| it.max_bucket_bytes_per_query.0).unwrap_or(0);
        self.pool.budget(self.memory_bytes(), trace.with_max_bucket_bytes(bucket_bytes))
    }

    /// The most queries of the first tenant that run at once.
    pub(crate) fn concurrency(&self) -> usize {
        self.lowest(|it| it.max_concurrent_queries).and_then(|limit| limit.try_into().ok()).unwrap_or(usize::MAX)
    }

    /// Lowers the number of series that a request may read.
    pub(crate) fn limit_series(&self, request: &mut QueryRequest) {
        if let Some(own) = self.lowest(|it| it.max_fetched_series_per_query) {
            let limits = request.cost_limits.get_or_insert_with(CostLimits::default);
            limits.series = if limits.series == 0 { own } else { limits.series.min(own) };
        }
    }

    /// # Errors
    /// If a query is blocked, or its range is too long.
    pub(crate) fn check(&self, query: &Query) -> Result<(), ApiError> {
        let mut blocked = self.settings.iter().flat_map(|settings| &settings.blocked_queries);
        if let Some(BlockedQuery { pattern, reason, .. }) = blocked.find(|blocked| blocks(blocked, query)) {
            let reason = if reason.is_empty() { String::new() } else { format!(": {reason}") };
            let message = format!("the pattern {pattern:?} in the tenant's blocked_queries blocks this query{reason}");
            return Err(ApiError::new(ErrorKind::Execution, message).with_id(ErrorId::TenantQueryLimit));
        }
        let Some(limit_ms) = self.lowest(|it| it.max_total_query_length.as_millis() as u64) else { return Ok(()) };
        let (start, end) = query.request().times.bounds();
        let lookback_ms = query.request().lookback.map_or(0, |it| i64::try_from(it.as_millis()).unwrap_or(i64::MAX));
        let length_ms =
            end.saturating_sub(start).saturating_add(longest_range_ms(query.expr())).saturating_add(lookback_ms);
        if length_ms.unsigned_abs() > limit_ms {
            let limit = format_duration(limit_ms as i64);
            let length = format_duration(length_ms);
            let message =
                format!("the tenant's limit max_total_query_length is {limit}, but the query covers {length}");
            return Err(ApiError::new(ErrorKind::Execution, message).with_id(ErrorId::TenantQueryLimit));
        }
        Ok(())
    }

    /// The response to a failed query, which names the limit of the tenant that it has hit. `costs` are the limits of its request.
    pub(crate) fn explain(&self, error: QueryError, costs: Option<CostLimits>) -> ApiError {
        let hit = match error {
            QueryError::OverBudget { limit_bytes, .. } if limit_bytes < self.server_memory_bytes => {
                Some(("max_estimated_memory_consumption_per_query", self.memory_bytes()))
            }
            QueryError::TooManySeries => self
                .lowest(|it| it.max_fetched_series_per_query)
                .filter(|own| costs.is_some_and(|costs| costs.series == *own))
                .map(|own| ("max_fetched_series_per_query", own)),
            _ => None,
        };
        let mut error = ApiError::from(error);
        if let Some((setting, limit)) = hit {
            error.message += &format!(" (the tenant's limit {setting} is {limit})");
            error = error.with_id(ErrorId::TenantQueryLimit);
        }
        error
    }
}

/// Whether a pattern matches a query as it is written, or as it is printed on one line.
fn blocks(blocked: &BlockedQuery, query: &Query) -> bool {
    let (start, end) = query.request().times.bounds();
    let allowed = blocked.time_range_longer_than;
    if !allowed.is_zero() && u128::from(end.abs_diff(start)) <= allowed.as_millis() {
        return false;
    }
    let texts = [query.request().text.trim(), &query.expr().without_parens().to_string()];
    if blocked.regex {
        return blocked.expression().is_ok_and(|expression| texts.iter().any(|text| expression.is_match(text)));
    }
    let printed =
        promql::parse(&blocked.pattern, &promql::ParseOptions::default()).map(|expr| expr.without_parens().to_string());
    texts.contains(&blocked.pattern.trim()) || printed.is_ok_and(|printed| printed == texts[1])
}

/// How far an expression reads before its time, with the ranges of nested subqueries added up.
fn longest_range_ms(expr: &Expr) -> i64 {
    let mut longest = 0;
    expr.walk(&mut |expr, _| {
        let (range, inner) = match expr {
            Expr::Matrix(matrix) => (&matrix.range, 0),
            Expr::Subquery(subquery) => (&subquery.range, longest_range_ms(&subquery.expr)),
            _ => return Descend::Into,
        };
        longest = longest.max(range.fixed().unwrap_or(0).saturating_add(inner));
        Descend::Over
    });
    longest
}

//! The request headers that apply to all queries.

mod http_request;
mod limits;
pub(crate) mod tenants;

use std::sync::Arc;

use access::{Grant, Permit, Right, Tenants};
use axum::extract::FromRequestParts;
use engine::Query;
use futures::future::BoxFuture;
use go_compat::quote;
use http::HeaderMap;
use http::request::Parts;
use model::{Matcher, TenantId};
use series::{Budget, Charge, Consistency, QueryError, Queryable, Restricted, Trace};
use sha2::{Digest, Sha256};
use usage::Owner;

pub use self::http_request::HttpRequest;
use self::limits::Limits;
use self::tenants::ManyTenants;
use crate::app::App;
use crate::app::gate::Turn;
use crate::app::running::Asker;
use crate::backend::{Backend, Scope};
use crate::error::ApiError;

pub(crate) const TENANT_HEADER: &str = "x-scope-orgid";
const CONSISTENCY_HEADER: &str = "x-read-consistency";
const PUSH_DOWN_HEADER: &str = "x-query-push-down";
const SLICES_HEADER: &str = "x-query-slices";
const START_TIMESTAMPS_HEADER: &str = "x-prometheus-use-start-timestamps";

/// The request headers that apply to all queries.
#[derive(Clone, Debug)]
pub(crate) struct Caller {
    /// The tenant; of several, the first one, which counts for limits and logs.
    pub(crate) tenant: TenantId,
    /// The other tenants whose data are queried.
    pub(crate) others: Vec<TenantId>,
    /// Whether the request has no tenant header. Its tenant is then the default one.
    pub(crate) is_operator: bool,
    pub(crate) consistency: Consistency,
    /// Whether storage may run aggregations itself.
    pub(crate) push_down: bool,
    /// Whether long queries may be evaluated in slices.
    pub(crate) slices: bool,
    /// Whether rates use start timestamps, as sent by the client; empty for the server's default.
    pub(crate) start_timestamps: String,
    /// For the query log and the list of queries.
    pub(crate) request: HttpRequest,
    /// `None` without access control.
    permit: Option<Permit>,
}

impl<S: Sync> FromRequestParts<S> for Caller {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        let mut given = parts.headers.get_all(TENANT_HEADER).iter();
        if given.next().is_some_and(|first| given.any(|other| other != first)) {
            // One may be that of a client, and the other that of the proxy that is meant to limit it.
            return Err(ApiError::bad_data("there are several different headers X-Scope-OrgID"));
        }
        let is_operator = !names_tenant(&parts.headers);
        let tenants = header(&parts.headers, TENANT_HEADER).unwrap_or(TenantId::DEFAULT.to_owned());
        let tenant = |name: &str| {
            let invalid = || ApiError::bad_data(format!("{} in header X-Scope-OrgID is no tenant", quote(name)));
            TenantId::new(name).ok_or_else(invalid)
        };
        let mut others: Vec<TenantId> = tenants.split('|').map(tenant).collect::<Result<_, _>>()?;
        others.sort_unstable();
        others.dedup();
        let tenant = others.remove(0);
        let consistency = match header(&parts.headers, CONSISTENCY_HEADER) {
            None => Consistency::default(),
            Some(name) => Consistency::find(&name).ok_or_else(|| {
                let fault = "in header X-Read-Consistency is none of bounded, strong and stale_ok";
                ApiError::bad_data(format!("{} {fault}", quote(&name)))
            })?,
        };
        let push_down = is_on(&parts.headers, PUSH_DOWN_HEADER, "X-Query-Push-Down")?;
        let slices = is_on(&parts.headers, SLICES_HEADER, "X-Query-Slices")?;
        let start_timestamps = header(&parts.headers, START_TIMESTAMPS_HEADER).unwrap_or_default();
        Ok(Self {
            tenant,
            others,
            is_operator,
            consistency,
            push_down,
            slices,
            start_timestamps,
            request: HttpRequest::of(parts),
            permit: parts.extensions.get().cloned(),
        })
    }
}

impl Caller {
    /// Another process of the cluster, which may read all series of a tenant.
    pub(crate) fn of_process(tenant: TenantId) -> Self {
        Self {
            tenant,
            others: Vec::new(),
            is_operator: false,
            consistency: Consistency::default(),
            push_down: true,
            slices: true,
            start_timestamps: String::new(),
            request: HttpRequest::default(),
            permit: None,
        }
    }

    /// All tenants whose data are queried.
    pub(crate) fn tenants(&self) -> impl Iterator<Item = &TenantId> {
        std::iter::once(&self.tenant).chain(&self.others)
    }

    /// What all series that the user reads or changes must pass. Empty: there is no restriction.
    pub(crate) fn matchers(&self) -> &[Matcher] {
        self.permit.as_ref().map_or(&[], |permit| &permit.grant.matchers)
    }

    /// The entries of the access file that the user acts for with a right.
    pub(crate) fn entries(&self, right: Right) -> Vec<Arc<Grant>> {
        self.permit.as_ref().map_or_else(Vec::new, |permit| permit.entries(&self.tenant, right))
    }

    /// Whether the user may do the same for every tenant.
    pub(crate) fn has_all_tenants(&self) -> bool {
        self.permit.as_ref().is_none_or(|permit| matches!(permit.grant.tenants, Tenants::All))
    }

    /// The name of the user; `None` without access control.
    pub(crate) fn user(&self) -> Option<&str> {
        self.permit.as_ref().map(|permit| permit.user.name.as_str())
    }

    /// The tenant to which a route limits what it shows of the process; `None` for an operator, who sees all of it.
    pub(crate) fn limited_to(&self) -> Option<&TenantId> {
        (!self.is_operator).then_some(&self.tenant)
    }

    /// The tenants as a header names them.
    pub(crate) fn names(&self) -> String {
        self.tenants().map(TenantId::as_str).collect::<Vec<_>>().join("|")
    }

    /// The owner of this caller's queries.
    pub(crate) fn owner(&self) -> Owner {
        if self.others.is_empty() {
            Owner::One(self.tenant.clone())
        } else {
            Owner::Several(self.tenant.clone(), Sha256::digest(self.names()).into())
        }
    }

    /// Whose this caller's queries are in the list of queries.
    pub(crate) fn asker(&self) -> Asker {
        Asker {
            owner: self.owner(),
            matchers: self.matchers().iter().map(Matcher::to_string).collect(),
            user: self.user().map_or_else(|| self.request.grafana_user.clone(), str::to_owned),
            dashboard: self.request.dashboard.clone(),
        }
    }

    /// The limits for the queries of this caller.
    pub(crate) fn limits(&self, app: &App) -> Limits {
        Limits::of(app, self.tenants())
    }

    /// Waits in the queue of queries.
    ///
    /// # Errors
    /// After the timeout of a query, or if the queue of the tenant is full.
    pub(crate) async fn turn(&self, app: &App) -> Result<Turn, QueryError> {
        let limit = app.engine.options().timeout;
        let concurrency = self.limits(app).concurrency();
        Ok(app.gate.enter(&self.tenant, concurrency, &app.clock, limit, &app.metrics).await?.0)
    }

    /// Charges the matchers of a query before it enters the queue. Those of a tenant count together, however many of its queries wait.
    ///
    /// # Errors
    /// If they exceed the limit of one query, or the memory of the process.
    pub(crate) fn charge_waiting(&self, app: &App, query: &Query) -> Result<Charge, ApiError> {
        let of_tenant = app.engine.options().memory.of_tenant(&self.tenant);
        let charge = query.charge_matchers(&of_tenant.limited_part(query.request().budget.limit()));
        charge.map_err(|error| self.limits(app).explain(error, None))
    }

    /// The memory for one read. Only a request that has its turn gets some.
    pub(crate) fn budget(&self, app: &App, _: &Turn) -> Budget {
        self.limits(app).budget(Trace::default())
    }

    /// The same for a response that will have the warnings of storage.
    pub(crate) fn budget_with_warnings(&self, app: &App, _: &Turn) -> Budget {
        self.limits(app).budget(Trace::default().showing_warnings())
    }

    /// The storage to query.
    pub(crate) fn storage(&self, app: &App) -> Arc<dyn Queryable> {
        self.combine(app, |backend, tenant, consistency| backend.queryable(tenant, consistency))
    }

    /// The same with the series of `remote_read` endpoints.
    pub(crate) fn storage_with_remote(&self, app: &App) -> Arc<dyn Queryable> {
        self.combine(app, |backend, tenant, consistency| backend.queryable_with_remote(tenant, consistency))
    }

    fn combine(
        &self,
        app: &App,
        storage: fn(&dyn Backend, &TenantId, Consistency) -> Arc<dyn Queryable>,
    ) -> Arc<dyn Queryable> {
        let backend = app.backend.clone();
        let consistency = self.consistency;
        let all: Arc<dyn Queryable> = if self.others.is_empty() {
            storage(&*backend, &self.tenant, consistency)
        } else {
            let storage = Box::new(move |tenant: &TenantId| storage(&*backend, tenant, consistency));
            Arc::new(ManyTenants { tenants: self.tenants().cloned().collect(), storage })
        };
        match self.permit.as_ref().filter(|_| !self.matchers().is_empty()) {
            Some(permit) => Arc::new(Restricted::new(all, permit.grant.matchers.clone())),
            None => all,
        }
    }

    /// Waits in the queue of lists, and asks for one tenant after the other, all within the time and the memory of one query.
    /// `keep` takes each answer, and returns how many bytes of it stay in memory.
    ///
    /// # Errors
    /// That of a tenant, or if a limit is exceeded.
    pub(crate) async fn ask_each<'a, T>(
        &'a self,
        app: &App,
        scope: Scope,
        ask: impl Fn(&'a TenantId) -> BoxFuture<'a, Result<T, QueryError>>,
        mut keep: impl FnMut(T) -> usize,
    ) -> Result<(), QueryError> {
        let gate = match scope {
            Scope::Cluster => &app.list_gate,
            Scope::Process => &app.own_list_gate,
        };
        let _turn =
            gate.enter(&self.tenant, usize::MAX, &app.clock, app.engine.options().timeout, &app.metrics).await?;
        let asking = async move {
            keep(ask(&self.tenant).await?);
            let mut charge = self.limits(app).budget(Trace::default()).empty_charge();
            for tenant in &self.others {
                tokio::task::coop::consume_budget().await;
                let bytes = keep(ask(tenant).await?);
                charge.grow(bytes as u64, || format!("the answers for {} tenants", self.others.len() + 1))?;
            }
            Ok(())
        };
        app.in_time(asking).await
    }
}

/// Charges the matchers of a request. A few bytes of a regular expression can take megabytes.
pub(crate) fn charge_matchers(budget: &Budget, selectors: &[Vec<Matcher>]) -> Result<Charge, QueryError> {
    let size_bytes: usize = selectors.iter().flatten().map(Matcher::size_bytes).sum();
    budget.charge(size_bytes as u64, || "the matchers of the request".to_owned())
}

/// Whether a request is that of a tenant, and not that of an operator.
pub(crate) fn names_tenant(headers: &HeaderMap) -> bool {
    headers.contains_key(TENANT_HEADER)
}

/// Whether a header that is `on` by default is not `off`. `shown` is its name in messages.
fn is_on(headers: &HeaderMap, name: &str, shown: &str) -> Result<bool, ApiError> {
    match header(headers, name).as_deref() {
        None | Some("on") => Ok(true),
        Some("off") => Ok(false),
        Some(other) => Err(ApiError::bad_data(format!("{} in header {shown} is neither on nor off", quote(other)))),
    }
}

/// The value of a header. Invalid UTF-8 is replaced with U+FFFD, which no valid value contains.
fn header(headers: &HeaderMap, name: &str) -> Option<String> {
    headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
}

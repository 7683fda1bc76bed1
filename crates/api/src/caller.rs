//! The request headers that apply to all queries.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use http::HeaderMap;
use http::request::Parts;
use model::{TenantId, quote};
use series::{Consistency, Queryable};

use crate::app::App;
use crate::error::ApiError;
use crate::tenants::ManyTenants;

const TENANT_HEADER: &str = "x-scope-orgid";
const CONSISTENCY_HEADER: &str = "x-read-consistency";
const PUSH_DOWN_HEADER: &str = "x-query-push-down";
const START_TIMESTAMPS_HEADER: &str = "x-prometheus-use-start-timestamps";

/// The request headers that apply to all queries.
#[derive(Clone, Debug)]
pub(crate) struct Caller {
    /// The tenant; of several, the first one, which counts for limits and logs.
    pub(crate) tenant: TenantId,
    /// The other tenants whose data are queried.
    pub(crate) others: Vec<TenantId>,
    pub(crate) consistency: Consistency,
    /// Whether storage may run aggregations itself.
    pub(crate) push_down: bool,
    /// Whether rates use start timestamps, as sent by the client; empty for the server's default.
    pub(crate) start_timestamps: String,
}

impl<S: Sync> FromRequestParts<S> for Caller {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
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
        let push_down = match header(&parts.headers, PUSH_DOWN_HEADER).as_deref() {
            None | Some("on") => true,
            Some("off") => false,
            Some(other) => {
                let fault = "in header X-Query-Push-Down is neither on nor off";
                return Err(ApiError::bad_data(format!("{} {fault}", quote(other))));
            }
        };
        let start_timestamps = header(&parts.headers, START_TIMESTAMPS_HEADER).unwrap_or_default();
        Ok(Self { tenant, others, consistency, push_down, start_timestamps })
    }
}

impl Caller {
    /// All tenants whose data are queried.
    pub(crate) fn tenants(&self) -> impl Iterator<Item = &TenantId> {
        std::iter::once(&self.tenant).chain(&self.others)
    }

    /// The storage to query.
    pub(crate) fn storage(&self, app: &App) -> Arc<dyn Queryable> {
        self.combine(|tenant| app.backend.queryable(tenant, self.consistency))
    }

    /// The same with the series of `remote_read` endpoints.
    pub(crate) fn storage_with_remote(&self, app: &App) -> Arc<dyn Queryable> {
        self.combine(|tenant| app.backend.queryable_with_remote(tenant, self.consistency))
    }

    fn combine(&self, storage: impl Fn(&TenantId) -> Arc<dyn Queryable>) -> Arc<dyn Queryable> {
        if self.others.is_empty() {
            return storage(&self.tenant);
        }
        Arc::new(ManyTenants(self.tenants().map(|tenant| (tenant.clone(), storage(tenant))).collect()))
    }
}

/// The value of a header. Invalid UTF-8 is replaced with U+FFFD, which no valid value contains.
fn header(headers: &HeaderMap, name: &str) -> Option<String> {
    headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
}

//! The routes that delete series, and the list of deletions.

pub(super) mod snapshot;

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use model::TenantId;

use crate::answer::success;
use crate::app::App;
use crate::backend::{BackendError, DeletionStatus};
use crate::caller::Caller;
use crate::description::{Effect, Origin, Parameter};
use crate::error::{ApiError, ErrorKind};
use crate::json::{Json, ToJson};
use crate::params::{FormParams, Params};
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let admin = |route: Route| {
        route.origin(Origin::Prometheus).changing(Effect::Data).refused_without("--web.enable-admin-api")
    };
    vec![
        admin(
            Route::of_tenant("/api/v1/admin/tsdb/delete_series", "Delete the samples of series.").applying_matchers(),
        )
        .post_or_put(delete_series)
        .parameters([Parameter::MATCH.required(), Parameter::START, Parameter::END])
        .note(
            "The range ends now at the latest. For 24 hours, `ringwood ctl deletions cancel` takes the deletion back.",
        )
        .returns_nothing("No query returns the samples any more."),
        admin(Route::of_tenant(
            "/api/v1/admin/tsdb/clean_tombstones",
            "Begin to remove deleted samples from the bucket now.",
        ))
        .post_or_put(clean_tombstones)
        .note("It does not wait for the removal, whose progress `/api/v1/status/deletions` shows.")
        .returns_nothing("The deletions can't be taken back any more."),
        Route::of_tenant("/api/v1/status/deletions", "List the deletions that are not completed.")
            .get(deletions)
            .returns_json("Their selectors, times and states, and the files that are left to rewrite."),
    ]
}

/// The tenant of a request to an admin route.
///
/// # Errors
/// If these routes are not enabled, or the request names several tenants.
fn tenant_of<'a>(app: &App, caller: &'a Caller) -> Result<&'a TenantId, ApiError> {
    if !app.config.admin_is_enabled {
        return Err(ApiError::new(ErrorKind::Unavailable, "admin APIs disabled"));
    }
    let several = || ApiError::bad_data("header X-Scope-OrgID names several tenants; this request is for one");
    if caller.others.is_empty() { Ok(&caller.tenant) } else { Err(several()) }
}

async fn delete_series(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let tenant = tenant_of(&app, &caller)?;
    params.check()?;
    if params.all("match[]").next().is_none() {
        return Err(ApiError::bad_data("no match[] parameter provided"));
    }
    let range = params.range()?;
    let mut selectors = params.selectors(&app).await.map_err(|fault| ApiError::parameter("match[]", fault))?;
    selectors.iter_mut().for_each(|selector| selector.extend_from_slice(caller.matchers()));
    if !range.is_empty() {
        app.backend.delete_series(tenant, selectors, range).await.map_err(failed)?;
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

async fn clean_tombstones(State(app): State<Arc<App>>, caller: Caller, _: FormParams) -> Result<Response, ApiError> {
    app.backend.begin_deletions(tenant_of(&app, &caller)?).await.map_err(failed)?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

async fn deletions(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    let tenants: Vec<TenantId> = [caller.tenant].into_iter().chain(caller.others).collect();
    Ok(success(app.backend.deletions((!caller.is_operator).then_some(&tenants)).await.map_err(failed)?))
}

fn failed(error: BackendError) -> ApiError {
    ApiError::new(ErrorKind::Internal, error)
}

impl ToJson for DeletionStatus {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("id", format!("{:016x}", self.id));
            json.member("tenant", self.tenant.as_str());
            json.member("selectors", &self.selectors);
            json.member("startMs", self.start_ms);
            json.member("endMs", self.end_ms);
            json.member("requestedMs", self.requested_ms);
            json.member("dueMs", self.due_ms);
            json.member("state", self.state);
            json.member("remainingFiles", self.remaining_files);
            json.member("remainingBytes", self.remaining_bytes);
        });
    }
}

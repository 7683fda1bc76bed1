//! `/admin/tsdb/snapshot`: the samples of a tenant as blocks of Prometheus, on the disk of this process.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;

use super::tenant_of;
use crate::answer::{Annotations, success_with};
use crate::app::App;
use crate::backend::{Snapshot, SnapshotError};
use crate::caller::Caller;
use crate::description::{Effect, Origin, Parameter};
use crate::error::{ApiError, ErrorKind};
use crate::json::{Json, ToJson};
use crate::params::{FormParams, parse_bool};
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::of_tenant("/api/v1/admin/tsdb/snapshot", "Write all samples as blocks of Prometheus.")
            .post_or_put(snapshot)
            .changing(Effect::Data)
            .refused_without("--web.enable-admin-api")
            .origin(Origin::Prometheus)
            .parameters([Parameter::boolean("skip_head", "Leave out the samples that are not in the bucket yet.")])
            .returns_json("The name of the folder below snapshots/ in the --storage.path of the process that answers."),
    ]
}

async fn snapshot(
    State(app): State<Arc<App>>,
    caller: Caller,
    FormParams(params): FormParams,
) -> Result<Response, ApiError> {
    let tenant = tenant_of(&app, &caller)?;
    let skips_head = match params.first("skip_head") {
        "" => false,
        text => parse_bool(text)
            .map_err(|fault| ApiError::parameter("skip_head", format!("unable to parse boolean: {fault}")))?,
    };
    match app.backend.snapshot(tenant, skips_head).await {
        Ok(snapshot) => {
            let mut annotations = Annotations::default();
            snapshot.warning.iter().for_each(|warning| annotations.warn(warning));
            Ok(success_with(snapshot, &annotations))
        }
        Err(error @ SnapshotError::Busy) => Err(ApiError::new(ErrorKind::Unavailable, error)),
        Err(error) => Err(ApiError::new(ErrorKind::Internal, format!("create snapshot: {error}"))),
    }
}

impl ToJson for Snapshot {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("name", &*self.name);
        });
    }
}

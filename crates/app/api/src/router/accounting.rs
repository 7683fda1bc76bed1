//! Charges the CPU time of requests to the accounts of their tenants.

use std::sync::Arc;

use axum::body::{Body, HttpBody};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use futures::{StreamExt, stream};
use model::TenantId;
use tenant_settings::Activity;

use crate::app::App;
use crate::caller::TENANT_HEADER;
use crate::description::{Admits, Right};

/// What [`charge`] knows of a route.
#[derive(Clone)]
pub(super) struct Accounting {
    pub(super) app: Arc<App>,
    pub(super) admits: Admits,
}

/// Runs a request, and writes its response, for the account of its tenant. Of several tenants, that is the one of the
/// [`Caller`](crate::caller::Caller), which also refuses an invalid header.
pub(super) async fn charge(State(route): State<Accounting>, request: Request, next: Next) -> Response {
    let Some(tenant) = tenant_of(&request) else {
        return next.run(request).await;
    };
    let is_push = route.admits.right_for(request.method()) == Some(Right::Write);
    let account = route.app.backend.account(&tenant, if is_push { Activity::Pushes } else { Activity::Queries });
    account.clone().run(next.run(request)).await.map(|body| {
        if body.size_hint().exact().is_some() {
            return body;
        }
        let mut pieces = body.into_data_stream();
        Body::from_stream(stream::poll_fn(move |context| account.measure(|| pieces.poll_next_unpin(context))))
    })
}

/// The first tenant of a request; `None` if its header is invalid.
pub(super) fn tenant_of(request: &Request) -> Option<TenantId> {
    let names = request.headers().get(TENANT_HEADER).map_or(Some(TenantId::DEFAULT), |names| names.to_str().ok());
    TenantId::new(names?.split('|').min()?)
}

//! The checks that a request passes before the handler of its route.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn, from_fn_with_state, map_response};
use axum::response::{IntoResponse, Response};
use http::{Method, StatusCode};

use super::accounting::{Accounting, charge};
use super::bodies;
use super::own_origin::own_origin;
use crate::app::App;
use crate::caller::names_tenant;
use crate::control;
use crate::description::{Admits, Control, Effect, Right, RouteScope};
use crate::error::{ApiError, ErrorKind, failure, without_cors};
use crate::guard::{Guard, guard};
use crate::route::Route;

/// The router for those of the routes that are enabled. The paths of the API are relative to `/api/v1` in it.
pub(crate) fn router_of(routes: Vec<Route>, app: &Arc<App>) -> Router<Arc<App>> {
    let mut router = Router::new();
    for route in routes.into_iter().filter(|route| (route.is_enabled)(&app.config)) {
        let Route { endpoint, mut handlers, has_cors, .. } = route;
        // A request passes the last layer first.
        if endpoint.admits.right_for(&Method::POST) != Some(Right::Write) {
            handlers = handlers.layer(from_fn_with_state(app.clone(), bodies::reserve));
        }
        if endpoint.scope == RouteScope::Tenant {
            handlers = handlers.layer(from_fn_with_state(app.clone(), bodies::charge_response));
            let accounting = Accounting { app: app.clone(), admits: endpoint.admits };
            handlers = handlers.layer(from_fn_with_state(accounting, charge));
        }
        if !has_cors {
            handlers = handlers.layer(map_response(without_cors));
        }
        if endpoint.scope == RouteScope::Cluster {
            handlers = handlers.layer(from_fn(operators_only));
        }
        if endpoint.is_changing() {
            handlers = handlers.layer(from_fn(own_origin));
        }
        if let Some(Effect::Control(control)) = endpoint.effect {
            let route = ControlRoute { app: app.clone(), control, is_in_api: endpoint.is_in_api };
            handlers = handlers.layer(from_fn_with_state(route, when_allowed));
        }
        if endpoint.needs_readiness {
            handlers = handlers.layer(from_fn_with_state(app.clone(), when_ready));
        }
        if let Some(access) = app.config.access.as_ref().filter(|_| endpoint.admits != Admits::Anyone) {
            handlers = handlers.layer(from_fn_with_state(Arc::new(Guard::new(access, &endpoint)), guard));
        }
        router = router.route(endpoint.path_in_api().unwrap_or(&endpoint.path), handlers);
    }
    router
}

async fn operators_only(request: Request, next: Next) -> Response {
    if names_tenant(request.headers()) {
        let why = "this is about the whole cluster, and is not shown to a tenant: ask without the header X-Scope-OrgID";
        return ApiError::new(ErrorKind::Forbidden, why).into_response();
    }
    next.run(request).await
}

/// A route whose changes need a local request or a flag.
#[derive(Clone)]
struct ControlRoute {
    app: Arc<App>,
    control: Control,
    /// Errors of the API are JSON, and others are text.
    is_in_api: bool,
}

async fn when_allowed(State(route): State<ControlRoute>, request: Request, next: Next) -> Response {
    if request.method().is_safe() {
        return next.run(request).await;
    }
    let (parts, body) = request.into_parts();
    match control::check(route.control, &route.app.config, &parts) {
        Ok(()) => next.run(Request::from_parts(parts, body)).await,
        Err(refusal) if route.is_in_api => ApiError::new(ErrorKind::Forbidden, refusal).into_response(),
        Err(refusal) => failure(StatusCode::FORBIDDEN, &refusal.to_string()),
    }
}

async fn when_ready(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    match app.serves() {
        Ok(()) => next.run(request).await,
        Err(why) => why.into_response(),
    }
}

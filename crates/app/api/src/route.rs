//! The declaration of a route: its path, whose data it shows, and when it answers.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodRouter;

use crate::app::App;
use crate::caller::names_tenant;
use crate::config::ApiConfig;
use crate::error::{ApiError, ErrorKind};
use crate::own_origin::own_origin;
use crate::ready::when_ready;

/// Whose data a route shows or changes. A request without the header `X-Scope-OrgID` is that of an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RouteScope {
    /// Those of the tenants in the header, and of no others.
    Tenant,
    /// Those of the cluster, which may be about any tenant. A request with the header is refused.
    Cluster,
    /// No data: the answer is the same for all callers, such as a web page.
    Public,
}

/// A route. It can't be made without a scope.
pub(crate) struct Route {
    pub(crate) path: String,
    pub(crate) scope: RouteScope,
    handlers: MethodRouter<Arc<App>>,
    needs_readiness: bool,
    is_enabled: fn(&ApiConfig) -> bool,
}

impl Route {
    /// A route of [`RouteScope::Tenant`]. Its handlers take the tenants from a [`Caller`](crate::caller::Caller).
    pub(crate) fn of_tenant(path: &str, handlers: MethodRouter<Arc<App>>) -> Self {
        Self::new(path, RouteScope::Tenant, handlers)
    }

    /// A route of [`RouteScope::Cluster`].
    pub(crate) fn of_cluster(path: &str, handlers: MethodRouter<Arc<App>>) -> Self {
        Self::new(path, RouteScope::Cluster, handlers.layer(from_fn(operators_only)))
    }

    /// A route of [`RouteScope::Public`].
    pub(crate) fn public(path: &str, handlers: MethodRouter<Arc<App>>) -> Self {
        Self::new(path, RouteScope::Public, handlers)
    }

    fn new(path: &str, scope: RouteScope, handlers: MethodRouter<Arc<App>>) -> Self {
        Self { path: path.to_owned(), scope, handlers, needs_readiness: true, is_enabled: |_| true }
    }

    /// The route also answers while the process starts or stops.
    pub(crate) fn also_unready(self) -> Self {
        Self { needs_readiness: false, ..self }
    }

    /// The route changes something, which pages of other origins may not.
    pub(crate) fn changing(self) -> Self {
        Self { handlers: self.handlers.layer(from_fn(own_origin)), ..self }
    }

    /// The route exists only with some configurations.
    pub(crate) fn only_if(self, is_enabled: fn(&ApiConfig) -> bool) -> Self {
        Self { is_enabled, ..self }
    }

    /// The methods that have a handler. Only the debug text of a method router tells them.
    #[cfg(test)]
    pub(crate) fn methods(&self) -> Vec<&'static str> {
        let handlers = format!("{:?}", self.handlers);
        let has_handler = |method: &&str| !handlers.contains(&format!(" {method}: None"));
        ["get", "post", "put", "delete"].into_iter().filter(has_handler).collect()
    }
}

/// The router for those of the routes that are enabled.
pub(crate) fn router_of(routes: Vec<Route>, app: &Arc<App>) -> Router<Arc<App>> {
    let mut router = Router::new();
    for route in routes.into_iter().filter(|route| (route.is_enabled)(&app.config)) {
        let handlers = match route.needs_readiness {
            true => route.handlers.layer(from_fn_with_state(app.clone(), when_ready)),
            false => route.handlers,
        };
        router = router.route(&route.path, handlers);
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

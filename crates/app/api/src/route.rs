//! The declaration of a route: its path, its handlers, who may use it, and its description.

use std::sync::Arc;

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter};
use futures::FutureExt;
use futures::future::BoxFuture;
use http::Method;

use crate::app::App;
use crate::config::ApiConfig;
use crate::description::{API, Admits, Effect, Endpoint, Origin, Parameter, Returns, Right, RouteScope};

/// A route. It can't be made without a scope, which also decides who may use it until it says otherwise.
pub(crate) struct Route {
    pub(crate) endpoint: Endpoint,
    pub(crate) handlers: MethodRouter<Arc<App>>,
    pub(crate) has_cors: bool,
    names_its_right: bool,
    pub(crate) is_enabled: fn(&ApiConfig) -> bool,
}

impl Route {
    /// A route of [`RouteScope::Tenant`]. Its handlers take the tenants from a [`Caller`](crate::caller::Caller).
    /// It needs the right to read, and is not for users with matchers.
    pub(crate) fn of_tenant(path: &str, summary: &'static str) -> Self {
        Self::new(path, RouteScope::Tenant, summary)
    }

    /// A route of [`RouteScope::Cluster`]. It needs the right of an admin, for all tenants.
    pub(crate) fn of_cluster(path: &str, summary: &'static str) -> Self {
        Self::new(path, RouteScope::Cluster, summary)
    }

    /// A route of [`RouteScope::Public`]. It is for all users.
    pub(crate) fn public(path: &str, summary: &'static str) -> Self {
        Self::new(path, RouteScope::Public, summary)
    }

    fn new(path: &str, scope: RouteScope, summary: &'static str) -> Self {
        let endpoint = Endpoint {
            path: path.to_owned(),
            methods: Vec::new(),
            summary,
            notes: Vec::new(),
            parameters: Vec::new(),
            returns: None,
            scope,
            admits: match scope {
                RouteScope::Tenant => Admits::holders(Right::Read),
                RouteScope::Cluster => Admits::holders(Right::Admin),
                RouteScope::Public => Admits::Users,
            },
            applies_matchers: false,
            origin: Origin::Ringwood,
            flag: None,
            is_in_api: path.starts_with(API),
            effect: None,
            needs_readiness: true,
        };
        Self { endpoint, handlers: MethodRouter::new(), has_cors: true, names_its_right: false, is_enabled: |_| true }
    }
}

// The handlers.
impl Route {
    pub(crate) fn get<T: 'static>(self, handler: impl Handler<T, Arc<App>>) -> Self {
        self.on(Method::GET, BoxHandler::new(handler))
    }

    pub(crate) fn post<T: 'static>(self, handler: impl Handler<T, Arc<App>>) -> Self {
        self.on(Method::POST, BoxHandler::new(handler))
    }

    pub(crate) fn put<T: 'static>(self, handler: impl Handler<T, Arc<App>>) -> Self {
        self.on(Method::PUT, BoxHandler::new(handler))
    }

    pub(crate) fn delete<T: 'static>(self, handler: impl Handler<T, Arc<App>>) -> Self {
        self.on(Method::DELETE, BoxHandler::new(handler))
    }

    pub(crate) fn get_or_post<T: 'static>(self, handler: impl Handler<T, Arc<App>>) -> Self {
        self.get(handler.clone()).post(handler)
    }

    pub(crate) fn post_or_put<T: 'static>(self, handler: impl Handler<T, Arc<App>>) -> Self {
        self.post(handler.clone()).put(handler)
    }

    /// Refuses `GET` with a response of its own. The description does not list the method.
    pub(crate) fn refusing_get<T: 'static>(self, handler: impl Handler<T, Arc<App>>) -> Self {
        Self { handlers: self.handlers.get(BoxHandler::new(handler)), ..self }
    }

    fn on(mut self, method: Method, handler: BoxHandler) -> Self {
        let filter = MethodFilter::try_from(method.clone()).expect("the router knows all standard methods");
        self.endpoint.methods.push(method);
        Self { handlers: self.handlers.on(filter, handler), ..self }
    }
}

// When it answers, and to whom.
impl Route {
    /// The route also answers while the process starts or stops.
    pub(crate) fn also_unready(mut self) -> Self {
        self.endpoint.needs_readiness = false;
        self
    }

    /// The route changes something, which pages of other origins may not. Unless it names its right, it needs that of an admin.
    pub(crate) fn changing(mut self, effect: Effect) -> Self {
        self.endpoint.effect = Some(effect);
        if !self.names_its_right && self.endpoint.scope != RouteScope::Public {
            self.endpoint.admits = Admits::holders(Right::Admin);
        }
        self
    }

    /// All methods of the route need this right.
    pub(crate) fn needs(self, right: Right) -> Self {
        self.admitting(Admits::holders(right))
    }

    /// `GET` needs the right to read, and other methods this one.
    pub(crate) fn needs_to_change(self, right: Right) -> Self {
        self.admitting(Admits::Holders { to_get: Right::Read, otherwise: right })
    }

    /// The route needs no credentials. It must be public.
    pub(crate) fn for_anyone(self) -> Self {
        assert_eq!(self.endpoint.scope, RouteScope::Public, "{} has data", self.endpoint.path);
        self.admitting(Admits::Anyone)
    }

    fn admitting(mut self, admits: Admits) -> Self {
        self.endpoint.admits = admits;
        Self { names_its_right: true, ..self }
    }

    /// The handlers show and change only what passes [`Caller::matchers`](crate::caller::Caller::matchers), so users with matchers
    /// may use the route. The storage of a caller has them already.
    pub(crate) fn applying_matchers(mut self) -> Self {
        self.endpoint.applies_matchers = true;
        self
    }

    /// The route exists only with a flag, which `is_enabled` reads.
    pub(crate) fn only_with(self, flag: &'static str, is_enabled: fn(&ApiConfig) -> bool) -> Self {
        Self { is_enabled, ..self.refused_without(flag) }
    }

    /// The route always exists, and its handler refuses requests without a flag.
    pub(crate) fn refused_without(mut self, flag: &'static str) -> Self {
        self.endpoint.flag = Some(flag);
        self
    }

    /// The responses have no CORS headers, unlike those of other routes of the API.
    pub(crate) fn without_cors(self) -> Self {
        Self { has_cors: false, ..self }
    }

    /// The route is no part of the API, although its path begins with [`API`].
    pub(crate) fn outside_of_api(mut self) -> Self {
        self.endpoint.is_in_api = false;
        self
    }
}

// The description.
impl Route {
    /// The route is that of another program. Other routes are Ringwood's own.
    pub(crate) fn origin(mut self, origin: Origin) -> Self {
        self.endpoint.origin = origin;
        self
    }

    /// Adds parameters.
    pub(crate) fn parameters(mut self, parameters: impl IntoIterator<Item = Parameter>) -> Self {
        self.endpoint.parameters.extend(parameters);
        self
    }

    /// Adds a sentence to the reference.
    pub(crate) fn note(mut self, note: &'static str) -> Self {
        self.endpoint.notes.push(note);
        self
    }

    /// The response is the usual JSON, with these data.
    pub(crate) fn returns_json(mut self, data: &'static str) -> Self {
        self.endpoint.returns = Some(Returns::Json(data));
        self
    }

    /// The response has no content, and this meaning.
    pub(crate) fn returns_nothing(mut self, meaning: &'static str) -> Self {
        self.endpoint.returns = Some(Returns::Nothing(meaning));
        self
    }

    /// The response has another content type.
    pub(crate) fn returns(mut self, media_type: &'static str, description: &'static str) -> Self {
        self.endpoint.returns = Some(Returns::Other { media_type, description });
        self
    }
}

/// A handler without its type. axum wraps each type of handler in several services, which are compiled only once for this one.
#[derive(Clone)]
struct BoxHandler(Arc<dyn Fn(Request, Arc<App>) -> ResponseFuture + Send + Sync>);

type ResponseFuture = BoxFuture<'static, Response>;

impl BoxHandler {
    fn new<T: 'static>(handler: impl Handler<T, Arc<App>>) -> Self {
        Self(Arc::new(move |request, app| handler.clone().call(request, app).boxed()))
    }
}

impl Handler<(), Arc<App>> for BoxHandler {
    type Future = ResponseFuture;

    fn call(self, request: Request, app: Arc<App>) -> ResponseFuture {
        (self.0)(request, app)
    }
}

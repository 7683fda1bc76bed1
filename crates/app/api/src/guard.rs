//! Access control: lets a request reach its route only if its user may use it.

mod audit;
pub(crate) mod redirect;

use std::sync::Arc;

use access::{Access, Denial, Need, Reach, User};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http::request::Parts;
use http::{HeaderValue, Method, StatusCode, header};
use tracing::Instrument;

use self::audit::Change;
use crate::caller::TENANT_HEADER;
use crate::description::{API, Admits, Endpoint, Right, RouteScope};
use crate::error::{ApiError, ErrorKind};

/// An extension of a request that this process makes to itself, for a gateway that has checked the user.
#[derive(Clone, Copy)]
pub(crate) struct Checked;

/// What a route asks of its requests.
pub(crate) struct Guard {
    access: Access,
    admits: Admits,
    reach: Reach,
    /// Whether the route is a web page, or a part of one.
    is_page: bool,
    is_changing: bool,
    /// The path that those of requests are relative to.
    root: &'static str,
}

impl Guard {
    pub(crate) fn new(access: &Access, endpoint: &Endpoint) -> Self {
        let reach = match endpoint.scope {
            RouteScope::Cluster => Reach::Cluster,
            _ if endpoint.applies_matchers => Reach::Series,
            _ => Reach::Tenant,
        };
        let is_page = endpoint.scope == RouteScope::Public && !endpoint.is_in_api;
        let root = if endpoint.is_in_api { API } else { "" };
        Self {
            access: access.clone(),
            root,
            admits: endpoint.admits,
            reach,
            is_page,
            is_changing: endpoint.is_changing(),
        }
    }

    /// Whether a request is logged. Pushed samples are not: they are most requests.
    fn logs(&self, method: &Method) -> bool {
        let is_push = |right| right == Right::Write && method != Method::DELETE;
        self.is_changing && !method.is_safe() && self.admits.right_for(method).is_some_and(|right| !is_push(right))
    }

    /// The response to a request that may not go on.
    async fn refuse(&self, request: &Parts, denial: Denial) -> Response {
        tracing::debug!(path = request.uri.path(), why = %denial, "a request is refused");
        let Denial::Unauthenticated(_) = denial else { return refusal(denial) };
        let login = self.access.login();
        if let Some(login) = login.as_ref().filter(|_| self.is_page && redirect::is_navigation(request)) {
            return redirect::to_provider(login, request).await;
        }
        // Browsers answer the first one by asking for a password.
        let scheme = if login.is_none() && self.access.has_passwords() { "Basic" } else { "Bearer" };
        ([(header::WWW_AUTHENTICATE, scheme)], refusal(denial)).into_response()
    }
}

/// Passes on the requests that a [`Guard`] admits, with their user.
pub(crate) async fn guard(State(guard): State<Arc<Guard>>, request: Request, next: Next) -> Response {
    if request.extensions().get::<Checked>().is_some() {
        return next.run(request).await;
    }
    let (mut parts, body) = request.into_parts();
    let user = match guard.access.authenticate(&parts.headers, &parts.extensions).await {
        Ok(user) => user,
        Err(denial) => return Box::pin(guard.refuse(&parts, denial)).await,
    };
    let admitted = match guard.admits.right_for(&parts.method) {
        Some(right) => admit(&user, Need { right, reach: guard.reach }, &mut parts),
        None => {
            parts.extensions.insert(user.clone());
            Ok(())
        }
    };
    let change = guard.logs(&parts.method).then(|| Change::of(&user, guard.root, &parts));
    let response = match (admitted, &change) {
        (Ok(()), None) => next.run(Request::from_parts(parts, body)).await,
        (Ok(()), Some(change)) => next.run(Request::from_parts(parts, body)).instrument(change.span()).await,
        (Err(denial), _) => Box::pin(guard.refuse(&parts, denial)).await,
    };
    if let Some(change) = change {
        change.end(response.status());
    }
    response
}

/// Adds the permit to a request, and the header with the tenant of its user. So all that follows treats it as a request that has
/// named this tenant.
///
/// # Errors
/// If the user may not make the request.
pub(crate) fn admit(user: &Arc<User>, need: Need, request: &mut Parts) -> Result<(), Denial> {
    // `Caller` refuses further headers that differ from the first one.
    let named = request.headers.get(TENANT_HEADER).map(|value| String::from_utf8_lossy(value.as_bytes()));
    let permit = user.permit(need, named.as_deref())?;
    if let Some(tenant) = &permit.implied_tenant {
        let tenant = HeaderValue::from_str(tenant.as_str()).expect("the name of a tenant is valid in a header");
        request.headers.insert(TENANT_HEADER, tenant);
    }
    request.extensions.insert(permit);
    Ok(())
}

fn refusal(denial: Denial) -> Response {
    match denial {
        Denial::Unauthenticated(why) => ApiError::new(ErrorKind::Unauthorized, why).into_response(),
        Denial::Forbidden(why) => ApiError::new(ErrorKind::Forbidden, why).into_response(),
        Denial::NoTenant(why) => ApiError::bad_data(why).into_response(),
        Denial::Unavailable(why) => {
            (StatusCode::SERVICE_UNAVAILABLE, ApiError::new(ErrorKind::Unavailable, why)).into_response()
        }
    }
}

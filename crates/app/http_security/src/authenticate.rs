//! Checks requests: their rate, their names and passwords.

use std::collections::{HashMap, HashSet};
use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll};

use access::PasswordUser;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response, StatusCode, header};
use parking_lot::Mutex;
use tower::{Layer, Service};

use crate::file::WebSecurity;
use crate::password::COST;

/// How many wrong passwords are remembered. Each comparison takes tens of milliseconds.
const KEPT_FAILURES: usize = 100;
/// The hash that the password of an unknown user is compared with, so that the time of the answer does not tell whether a user
/// exists.
static NO_ONE: LazyLock<String> = LazyLock::new(|| bcrypt::hash("", COST).unwrap_or_default());

/// Checks the requests to a service.
#[derive(Clone)]
pub struct Authenticate {
    security: WebSecurity,
    passwords: Arc<Passwords>,
    /// Whether requests without a valid password are refused.
    needs_password: bool,
}

/// A service behind [`Authenticate`].
#[derive(Clone)]
pub struct Authenticated<S> {
    inner: S,
    layer: Authenticate,
}

/// A password of a user, and the hash that it is compared with.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Attempt {
    user: String,
    password: String,
    hash: String,
}

/// Attempts are looked up as a whole: comparing two passwords would take a time that depends on them.
#[derive(Default)]
struct Accepted {
    all: HashSet<Attempt>,
    by_user: HashMap<String, Attempt>,
}

#[derive(Default)]
struct Passwords {
    /// The last successful attempt of each user. Wrong passwords can't displace these.
    accepted: Mutex<Accepted>,
    refused: Mutex<HashSet<Attempt>>,
    /// Only one comparison runs at a time: strangers could otherwise occupy all processors.
    comparing: tokio::sync::Mutex<()>,
}

impl Authenticate {
    /// Checks requests by these settings.
    pub fn new(security: WebSecurity) -> Self {
        Self { security, passwords: Arc::default(), needs_password: true }
    }

    /// The same for a service with access control, which knows other credentials and refuses requests itself. Those with a valid
    /// password get a [`PasswordUser`].
    pub fn before_access_control(security: WebSecurity) -> Self {
        Self { needs_password: false, ..Self::new(security) }
    }

    /// The headers for the response, and the user with the password, or the status code if the request is refused.
    async fn check(&self, request: &HeaderMap) -> (HeaderMap, Result<Option<PasswordUser>, StatusCode>) {
        let mut headers = HeaderMap::new();
        let config = match self.security.current() {
            Ok(config) => config,
            Err(error) => {
                tracing::error!(%error, "the web configuration can't be used, so no request is served");
                return (headers, Err(StatusCode::INTERNAL_SERVER_ERROR));
            }
        };
        if self.security.rate_limit().is_some_and(|limit| !limit.allows()) {
            return (headers, Err(StatusCode::TOO_MANY_REQUESTS));
        }
        for (name, value) in config.http.headers.iter().filter(|(_, value)| !value.is_empty()) {
            if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
                headers.insert(name, value);
            }
        }
        if config.users.is_empty() {
            return (headers, Ok(None));
        }
        let nobody = if self.needs_password { Err(StatusCode::UNAUTHORIZED) } else { Ok(None) };
        let Some((user, password)) = credentials(request) else { return (headers, nobody) };
        let hash = config.users.get(&user).map(|hash| hash.reveal().to_owned());
        let is_known = hash.is_some();
        let attempt = Attempt { user: user.clone(), password, hash: hash.unwrap_or_else(|| NO_ONE.clone()) };
        if self.passwords.accepts(attempt, is_known).await {
            return (headers, Ok(Some(PasswordUser(user))));
        }
        // No metric of the API counts this request. An unknown name may be a mistyped password.
        if self.needs_password {
            tracing::warn!(user = is_known.then_some(user), "refused a client's password, by --web.config.file");
        }
        (headers, nobody)
    }
}

impl Passwords {
    async fn accepts(&self, attempt: Attempt, is_known_user: bool) -> bool {
        if let Some(result) = self.remembered(&attempt) {
            return result;
        }
        let _one = self.comparing.lock().await;
        // After a start, thousands of agents may wait here with the same password.
        if let Some(result) = self.remembered(&attempt) {
            return result;
        }
        let Attempt { password, hash, .. } = attempt.clone();
        let compared = tokio::task::spawn_blocking(move || bcrypt::verify(password, &hash).unwrap_or(false));
        let is_accepted = compared.await.unwrap_or(false) && is_known_user;
        if is_accepted {
            let mut accepted = self.accepted.lock();
            if let Some(former) = accepted.by_user.insert(attempt.user.clone(), attempt.clone()) {
                accepted.all.remove(&former);
            }
            accepted.all.insert(attempt);
        } else {
            let mut refused = self.refused.lock();
            if refused.len() >= KEPT_FAILURES {
                refused.clear();
            }
            refused.insert(attempt);
        }
        is_accepted
    }

    fn remembered(&self, attempt: &Attempt) -> Option<bool> {
        let is_accepted = self.accepted.lock().all.contains(attempt);
        (is_accepted || self.refused.lock().contains(attempt)).then_some(is_accepted)
    }
}

/// The name and the password of a request.
fn credentials(headers: &HeaderMap) -> Option<(String, String)> {
    let value = headers.get(header::AUTHORIZATION)?.to_str().ok()?;
    let (scheme, encoded) = value.split_once(' ')?;
    let decoded = STANDARD.decode(encoded).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
    let (user, password) = std::str::from_utf8(&decoded).ok()?.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}

impl<S> Layer<S> for Authenticate {
    type Service = Authenticated<S>;

    fn layer(&self, inner: S) -> Authenticated<S> {
        Authenticated { inner, layer: self.clone() }
    }
}

impl<S, B, R> Service<Request<B>> for Authenticated<S>
where
    S: Service<Request<B>, Response = Response<R>> + Clone + Send + 'static,
    S::Future: Send,
    B: Send + 'static,
    R: From<String>,
{
    type Response = Response<R>;
    type Error = S::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Response<R>, S::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request<B>) -> Self::Future {
        // The service that was polled until it was ready handles the request.
        let next = self.inner.clone();
        let mut inner = std::mem::replace(&mut self.inner, next);
        let layer = self.layer.clone();
        Box::pin(async move {
            let (headers, allowed) = layer.check(request.headers()).await;
            let mut response = match allowed {
                Ok(user) => {
                    if let Some(user) = user {
                        request.extensions_mut().insert(user);
                    }
                    inner.call(request).await?
                }
                Err(status) => refusal(status),
            };
            // The server's own headers take precedence, as in Prometheus.
            for (name, value) in &headers {
                response.headers_mut().entry(name).or_insert_with(|| value.clone());
            }
            Ok(response)
        })
    }
}

/// A refusal as Go's `http.Error` writes it.
fn refusal<R: From<String>>(status: StatusCode) -> Response<R> {
    let mut response = Response::new(R::from(format!("{}\n", status.canonical_reason().unwrap_or_default())));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    if status == StatusCode::UNAUTHORIZED {
        headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Basic"));
    }
    response
}

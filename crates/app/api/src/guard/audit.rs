//! The log of changes and their users.

use std::sync::Arc;

use access::User;
use http::request::Parts;
use http::{Method, StatusCode};
use stdx::event;
use tracing::Span;

use crate::caller::TENANT_HEADER;

/// A request for a change. It is logged when it is dropped, since the change may take place although its client has left.
pub(super) struct Change {
    user: Arc<User>,
    tenant: Option<String>,
    method: Method,
    /// Without the parameters, among which a client may send a secret.
    path: String,
    status: Option<StatusCode>,
}

impl Change {
    /// `root` is the part of the path that the router has removed.
    pub(super) fn of(user: &Arc<User>, root: &str, request: &Parts) -> Self {
        let tenant =
            request.headers.get(TENANT_HEADER).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
        Self {
            user: user.clone(),
            tenant,
            method: request.method.clone(),
            path: format!("{root}{}", request.uri.path()),
            status: None,
        }
    }

    /// Adds the user to what the handler logs, such as the selectors of a deletion.
    pub(super) fn span(&self) -> Span {
        tracing::info_span!("change", user = ?self.user.name)
    }

    pub(super) fn end(mut self, status: StatusCode) {
        self.status = Some(status);
    }
}

impl Drop for Change {
    fn drop(&mut self) {
        tracing::info!(
            name: event::REQUEST,
            target: "audit",
            user = self.user.name,
            credentials = self.user.method.name(),
            tenant = self.tenant,
            method = self.method.as_str(),
            path = self.path,
            status = self.status.map(|status| status.as_u16()),
            "a user has requested a change"
        );
    }
}

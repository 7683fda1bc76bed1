//! Error responses.

use std::fmt::Display;

use axum::Extension;
use axum::response::{IntoResponse, Response};
use engine::InvalidQuery;
use go_compat::quote;
use http::{Method, StatusCode, header};
use series::QueryError;

use crate::backend::NotReady;
use crate::json::{Json, ToJson, to_bytes};

/// The error of a request: a type for clients, and a message for people.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub(crate) struct ApiError {
    kind: ErrorKind,
    pub(crate) message: String,
    id: Option<ErrorId>,
}

/// The stable id of an error that Prometheus does not have. Each is a heading in docs/reference/errors.md.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorId {
    QueryMemory,
    ProcessMemory,
    BucketBytes,
    TenantQueryLimit,
    StorageUnavailable,
    DamagedData,
    PushBusy,
    PushRate,
    PushLimit,
}

impl ErrorId {
    /// A message with this id at its end.
    pub(crate) fn after(self, message: &str) -> String {
        let name = match self {
            Self::QueryMemory => "query-memory",
            Self::ProcessMemory => "process-memory",
            Self::BucketBytes => "bucket-bytes",
            Self::TenantQueryLimit => "tenant-query-limit",
            Self::StorageUnavailable => "storage-unavailable",
            Self::DamagedData => "damaged-data",
            Self::PushBusy => "push-busy",
            Self::PushRate => "push-rate",
            Self::PushLimit => "push-limit",
        };
        format!("{message} (err-ringwood-{name})")
    }

    fn of(error: &QueryError) -> Option<Self> {
        match error {
            QueryError::OverBudget { .. } => Some(Self::QueryMemory),
            QueryError::OutOfMemory { .. } => Some(Self::ProcessMemory),
            QueryError::OverBucketLimit { .. } => Some(Self::BucketBytes),
            QueryError::Unavailable(_) => Some(Self::StorageUnavailable),
            QueryError::Corrupt(_) => Some(Self::DamagedData),
            _ => None,
        }
    }
}

/// The error types that clients distinguish.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorKind {
    BadData,
    Execution,
    /// A read limit was exceeded.
    CostLimit,
    Canceled,
    Timeout,
    Internal,
    Unavailable,
    /// The process has no room for the request at present.
    Overloaded,
    NotFound,
    /// The sender of the request is not known.
    Unauthorized,
    /// The route is not for the sender of the request.
    Forbidden,
}

impl ApiError {
    pub(crate) fn new(kind: ErrorKind, message: impl Display) -> Self {
        let message = match kind {
            // These errors quote the request and the labels of series, but no setting.
            ErrorKind::BadData | ErrorKind::Execution => message.to_string(),
            _ => stdx::without_url_secrets(&message.to_string()),
        };
        Self { kind, message, id: None }
    }

    pub(crate) fn with_id(self, id: ErrorId) -> Self {
        Self { id: Some(id), ..self }
    }

    /// The request is invalid.
    pub(crate) fn bad_data(message: impl Display) -> Self {
        Self::new(ErrorKind::BadData, message)
    }

    /// A parameter is invalid.
    pub(crate) fn parameter(name: &str, fault: impl Display) -> Self {
        Self::bad_data(format!("invalid parameter {}: {fault}", quote(name)))
    }
}

impl ErrorKind {
    fn as_str(self) -> &'static str {
        match self {
            Self::BadData => "bad_data",
            Self::Execution => "execution",
            Self::CostLimit => "cost_limit",
            Self::Canceled => "canceled",
            Self::Timeout => "timeout",
            Self::Internal => "internal",
            Self::Unavailable | Self::Overloaded => "unavailable",
            Self::NotFound => "not_found",
            Self::Unauthorized => "unauthorized",
            Self::Forbidden => "forbidden",
        }
    }

    fn status(self) -> StatusCode {
        match self {
            Self::BadData => StatusCode::BAD_REQUEST,
            Self::Execution | Self::CostLimit => StatusCode::UNPROCESSABLE_ENTITY,
            // The code that nginx uses if the client closed the connection.
            Self::Canceled => StatusCode::from_u16(499).expect("499 has three digits"),
            Self::Timeout => StatusCode::SERVICE_UNAVAILABLE,
            Self::Overloaded => StatusCode::SERVICE_UNAVAILABLE,
            Self::Internal | Self::Unavailable => StatusCode::INTERNAL_SERVER_ERROR,
            Self::NotFound => StatusCode::NOT_FOUND,
            Self::Unauthorized => StatusCode::UNAUTHORIZED,
            Self::Forbidden => StatusCode::FORBIDDEN,
        }
    }
}

/// The status for a failed remote read or federation. Clients must not take a limit of their tenant for a fault of the server.
pub(crate) fn status_of_read(error: &QueryError) -> StatusCode {
    match error {
        QueryError::OverBucketLimit { .. } => StatusCode::UNPROCESSABLE_ENTITY,
        QueryError::OutOfMemory { .. } => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

impl From<QueryError> for ApiError {
    fn from(error: QueryError) -> Self {
        let kind = match error {
            QueryError::Timeout { .. } => ErrorKind::Timeout,
            QueryError::Canceled { .. } => ErrorKind::Canceled,
            QueryError::TooManySamples
            | QueryError::OverBudget { .. }
            | QueryError::OverBucketLimit { .. }
            | QueryError::Execution(_) => ErrorKind::Execution,
            QueryError::OutOfMemory { .. } => ErrorKind::Overloaded,
            QueryError::TooManySeries | QueryError::TooManySamplesRead => ErrorKind::CostLimit,
            QueryError::Unavailable(_) | QueryError::Corrupt(_) => ErrorKind::Internal,
        };
        Self { id: ErrorId::of(&error), ..Self::new(kind, error) }
    }
}

impl From<InvalidQuery> for ApiError {
    fn from(error: InvalidQuery) -> Self {
        Self::parameter("query", error)
    }
}

impl ToJson for ApiError {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("status", "error");
            json.member("errorType", self.kind.as_str());
            json.member("error", self.id.map_or_else(|| self.message.clone(), |id| id.after(&self.message)));
        });
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        // The operator has to act on these, and does not see the response.
        if matches!(self.id, Some(ErrorId::StorageUnavailable | ErrorId::DamagedData)) {
            tracing::warn!(error = self.message, "a query has failed");
        }
        (self.kind.status(), [(header::CONTENT_TYPE, "application/json")], to_bytes(self)).into_response()
    }
}

impl IntoResponse for NotReady {
    fn into_response(self) -> Response {
        let is_stopping = if self == Self::Stopping { "true" } else { "false" };
        let text = format!("Service Unavailable: {self}\n");
        (StatusCode::SERVICE_UNAVAILABLE, [("X-Prometheus-Stopping", is_stopping)], text).into_response()
    }
}

/// An error of an endpoint without JSON, in the format of Go's servers.
pub(crate) fn failure(status: StatusCode, message: &str) -> Response {
    let message = match status {
        // These errors quote the request and the labels of series, but no setting.
        StatusCode::BAD_REQUEST => message.to_owned(),
        _ => stdx::without_url_secrets(message),
    };
    (status, [(header::X_CONTENT_TYPE_OPTIONS, "nosniff")], format!("{message}\n")).into_response()
}

/// Marks a response without CORS headers, as for unknown paths.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WithoutCors;

/// Adds the mark.
pub(crate) async fn without_cors(response: Response) -> Response {
    (Extension(WithoutCors), response).into_response()
}

/// The response for unknown paths.
pub(crate) async fn not_found() -> Response {
    (Extension(WithoutCors), failure(StatusCode::NOT_FOUND, "404 page not found")).into_response()
}

/// The response for unsupported methods. The router adds a header with the supported ones.
pub(crate) async fn method_not_allowed(method: Method) -> Response {
    if method == Method::OPTIONS {
        return StatusCode::OK.into_response();
    }
    (Extension(WithoutCors), failure(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed")).into_response()
}

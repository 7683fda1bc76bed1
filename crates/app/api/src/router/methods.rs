//! The supported methods of paths.

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use http::{HeaderValue, Method, StatusCode, header};

/// The paths that load balancers and clients of InfluxDB request with `HEAD`.
const WITH_HEAD: [&str; 3] = ["/-/healthy", "/-/ready", "/ping"];

/// Rejects `HEAD` where Prometheus does, and lists the methods of a path in the same format.
pub(crate) async fn methods(mut request: Request, next: Next) -> Response {
    let has_head = WITH_HEAD.iter().any(|path| request.uri().path().ends_with(path));
    if request.method() == Method::HEAD && !has_head {
        // The router would treat `HEAD` as `GET` without a body. This method is not supported by any path.
        *request.method_mut() = Method::TRACE;
    }
    let is_head = request.method() == Method::HEAD;
    let mut response = next.run(request).await;
    if is_head {
        // Go detects the content type of a text when it is sent.
        response.headers_mut().remove(header::CONTENT_TYPE);
    }
    if response.status() == StatusCode::NO_CONTENT {
        // Below the API, `OPTIONS` only handles CORS, for any path.
        response.headers_mut().remove(header::ALLOW);
    }
    if let Some(allowed) = response.headers().get(header::ALLOW).and_then(|allowed| allowed.to_str().ok()) {
        let mut methods: Vec<&str> = allowed.split(',').filter(|method| has_head || *method != "HEAD").collect();
        methods.push("OPTIONS");
        methods.sort_unstable();
        let methods = HeaderValue::try_from(methods.join(", ")).expect("names of methods are valid in headers");
        response.headers_mut().insert(header::ALLOW, methods);
    }
    response
}

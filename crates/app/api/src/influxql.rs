//! Statements of InfluxQL. Clients send them to the path of the query page, so both the pages and the receiver answer them.

use axum::response::{IntoResponse, Response};
use http::{HeaderName, header};

/// The version of InfluxDB that has both paths for writes. Clients read it in this header.
pub(crate) const VERSION: (HeaderName, &str) = (HeaderName::from_static("x-influxdb-version"), "1.8.0");

/// The answer to a statement of InfluxQL. Clients list or create their database first, which is not necessary: any name can be written.
pub(crate) fn answer_to(statement: &str) -> Response {
    let words = statement.trim().trim_end_matches(';').split_whitespace().map(str::to_ascii_lowercase);
    let body = match words.eq(["show", "databases"]) {
        true => {
            r#"{"results":[{"statement_id":0,"series":[{"name":"databases","columns":["name"],"values":[["_internal"]]}]}]}"#
        }
        false => r#"{"results":[{"statement_id":0}]}"#,
    };
    ([(header::CONTENT_TYPE, "application/json"), VERSION], body).into_response()
}

//! The receiver of Influx line protocol, and what its clients ask before they write.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{RawQuery, State};
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode, header};
use receiver::{Faults, Precision, Protocol, Received, Refusal, read_influx};

use super::receive::{Push, compression_of, read_samples, refuse, store, tenant_of};
use crate::app::App;
use crate::caller::Caller;
use crate::description::{Effect, Origin, Parameter, Right};
use crate::error::failure;
use crate::influxql::{VERSION, answer_to};
use crate::params::Params;
use crate::restriction;
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let parameters = [
        Parameter::text("precision", "The unit of timestamps: ns, us, ms, s, m or h; by default, it is guessed."),
        Parameter::text("db", "The database, which becomes the label `db`."),
        Parameter::text("bucket", "The same as `db`."),
    ];
    let write = |path| {
        Route::of_tenant(path, "Store Influx line protocol.")
            .needs(Right::Write)
            .applying_matchers()
            .post(write)
            .changing(Effect::Data)
            .parameters(parameters)
    };
    let routes = [
        write("/write"),
        write("/api/v2/write"),
        Route::public("/query", "Answer clients that list or create a database before they write.")
            .post(query)
            .changing(Effect::Data)
            .parameters([Parameter::text("q", "A statement of InfluxQL. It has no effect.")])
            .note("The page `/query` answers a `GET` request with this parameter in the same way."),
        Route::public("/ping", "Answer clients that check the connection.").get(ping),
        Route::public("/health", "Answer clients that check the health of the server.").get(health),
    ];
    let enabled = |route: Route| route.only_with("--web.enable-influx-receiver", |config| config.influx_is_enabled);
    routes.into_iter().map(|route| enabled(route).origin(Origin::InfluxDb)).collect()
}

/// `/write` and `/api/v2/write`
async fn write(
    State(app): State<Arc<App>>,
    caller: Caller,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    body: Body,
) -> Response {
    match receive(&app, &caller, &query.unwrap_or_default(), &headers, body).await {
        Ok(faults) if faults.is_empty() => StatusCode::NO_CONTENT.into_response(),
        Ok(faults) => failure(StatusCode::BAD_REQUEST, &faults.to_string()),
        Err(refusal) => refuse(refusal),
    }
}

/// `POST /query`
async fn query(params: Params) -> Response {
    answer_to(params.first("q"))
}

/// `/ping`
async fn ping() -> Response {
    (StatusCode::NO_CONTENT, [VERSION]).into_response()
}

/// `/health`
async fn health() -> Response {
    let body = format!(
        r#"{{"name":"influxdb","message":"ready for writes","status":"pass","checks":[],"version":"{}"}}"#,
        VERSION.1
    );
    ([(header::CONTENT_TYPE, "application/json"), VERSION], body).into_response()
}

/// Stores what is valid of a request.
async fn receive(app: &App, caller: &Caller, query: &str, headers: &HeaderMap, body: Body) -> Result<Faults, Refusal> {
    tenant_of(caller)?;
    // A body may have the type of a form, which curl sends by default.
    let params = Params::of_url(query);
    let invalid = || Refusal::Invalid(format!("invalid parameter \"precision\": {}", params.first("precision")));
    let precision = Precision::parse(params.first("precision")).ok_or_else(invalid)?;
    let database = [params.first("db"), params.first("bucket")].into_iter().find(|name| !name.is_empty());
    let database = database.unwrap_or_default().to_owned();
    let compression = compression_of(headers)?;
    let Push { body, mut memory, in_flight } = read_samples(app, caller, body).await?;
    let now = app.now();
    let mut received = Received::new(Protocol::Influx, now, app.config.start_timestamps_are_stored);
    let decoding = app.pool.run(move || {
        let body = compression.decompress(body, &mut memory)?;
        read_influx(&body, &database, precision, now, &mut received, &mut memory)?;
        Ok::<_, Refusal>((received, memory))
    });
    let (received, memory) = decoding.await?;
    let received = restriction::writes::admitted(caller.matchers(), received);
    store(app, caller, received, &memory, in_flight).await.map(|(_, faults)| faults)
}

//! What each Alertmanager does with an alert.

use futures::future::{join_all, try_join};
use go_compat::quote;
use model::Labels;
use notifier::{Endpoint, Notifier, RequestError};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use crate::client::{ApiError, decode};
use crate::route::{RouteError, routes_of};

/// Asks all Alertmanagers about the alert with these labels, whichever ruler sends it. Returns a JSON object for each.
pub async fn deliveries(notifier: &Notifier, alert: &Labels) -> Value {
    let reports = notifier.endpoints().into_iter().map(|endpoint| async move {
        let mut report = match endpoint.labels_of(alert) {
            None => json!({"state": "dropped"}),
            Some(labels) => ask(&endpoint, &labels)
                .await
                .unwrap_or_else(|error| json!({"state": "unreachable", "error": error.to_string()})),
        };
        report["url"] = endpoint.url.into();
        report
    });
    join_all(reports).await.into()
}

/// Why an Alertmanager has not listed its alerts.
#[derive(Debug, thiserror::Error)]
enum ReportError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error(transparent)]
    Response(#[from] ApiError),
}

async fn ask(endpoint: &Endpoint, labels: &Labels) -> Result<Value, ReportError> {
    let filter = format!("alertname={}", quote(labels.value("alertname")));
    let path = format!("alerts?filter={}", utf8_percent_encode(&filter, NON_ALPHANUMERIC));
    let (alerts, status) = try_join(endpoint.get(&path), endpoint.get("status")).await?;
    let sent: Value = labels.iter().collect();
    let alerts: Vec<Value> = decode("alerts", alerts)?;
    let mut report = match alerts.into_iter().find(|alert| alert["labels"] == sent) {
        Some(alert) => json!({"state": "received", "receivedAt": alert["updatedAt"], "status": alert["status"]}),
        None => json!({"state": "absent"}),
    };
    report["labels"] = sent;
    let routes = |status: Value| routes_of(status["config"]["original"].as_str().unwrap_or_default(), labels);
    match decode("status", status).map_err(RouteError::Status).and_then(routes) {
        Ok(routes) => report["routes"] = json!(routes),
        Err(error) => report["error"] = format!("read the configuration of Alertmanager: {error}").into(),
    }
    Ok(report)
}

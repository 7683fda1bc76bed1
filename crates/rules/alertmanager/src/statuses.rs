//! Which alert of Alertmanager belongs to which alert of a rule.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;
use http::Method;
use model::Labels;
use notifier::Notifier;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::client::{ApiError, decode};

/// An alert as Alertmanager lists it.
#[derive(Deserialize)]
struct Received {
    labels: BTreeMap<String, String>,
    status: Value,
    receivers: Value,
}

impl Received {
    fn labels(&self) -> Labels {
        self.labels.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
    }
}

/// Asks the first Alertmanager that can be reached about alerts of rules. Returns a JSON object for each alert that relabelling
/// does not drop, with its `ruleLabels` and the `labels` with which it is sent. It also has `status` and `receivers` if
/// Alertmanager has the alert.
///
/// # Errors
/// If no Alertmanager lists its alerts.
pub async fn statuses(notifier: &Notifier, alerts: &[Labels]) -> Result<Value, ApiError> {
    let (endpoint, answer) = notifier.ask_first(Method::GET, "alerts", Bytes::new()).await?;
    let listed: Vec<Received> = decode("alerts", answer)?;
    let received: HashMap<Labels, Received> = listed.into_iter().map(|alert| (alert.labels(), alert)).collect();
    let status_of = |alert: &Labels| {
        let sent = endpoint.labels_of(alert)?;
        let mut item = json!({"ruleLabels": alert.iter().collect::<Value>(), "labels": sent.iter().collect::<Value>()});
        if let Some(Received { status, receivers, .. }) = received.get(&sent) {
            item["status"] = status.clone();
            item["receivers"] = receivers.clone();
        }
        Some(item)
    };
    Ok(alerts.iter().filter_map(status_of).collect())
}

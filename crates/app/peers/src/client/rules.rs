//! Parses rule groups as the API writes them.

use std::collections::BTreeMap;
use std::time::Duration;

use api::{Alert, AlertingRule, Rule, RuleGroup};
use serde_json::Value;

use super::{labels_of, timestamp_of, warnings_of};

/// The groups in the answer of `/api/v1/rules`.
pub(super) fn groups_of(data: &Value) -> Option<Vec<RuleGroup>> {
    data["groups"].as_array()?.iter().map(group_of).collect()
}

fn group_of(value: &Value) -> Option<RuleGroup> {
    Some(RuleGroup {
        name: text(value, "name")?,
        file: text(value, "file")?,
        rules: value["rules"].as_array()?.iter().map(rule_of).collect::<Option<_>>()?,
        interval: seconds(value, "interval")?,
        limit: value["limit"].as_u64()?,
        evaluation_time: seconds(value, "evaluationTime")?,
        last_evaluation: timestamp_of(value["lastEvaluation"].as_str()?),
    })
}

fn rule_of(value: &Value) -> Option<Rule> {
    let alerting = match value["type"].as_str()? {
        "alerting" => Some(AlertingRule {
            state: text(value, "state")?,
            hold: seconds(value, "duration")?,
            keep_firing_for: seconds(value, "keepFiringFor")?,
            annotations: texts(&value["annotations"])?,
            alerts: Some(value["alerts"].as_array()?.iter().map(alert_of).collect::<Option<_>>()?),
        }),
        _ => None,
    };
    Some(Rule {
        name: text(value, "name")?,
        query: text(value, "query")?,
        labels: texts(&value["labels"])?,
        health: text(value, "health")?,
        warnings: warnings_of(value),
        last_error: text(value, "lastError").unwrap_or_default(),
        evaluation_time: seconds(value, "evaluationTime")?,
        last_evaluation: timestamp_of(value["lastEvaluation"].as_str()?),
        alerting,
    })
}

fn alert_of(value: &Value) -> Option<Alert> {
    Some(Alert {
        labels: labels_of(&value["labels"])?,
        annotations: texts(&value["annotations"])?,
        state: text(value, "state")?,
        active_at: timestamp_of(value["activeAt"].as_str()?)?,
        keep_firing_since: value["keepFiringSince"].as_str().and_then(timestamp_of),
        value: text(value, "value")?,
    })
}

fn text(value: &Value, name: &str) -> Option<String> {
    value[name].as_str().map(str::to_owned)
}

fn texts(value: &Value) -> Option<BTreeMap<String, String>> {
    value.as_object()?.iter().map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned()))).collect()
}

fn seconds(value: &Value, name: &str) -> Option<Duration> {
    Duration::try_from_secs_f64(value[name].as_f64()?).ok()
}

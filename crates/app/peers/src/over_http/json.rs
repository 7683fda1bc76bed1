//! Reads the responses of the HTTP API into the types from which another process has written them.
//!
//! That process may have an older or a newer version, so unknown members are ignored, and a new member needs a default.

use std::collections::BTreeMap;
use std::time::Duration;

use api::{
    ActiveTarget, Alert, AlertState, AlertingRule, DroppedTarget, Health, Rule, RuleGroup, RuleGroups, RuleHealth,
    TargetMetadata, TargetOwner, Targets, parse_time,
};
use model::{Labels, Metadata, Timestamp};
use serde::de::Error;
use serde::{Deserialize, Deserializer};

use crate::api_client::Response;
use crate::error::PeerError;

/// Go's format of the zero time.
const NO_TIME: &str = "0001-01-01T00:00:00Z";

pub(super) fn targets(body: &[u8]) -> Result<Targets, PeerError> {
    let Response::<TargetsJson> { data, warnings } = serde_json::from_slice(body)?;
    Ok(Targets {
        active: data.active_targets,
        dropped: data.dropped_targets,
        dropped_counts: data.dropped_target_counts.unwrap_or_default(),
        warnings,
        ..Targets::default()
    })
}

pub(super) fn target_metadata(body: &[u8]) -> Result<Vec<TargetMetadata>, PeerError> {
    let response: Response<Vec<TargetMetadataJson>> = serde_json::from_slice(body)?;
    let convert = |TargetMetadataJson { target, metric, r#type, help, unit }| {
        Some(TargetMetadata {
            target,
            ring_labels: Labels::empty(),
            metric,
            metadata: Metadata { metric_type: r#type.parse().ok()?, help, unit },
        })
    };
    response.data.into_iter().map(convert).collect::<Option<_>>().ok_or(PeerError::Malformed)
}

pub(crate) fn rule_groups(body: &[u8]) -> Result<RuleGroups, PeerError> {
    let Response::<RuleGroupsJson> { data, warnings } = serde_json::from_slice(body)?;
    Ok(RuleGroups { groups: data.groups, warnings })
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TargetsJson {
    #[serde(deserialize_with = "active_targets")]
    active_targets: Vec<ActiveTarget>,
    #[serde(deserialize_with = "dropped_targets")]
    dropped_targets: Vec<DroppedTarget>,
    dropped_target_counts: Option<BTreeMap<String, u64>>,
}

#[derive(Deserialize)]
#[serde(remote = "ActiveTarget", rename_all = "camelCase")]
struct ActiveTargetJson {
    #[serde(deserialize_with = "labels")]
    discovered_labels: Labels,
    #[serde(deserialize_with = "labels")]
    labels: Labels,
    scrape_pool: String,
    #[serde(default, deserialize_with = "labels")]
    ring_labels: Labels,
    scrape_url: String,
    global_url: String,
    last_error: String,
    #[serde(deserialize_with = "optional_time")]
    last_scrape: Option<Timestamp>,
    #[serde(deserialize_with = "seconds")]
    last_scrape_duration: Duration,
    health: Health,
    scrape_interval: String,
    scrape_timeout: String,
    #[serde(flatten)]
    owner: Option<TargetOwner>,
    #[serde(default)]
    drops: Vec<api::TargetDrop>,
}

#[derive(Deserialize)]
#[serde(remote = "DroppedTarget", rename_all = "camelCase")]
struct DroppedTargetJson {
    #[serde(deserialize_with = "labels")]
    discovered_labels: Labels,
    scrape_pool: String,
    #[serde(skip)]
    ring: Option<String>,
}

#[derive(Deserialize)]
struct TargetMetadataJson {
    #[serde(deserialize_with = "labels")]
    target: Labels,
    metric: Box<str>,
    r#type: String,
    help: Box<str>,
    unit: Box<str>,
}

#[derive(Deserialize)]
struct RuleGroupsJson {
    #[serde(deserialize_with = "groups")]
    groups: Vec<RuleGroup>,
}

#[derive(Deserialize)]
#[serde(remote = "RuleGroup", rename_all = "camelCase")]
struct RuleGroupJson {
    name: String,
    file: String,
    #[serde(default)]
    matchers: String,
    #[serde(default)]
    is_read_only: bool,
    #[serde(skip)]
    site_sets: Vec<api::SiteSet>,
    #[serde(skip)]
    undivided: String,
    #[serde(deserialize_with = "rules")]
    rules: Vec<Rule>,
    #[serde(deserialize_with = "seconds")]
    interval: Duration,
    limit: u64,
    #[serde(deserialize_with = "seconds")]
    evaluation_time: Duration,
    #[serde(deserialize_with = "optional_time")]
    last_evaluation: Option<Timestamp>,
}

#[derive(Deserialize)]
#[serde(remote = "Rule", rename_all = "camelCase")]
struct RuleJson {
    name: String,
    query: String,
    labels: BTreeMap<String, String>,
    health: RuleHealth,
    #[serde(default)]
    last_error: String,
    #[serde(default)]
    warnings: Vec<String>,
    #[serde(deserialize_with = "seconds")]
    evaluation_time: Duration,
    #[serde(deserialize_with = "optional_time")]
    last_evaluation: Option<Timestamp>,
    #[serde(flatten, deserialize_with = "alerting")]
    alerting: Option<AlertingRule>,
    #[serde(skip)]
    class: Option<api::RuleClass>,
    #[serde(skip)]
    omitted_results: BTreeMap<String, u64>,
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
enum RuleKindJson {
    #[serde(rename_all = "camelCase")]
    Alerting {
        state: AlertState,
        #[serde(deserialize_with = "seconds")]
        duration: Duration,
        #[serde(deserialize_with = "seconds")]
        keep_firing_for: Duration,
        annotations: BTreeMap<String, String>,
        #[serde(deserialize_with = "alerts")]
        alerts: Vec<Alert>,
    },
    #[serde(other)]
    Recording,
}

#[derive(Deserialize)]
#[serde(remote = "Alert", rename_all = "camelCase")]
struct AlertJson {
    #[serde(deserialize_with = "labels")]
    labels: Labels,
    annotations: BTreeMap<String, String>,
    state: AlertState,
    #[serde(deserialize_with = "time")]
    active_at: Timestamp,
    #[serde(default, deserialize_with = "optional_time")]
    keep_firing_since: Option<Timestamp>,
    value: String,
}

/// Defines the deserializer for a list of a remote type, which serde does not derive.
macro_rules! list {
    ($name:ident, $item:ty, $definition:literal) => {
        fn $name<'de, D: Deserializer<'de>>(json: D) -> Result<Vec<$item>, D::Error> {
            #[derive(Deserialize)]
            struct Item(#[serde(with = $definition)] $item);
            Ok(Vec::<Item>::deserialize(json)?.into_iter().map(|item| item.0).collect())
        }
    };
}

list!(active_targets, ActiveTarget, "ActiveTargetJson");
list!(dropped_targets, DroppedTarget, "DroppedTargetJson");
list!(groups, RuleGroup, "RuleGroupJson");
list!(rules, Rule, "RuleJson");
list!(alerts, Alert, "AlertJson");

fn alerting<'de, D: Deserializer<'de>>(json: D) -> Result<Option<AlertingRule>, D::Error> {
    Ok(match RuleKindJson::deserialize(json)? {
        RuleKindJson::Alerting { state, duration, keep_firing_for, annotations, alerts } => {
            Some(AlertingRule { state, hold: duration, keep_firing_for, annotations, alerts: Some(alerts) })
        }
        RuleKindJson::Recording => None,
    })
}

fn labels<'de, D: Deserializer<'de>>(json: D) -> Result<Labels, D::Error> {
    let pairs = BTreeMap::<String, String>::deserialize(json)?;
    Ok(Labels::from_pairs(pairs.iter().map(|(name, value)| (name.as_str(), value.as_str()))))
}

fn seconds<'de, D: Deserializer<'de>>(json: D) -> Result<Duration, D::Error> {
    Duration::try_from_secs_f64(f64::deserialize(json)?).map_err(D::Error::custom)
}

fn time<'de, D: Deserializer<'de>>(json: D) -> Result<Timestamp, D::Error> {
    parse_time(&String::deserialize(json)?).map_err(D::Error::custom)
}

fn optional_time<'de, D: Deserializer<'de>>(json: D) -> Result<Option<Timestamp>, D::Error> {
    let text = String::deserialize(json)?;
    (text != NO_TIME).then(|| parse_time(&text)).transpose().map_err(D::Error::custom)
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;

    use model::MetricType;

    use super::*;
    use crate::wire::Wire;

    /// Reads a response with these data, and expects that the messages of gRPC carry the same value.
    #[track_caller]
    fn read<T: Wire + Clone + Debug>(parse: fn(&[u8]) -> Result<T, PeerError>, data: &str) -> T {
        let value = parse(format!(r#"{{"data":{data},"warnings":["w"]}}"#).as_bytes()).unwrap();
        assert_eq!(format!("{:?}", T::from_wire(value.clone().into_wire()).unwrap()), format!("{value:?}"));
        value
    }

    #[test]
    fn targets_are_read_with_and_without_their_owner() {
        let target = |last_scrape: &str, health: &str, owner: &str| {
            let active = format!(
                r#"{{"discoveredLabels":{{"__address__":"a:1"}},"labels":{{"job":"j"}},"scrapePool":"j","scrapeUrl":"http://a:1/","globalUrl":"http://b:1/","lastError":"e","lastScrape":"{last_scrape}","lastScrapeDuration":0.25,"health":"{health}","scrapeInterval":"15s","scrapeTimeout":"10s"{owner}}}"#
            );
            read(targets, &format!(r#"{{"activeTargets":[{active}],"droppedTargets":[]}}"#)).active.remove(0)
        };
        let newer = target("1970-01-01T00:00:01.5Z", "down", r#","ring":"","scraper":"s""#);
        assert_eq!((newer.last_scrape, newer.health), (Some(Timestamp(1500)), Health::Down));
        assert_eq!(newer.last_scrape_duration, Duration::from_millis(250));
        assert_eq!(newer.owner.unwrap().scraper, "s");
        let older = target(NO_TIME, "unknown", "");
        assert_eq!((older.last_scrape, older.owner), (None, None));
    }

    #[test]
    fn counts_of_dropped_targets_may_be_null() {
        let count = |counts: &str| {
            let dropped = r#"[{"discoveredLabels":{"a":"b"},"scrapePool":"j"}]"#;
            let data = format!(r#"{{"activeTargets":[],"droppedTargets":{dropped},"droppedTargetCounts":{counts}}}"#);
            let targets = read(targets, &data);
            (targets.dropped.len(), targets.dropped_counts.get("j").copied())
        };
        assert_eq!([count("null"), count(r#"{"j":3}"#)], [(1, None), (1, Some(3))]);
    }

    #[test]
    fn metadata_of_targets_are_read() {
        let data = r#"[{"target":{"job":"j"},"metric":"m","type":"counter","help":"h","unit":"u"}]"#;
        let TargetMetadata { target, metric, metadata, .. } = read(target_metadata, data).remove(0);
        assert_eq!((target.get("job"), &*metric), (Some("j"), "m"));
        assert_eq!((metadata.metric_type, &*metadata.help, &*metadata.unit), (MetricType::Counter, "h", "u"));
    }

    #[test]
    fn rules_of_both_kinds_are_read() {
        let evaluated = r#""evaluationTime":0.5,"lastEvaluation":"2026-01-02T03:04:05.678Z""#;
        let recording =
            format!(r#"{{"name":"r","query":"up","labels":{{}},"health":"ok",{evaluated},"type":"recording"}}"#);
        let alert = |since: &str| {
            format!(
                r#"{{"labels":{{"a":"b"}},"annotations":{{}},"state":"firing","activeAt":"2026-01-02T03:00:00Z",{since}"value":"1e+00"}}"#
            )
        };
        let alerts = [alert(""), alert(r#""keepFiringSince":"1970-01-01T00:01:00Z","#)].join(",");
        let alerting = format!(
            r#"{{"state":"firing","name":"A","query":"up","duration":60,"keepFiringFor":1.5,"labels":{{"a":""}},"annotations":{{"b":"c"}},"alerts":[{alerts}],"health":"err","warnings":["w"],"lastError":"e",{evaluated},"type":"alerting"}}"#
        );
        let data = format!(
            r#"{{"groups":[{{"name":"g","file":"f","matchers":"m","rules":[{recording},{alerting}],"interval":15,"limit":2,{evaluated}}}]}}"#
        );
        let mut group = read(rule_groups, &data).groups.remove(0);
        assert!(group.matchers == "m" && group.rules[0].alerting.is_none(), "{group:?}");
        let rule = group.rules.remove(1);
        assert_eq!((rule.health, &*rule.last_error, rule.warnings.len()), (RuleHealth::Err, "e", 1));
        let AlertingRule { state, hold, keep_firing_for, alerts, .. } = rule.alerting.unwrap();
        assert_eq!((state, hold.as_secs(), keep_firing_for.as_millis()), (AlertState::Firing, 60, 1500));
        let since: Vec<_> = alerts.unwrap().iter().map(|alert| alert.keep_firing_since).collect();
        assert_eq!(since, [None, Some(Timestamp(60_000))]);
        // It must not be taken for a recording rule.
        assert!(serde_json::from_str::<RuleGroupsJson>(&data.replace(r#""duration":60,"#, "")).is_err());
    }
}

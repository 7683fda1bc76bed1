//! Deserializers for the fields that responses have in Prometheus' form. Processes read the targets and rules of each other
//! into the types from which the responses were written.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Labels, Metadata, Timestamp};
use serde::de::Error;
use serde::{Deserialize, Deserializer};

use crate::time::{NO_TIME, parse_time};

pub(crate) fn labels<'de, D: Deserializer<'de>>(json: D) -> Result<Labels, D::Error> {
    let pairs = BTreeMap::<String, String>::deserialize(json)?;
    Ok(Labels::from_pairs(pairs.iter().map(|(name, value)| (name.as_str(), value.as_str()))))
}

pub(crate) fn seconds<'de, D: Deserializer<'de>>(json: D) -> Result<Duration, D::Error> {
    Duration::try_from_secs_f64(f64::deserialize(json)?).map_err(D::Error::custom)
}

pub(crate) fn time<'de, D: Deserializer<'de>>(json: D) -> Result<Timestamp, D::Error> {
    parse_time(&String::deserialize(json)?).map_err(D::Error::custom)
}

/// `None` for Go's zero time.
pub(crate) fn optional_time<'de, D: Deserializer<'de>>(json: D) -> Result<Option<Timestamp>, D::Error> {
    let text = String::deserialize(json)?;
    (text != NO_TIME).then(|| parse_time(&text)).transpose().map_err(D::Error::custom)
}

/// The default for `null`.
pub(crate) fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(json: D) -> Result<T, D::Error> {
    Option::deserialize(json).map(Option::unwrap_or_default)
}

/// The members that describe a metric.
pub(crate) fn metadata<'de, D: Deserializer<'de>>(json: D) -> Result<Metadata, D::Error> {
    #[derive(Deserialize)]
    struct Members {
        r#type: String,
        help: Box<str>,
        unit: Box<str>,
    }
    let Members { r#type: name, help, unit } = Members::deserialize(json)?;
    let metric_type = name.parse().map_err(|()| D::Error::custom(format!("unknown metric type {name:?}")))?;
    Ok(Metadata { metric_type, help, unit })
}

#[cfg(test)]
mod tests {
    use model::MetricType;
    use serde::de::DeserializeOwned;

    use crate::backend::{ActiveTarget, Rule, RuleGroup, TargetMetadata, Targets};
    use crate::json::{Json, ToJson};

    /// Reads `text`, and expects that the value is written as the same text.
    #[track_caller]
    fn round_trip<T: DeserializeOwned + ToJson>(text: &str) -> T {
        let value: T = serde_json::from_str(text).unwrap();
        let mut json = Json::new();
        value.write(&mut json);
        assert_eq!(String::from_utf8(json.into_bytes()).unwrap(), text);
        value
    }

    #[test]
    fn targets_are_read_with_and_without_their_owner() {
        let target = |last_scrape: &str, health: &str, owner: &str| {
            format!(
                r#"{{"discoveredLabels":{{"__address__":"a:1"}},"labels":{{"job":"j"}},"scrapePool":"j","scrapeUrl":"http://a:1/","globalUrl":"http://b:1/","lastError":"e","lastScrape":"{last_scrape}","lastScrapeDuration":0.25,"health":"{health}","scrapeInterval":"15s","scrapeTimeout":"10s"{owner}}}"#
            )
        };
        round_trip::<ActiveTarget>(&target("2026-11-21T09:27:55.5Z", "down", r#","ring":"","scraper":"s""#));
        let older: ActiveTarget = round_trip(&target("0001-01-01T00:00:00Z", "unknown", ""));
        assert_eq!((older.last_scrape, older.owner), (None, None));
    }

    #[test]
    fn counts_of_dropped_targets_may_be_null() {
        let read = |counts: &str| {
            let dropped = r#"[{"discoveredLabels":{"a":"b"},"scrapePool":"j"}]"#;
            let text = format!(r#"{{"activeTargets":[],"droppedTargets":{dropped},"droppedTargetCounts":{counts}}}"#);
            let targets: Targets = serde_json::from_str(&text).unwrap();
            (targets.dropped.len(), targets.dropped_counts.get("j").copied())
        };
        assert_eq!([read("null"), read(r#"{"j":3}"#)], [(1, None), (1, Some(3))]);
    }

    #[test]
    fn metadata_of_targets_are_read() {
        let text = r#"{"target":{"job":"j"},"metric":"m","type":"counter","help":"h","unit":"u"}"#;
        let TargetMetadata { target, metric, metadata } = serde_json::from_str(text).unwrap();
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
        let alerts = [alert(""), alert(r#""keepFiringSince":"2026-01-02T03:01:00Z","#)].join(",");
        let alerting = format!(
            r#"{{"state":"firing","name":"A","query":"up","duration":60,"keepFiringFor":1.5,"labels":{{"a":""}},"annotations":{{"b":"c"}},"alerts":[{alerts}],"health":"err","warnings":["w"],"lastError":"e",{evaluated},"type":"alerting"}}"#
        );
        round_trip::<RuleGroup>(&format!(
            r#"{{"name":"g","file":"f","rules":[{recording},{alerting}],"interval":15,"limit":2,{evaluated}}}"#
        ));
        // It must not be taken for a recording rule.
        assert!(serde_json::from_str::<Rule>(&alerting.replace(r#""duration":60,"#, "")).is_err());
    }
}

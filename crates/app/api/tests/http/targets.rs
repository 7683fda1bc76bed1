//! Targets and their metadata.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::{ActiveTarget, ApiConfig, DroppedTarget, Health, MetadataByMetric, TargetMetadata, Targets};
use model::{Labels, Metadata, MetricType, NameScheme, Timestamp};
use relabel::{Rule, RuleConfig};

use crate::server::{Process, Server, block_on};

fn server() -> Server {
    let scraped = ActiveTarget {
        drops: Vec::new(),
        ring_labels: Labels::empty(),
        discovered_labels: Labels::from_pairs([("__address__", "h:1")]),
        labels: Labels::from_pairs([("job", "a<b")]),
        scrape_pool: "p".to_owned(),
        scrape_url: "http://h:1/metrics?a=1&b=2".to_owned(),
        global_url: "http://h:1/metrics".to_owned(),
        last_error: "no <answer>".to_owned(),
        last_scrape: Some(Timestamp(1500)),
        last_scrape_duration: Duration::from_millis(12),
        health: Health::Down,
        scrape_interval: "15s".to_owned(),
        scrape_timeout: "10s".to_owned(),
        owner: Some(api::TargetOwner { ring: "east".to_owned(), scraper: "a".to_owned() }),
    };
    let new = ActiveTarget { scrape_pool: "q".to_owned(), ..ActiveTarget::default() };
    let dropped =
        DroppedTarget { discovered_labels: Labels::from_pairs([("a", "b")]), scrape_pool: "p".to_owned(), ring: None };
    let metadata = |metric_type, help: &str| Metadata { metric_type, help: help.into(), unit: "".into() };
    let metadata = MetadataByMetric::from([
        ("a".into(), BTreeSet::from([metadata(MetricType::Counter, "A."), metadata(MetricType::Gauge, "B.")])),
        ("b".into(), BTreeSet::from([metadata(MetricType::Unknown, "")])),
    ]);
    let mut targets = Targets { active: vec![new, scraped], dropped: vec![dropped], ..Targets::default() };
    targets.add_dropped_counts("east", BTreeMap::from([("p".to_owned(), 1)]));
    Server::new(Process { targets, metadata, ..Process::default() }, ApiConfig::default())
}

#[test]
fn targets_are_shown_by_state_and_pool() {
    let down = r#"{"discoveredLabels":{"__address__":"h:1"},"labels":{"job":"a<b"},"scrapePool":"p","scrapeUrl":"http://h:1/metrics?a=1\u0026b=2","globalUrl":"http://h:1/metrics","lastError":"no \u003canswer\u003e","lastScrape":"1970-01-01T00:00:01.5Z","lastScrapeDuration":0.012,"health":"down","scrapeInterval":"15s","scrapeTimeout":"10s"}"#;
    let new = r#"{"discoveredLabels":{},"labels":{},"scrapePool":"q","scrapeUrl":"","globalUrl":"","lastError":"","lastScrape":"0001-01-01T00:00:00Z","lastScrapeDuration":0,"health":"unknown","scrapeInterval":"","scrapeTimeout":""}"#;
    let dropped = r#"{"discoveredLabels":{"a":"b"},"scrapePool":"p"}"#;
    let server = server();
    for (query, active, dropped, counts) in [
        ("state=active&scrapePool=p", down.to_owned(), "", "null"),
        ("", format!("{new},{down}"), dropped, r#"{"p":1}"#),
        ("state=DROPPED", String::new(), dropped, r#"{"p":1}"#),
        (
            "state=dropped&owners=true",
            String::new(),
            dropped,
            r#"{"p":1},"droppedTargetCountsByRing":{"east":{"p":1}}"#,
        ),
        ("state=other", String::new(), "", "null"),
    ] {
        let expected =
            format!(r#"{{"activeTargets":[{active}],"droppedTargets":[{dropped}],"droppedTargetCounts":{counts}}}"#);
        server.check_data(&format!("/api/v1/targets?{query}"), &expected);
    }
    server.check_data("/api/v1/scrape_pools", r#"{"scrapePools":["p","q"]}"#);
}

#[test]
fn silent_scrapers_are_warnings() {
    let targets = Targets { silent_scrapers: vec!["scraper a did not answer".to_owned()], ..Targets::default() };
    let server = Server::new(Process { targets, ..Process::default() }, ApiConfig::default());
    let body = block_on(server.get("/api/v1/targets")).body;
    assert!(body.ends_with(r#""droppedTargetCounts":{}},"warnings":["scraper a did not answer"]}"#), "{body}");
}

#[test]
fn metadata_limits_are_applied() {
    let server = server();
    let counter = r#"{"type":"counter","unit":"","help":"A."}"#;
    let gauge = r#"{"type":"gauge","unit":"","help":"B."}"#;
    let b = r#""b":[{"type":"unknown","unit":"","help":""}]"#;
    for (query, expected) in [
        ("", format!(r#"{{"a":[{counter},{gauge}],{b}}}"#)),
        ("limit=1", format!(r#"{{"a":[{counter},{gauge}]}}"#)),
        ("limit=0", "{}".to_owned()),
        ("limit=-1&limit_per_metric=1", format!(r#"{{"a":[{counter}],{b}}}"#)),
        ("metric=b", format!("{{{b}}}")),
        ("metric=c", "{}".to_owned()),
    ] {
        server.check_data(&format!("/api/v1/metadata?{query}"), &expected);
    }
    server.check_data("/api/v1/targets/metadata", "[]");
}

#[test]
fn target_metadata_is_returned() {
    let said = |target: &str, metric: &str| TargetMetadata {
        ring_labels: Labels::empty(),
        target: Labels::from_pairs([("job", target)]),
        metric: metric.into(),
        metadata: Metadata { metric_type: MetricType::Counter, help: "A <b>.".into(), unit: "s".into() },
    };
    let target_metadata = vec![said("k", "a"), said("j", "b"), said("j", "a")];
    let server = Server::new(Process { target_metadata, ..Process::default() }, ApiConfig::default());
    let shown = |target: &str, metric: &str| {
        let metric = if metric.is_empty() { String::new() } else { format!(r#""metric":"{metric}","#) };
        format!(r#"{{"target":{{"job":"{target}"}},{metric}"type":"counter","help":"A \u003cb\u003e.","unit":"s"}}"#)
    };
    let all = [shown("j", "a"), shown("j", "b"), shown("k", "a")];
    for (query, expected) in [
        ("", all.join(",")),
        // The entries of a target are not split.
        ("limit=1", all[..2].join(",")),
        ("limit=2", all[..2].join(",")),
        ("limit=3", all.join(",")),
        ("limit=0", String::new()),
        ("limit=-1&metric=a", [shown("j", ""), shown("k", "")].join(",")),
        ("match_target=%7Bjob=%22k%22%7D", all[2].clone()),
    ] {
        server.check_data(&format!("/api/v1/targets/metadata?{query}"), &format!("[{expected}]"));
    }
}

#[test]
fn relabelling_is_shown_step_by_step() {
    let rule = |config| Rule::new(config, NameScheme::Utf8).unwrap();
    let replace = RuleConfig {
        source_labels: Some(vec!["a".to_owned()]),
        target_label: "b".to_owned(),
        replacement: "<$1>".to_owned(),
        ..RuleConfig::default()
    };
    let drop = RuleConfig { action: "drop".parse().ok(), regex: Some("x".to_owned()), ..replace.clone() };
    let relabel_rules = vec![rule(replace), rule(drop)];
    let server = Server::new(Process { relabel_rules, ..Process::default() }, ApiConfig::default());
    let first = r#"{"rule":{"source_labels":["a"],"separator":";","regex":"(.*)","target_label":"b","replacement":"\u003c$1\u003e","action":"replace"},"output":{"a":"x","b":"<x>"},"keep":true}"#;
    let second = r#"{"rule":{"source_labels":["a"],"separator":";","regex":"x","target_label":"b","replacement":"\u003c$1\u003e","action":"drop"},"output":{},"keep":false}"#;
    let path = "/api/v1/targets/relabel_steps?scrapePool";
    server.check_data(&format!("{path}=p&labels=%7B%22a%22:%22x%22%7D"), &format!(r#"{{"steps":[{first},{second}]}}"#));
    for (query, message) in [
        ("=", "no scrapePool parameter provided"),
        ("=q", "no labels parameter provided"),
        ("=q&labels=x", "error parsing labels: expected value at line 1 column 1"),
        ("=q&labels=null", "error retrieving scrape config: scrape pool \"q\" not found"),
    ] {
        server.check_error(&format!("{path}{query}"), 400, "bad_data", message);
    }
}

#[tokio::test]
async fn large_lists_are_charged_until_they_are_sent() {
    let memory = series::MemoryPool::new(3 << 20);
    let options = engine::EngineOptions { memory: memory.clone(), ..Default::default() };
    let engine = engine::Engine::new(options, stdx::Clock::system(), stdx::CpuPool::inline());
    let large = model::Metadata { help: "h".repeat(1 << 20).into(), ..Default::default() };
    let process = Process { metadata: [("m".into(), [large].into())].into(), ..Process::default() };
    let server = Server::with_engine(process, api::ApiConfig::default(), engine);
    let ask = || server.response(http::Request::get("/api/v1/metadata").body(axum::body::Body::empty()).unwrap());
    let unread = [ask().await, ask().await];
    assert_eq!(ask().await.status(), 503);
    for response in unread {
        let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
        assert!(body.len() > 1 << 20 && body.ends_with(b"}]}}"));
    }
    assert_eq!(memory.used(), 0);
}

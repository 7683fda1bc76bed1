//! Documents, their precedence, and their way through meta.

use std::sync::Arc;
use std::time::Duration;

use model::TenantId;
use shared_state::{Leader, MemoryMeta, SharedState};
use stdx::{Clock, CpuPool};

use crate::{Document, Layer, Source, Tenants, change};

const FILE: &str = r#"
defaults:
  max_global_series_per_user: 100
  ingestion_rate: 5
overrides:
  a: &large
    max_global_series_per_user: 2e3
    max_estimated_memory_consumption_per_query: 1.5GB
    max_global_series_per_selector: {'{namespace="x"}': 7}
  b:
    max_global_series_per_user: null
    <<: *large
"#;

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).unwrap()
}

#[tokio::test(start_paused = true)]
async fn overrides_replace_defaults_and_commands_replace_the_file() {
    let clock = Clock::system();
    let state = SharedState::new(Arc::new(MemoryMeta::new(clock.clone())), CpuPool::inline(), clock.clone());
    let tenants = Tenants::default();
    let changing = async {
        let file = Document::parse(format!("\u{feff}{}", FILE.replace('\n', "\r\n")).as_bytes()).unwrap();
        for is_changed in [true, false] {
            assert_eq!(change(&state, Source::File, |it| *it = file.clone()).await, Ok(is_changed));
        }
        for (name, text) in [(None, "max_global_series_per_user: 300"), (Some(tenant("a")), "ingestion_rate: 9")] {
            let layer = Layer::parse(text).unwrap();
            change(&state, Source::Command, |it| it.edit(name.as_ref(), |it| it.extend(&layer))).await.unwrap();
        }
        clock.sleep(Duration::from_secs(5)).await;
    };
    tokio::select! {
        () = tenants.clone().follow(state.clone(), clock.clone()) => unreachable!(),
        () = changing => {}
    }
    let [a, b, other] = ["a", "b", "other"].map(|name| tenants.of(&tenant(name)));
    assert_eq!([&a, &b, &other].map(|it| it.max_global_series_per_user), [2000, 0, 300]);
    assert_eq!([&a, &b, &other].map(|it| it.ingestion_rate), [9.0, 5.0, 5.0]);
    assert_eq!(b.max_estimated_memory_consumption_per_query.0, 3 << 29);
    let (selector, limit) = b.max_global_series_per_selector.first_key_value().unwrap();
    assert_eq!((selector.parsed.0[0].value(), *limit), ("x", 7));
}

#[tokio::test(start_paused = true)]
async fn settings_are_requested_only_after_a_change() {
    let clock = Clock::system();
    let meta = Arc::new(MemoryMeta::new(clock.clone()));
    let state = SharedState::new(meta.clone(), CpuPool::inline(), clock.clone());
    let tenants = Tenants::default();
    // This meta counts every request as applied.
    let requests = meta.watch_applied();
    let changing = async {
        for rate in [5.0, 7.0] {
            let layer = Layer::parse(&format!("ingestion_rate: {rate}")).unwrap();
            change(&state, Source::Command, |it| it.edit(None, |it| it.extend(&layer))).await.unwrap();
            clock.sleep(Duration::from_secs(3)).await;
            assert_eq!(tenants.of(&tenant("a")).ingestion_rate, rate);
            let before = *requests.borrow();
            clock.sleep(Duration::from_secs(60)).await;
            assert_eq!(*requests.borrow(), before);
        }
    };
    tokio::select! {
        () = tenants.clone().follow(state.clone(), clock.clone()) => unreachable!(),
        () = changing => {}
    }
}

#[test]
fn each_mistake_is_named_with_its_line() {
    let text = "defaults:\n  max_series: 1\n  ingestion_rate: fast\noverrides:\n  a/b: {}\n  c:\n    \
                max_global_series_per_selector: {'{a=': 1}\n  d: {blocked_queries: [{pattern: '(', regex: true}]}\n";
    let mistakes = Document::parse(text.as_bytes()).unwrap_err().to_string();
    let expected = ["line 2: field max_series", "line 3: ", "line 5: overrides: \"a/b\"", "line 7: ", "line 8: "];
    assert_eq!(mistakes.lines().count(), expected.len(), "{mistakes}");
    assert!(mistakes.lines().zip(expected).all(|(line, start)| line.starts_with(start)), "{mistakes}");
}

#[test]
fn a_setting_of_a_later_release_is_kept_and_disables_no_other() {
    let document = Document::parse_stored(b"defaults: {later: 1, ingestion_rate: 3}");
    assert_eq!(document.layer(None).unwrap().settings().ingestion_rate, 3.0);
    assert!(yaml::to_text(&document).contains("later: 1"));
}

#[test]
fn attributed_labels_have_an_input_and_different_outputs() {
    let parse = |labels| {
        Layer::parse(&format!("{{cost_attribution_labels: [a], cost_attribution_labels_structured: {labels}}}"))
    };
    let settings = parse("[{input: b}, {input: c, output: d}]").unwrap().settings().clone();
    assert_eq!(settings.attributed_labels(), [("a", "a"), ("b", "b"), ("d", "c")].into());
    assert!(parse("[{output: b}]").unwrap_err().to_string().contains("needs an input"));
    assert!(
        parse("[{input: b}, {input: c, output: b}]").unwrap_err().to_string().contains("two labels have the output")
    );
}

#[test]
fn a_malformed_url_of_an_alertmanager_is_refused_and_not_shown() {
    let parse = |urls| Layer::parse(&format!("ruler_alertmanager_client_config: {{alertmanager_url: '{urls}'}}"));
    assert!(parse("https://u:zq%2F7@a:9093/base, http://b").is_ok());
    for urls in ["http://u:zq/7@a", "http://u:1/zq@a", "http://u:1,zq@a", "http://u:1#zq@a", "u:zq@a", "ftp://u:zq@a"] {
        let mistake = parse(urls).unwrap_err().to_string();
        assert!(mistake.contains("percent-encode") && !mistake.contains("zq"), "{mistake}");
    }
}

#[test]
fn a_second_document_is_a_mistake() {
    let mistake = Document::parse(b"defaults: {}\n---\noverrides: {a: {ingestion_rate: 1}}").unwrap_err().to_string();
    assert!(mistake.contains("line 3") && mistake.contains("expected one document"), "{mistake}");
}

#[test]
fn a_fraction_does_not_turn_a_limit_off() {
    for text in ["max_global_series_per_user: 0.5", "max_global_series_per_selector: {up: 0.5}"] {
        assert!(Layer::parse(text).unwrap_err().to_string().contains("a limit must be at least 1"), "{text}");
    }
    assert_eq!(Layer::parse("ingestion_rate: 0.5").unwrap().settings().ingestion_rate, 0.5);
}

#[test]
fn limits_of_mimir_get_a_warning_and_misspelled_ones_an_error() {
    let file = "defaults: &all {out_of_order_time_window: 30s}\noverrides: {a: {<<: *all, ha_max_clusters: 1}}";
    let warning = Document::parse(file.as_bytes()).unwrap().warning().unwrap();
    assert!(warning.ends_with("no effect: ha_max_clusters, out_of_order_time_window"), "{warning}");
    for key in ["ingestion_rat", "otel_metric_sufixes_enabled", "ha_replica_lable", "ruler_alert_rules_enabled"] {
        assert!(Document::parse(format!("defaults: {{{key}: 1}}").as_bytes()).is_err(), "{key}");
    }
    let schema = include_str!("../../../../deploy/helm/ringwood/values.schema.json");
    assert!(schema.contains(&crate::mimir::key_pattern()));
}

#[test]
fn sections_for_the_processes_of_mimir_get_a_warning_and_are_not_stored() {
    let file =
        "ingester_limits: {max_series: 9}\ndistributor_limits: {max_ingestion_rate: 9}\ndefaults: {ingestion_rate: 1}";
    let document = Document::parse(file.as_bytes()).unwrap();
    assert!(document.warning().unwrap().ends_with("no effect: distributor_limits, ingester_limits"));
    assert_eq!(yaml::to_text(&document), "defaults:\n  ingestion_rate: 1\n");
    assert!(Document::parse(b"ingester_limit: {}").is_err());
}

#[test]
fn an_own_map_replaces_the_merged_one_as_in_mimir() {
    let file = "defaults: &all {max_global_series_per_selector: {a: 1, b: 2}}\n\
                overrides: {team: {<<: *all, max_global_series_per_selector: {a: 3}}}";
    let settings = Document::parse(file.as_bytes()).unwrap().layer(Some(&tenant("team"))).unwrap().settings();
    assert_eq!(Vec::from_iter(settings.max_global_series_per_selector.into_values()), [3]);
}

#[test]
fn a_receiver_gets_only_the_limits_of_its_writes() {
    let file = "defaults: {ruler_alertmanager_client_config: {alertmanager_url: 'http://u:p@a'}}\n\
                overrides: {a: {ingestion_rate: 5}, b: {ingestion_rate: 6}}";
    let shown = crate::for_receiver(file.as_bytes(), &|tenant| tenant == "a");
    assert_eq!(String::from_utf8(shown).unwrap(), "overrides:\n  a:\n    ingestion_rate: 5\n");
}

fn stored(file: &str, command: &str) -> crate::Stored {
    let [file, command] = [file, command].map(|text| Document::parse(text.as_bytes()).unwrap());
    crate::Stored { file, command }
}

#[test]
fn entries_to_drop_add_up_over_all_layers() {
    let tenants = Tenants::default();
    tenants.set(&stored(
        "defaults: {drop_series: [{selector: a}]}\noverrides: {x: {drop_series: [{selector: b}]}, y: {ingestion_rate: 1}}",
        "defaults: {drop_series: [{selector: c}]}\noverrides: {x: {drop_series: [{selector: d, without: [user]}]}}",
    ));
    let metrics = |name| {
        let filter = tenants.filter(&tenant(name)).unwrap();
        String::from_iter(filter.active_entries(model::Timestamp(0)).map(|entry| entry.selector.0[0].value()))
    };
    assert_eq!(["x", "y", "z"].map(metrics), ["acbd", "ac", "ac"]);
}

#[test]
fn a_tenant_can_turn_the_default_relabelling_off() {
    let tenants = Tenants::default();
    let file = "defaults: {metric_relabel_configs: [{action: labeldrop, regex: pod}]}\n\
                overrides: {a: {metric_relabeling_enabled: false}}";
    tenants.set(&stored(file, "{}"));
    assert_eq!(["a", "b"].map(|name| tenants.filter(&tenant(name)).is_some()), [false, true]);
}

#[test]
fn mistakes_in_entries_and_relabelling_rules_are_named_with_their_line() {
    for (setting, expected) in [
        ("drop_series:\n  - selector: '{a='", "is no series selector"),
        ("drop_series:\n  - reason: none", "needs a selector"),
        ("drop_series:\n  - selector: '{__name__=~\".+\"}'", "all_series: true"),
        ("drop_series:\n  - {selector: a, without: [le]}", "\"le\" can't be summed away"),
        ("drop_series:\n  - {selector: a, until: tomorrow}", "is no time"),
        ("metric_relabel_configs:\n  - {action: replace}", "requires 'target_label'"),
        ("metric_relabel_configs:\n  - {action: drop, regex: '('}", "missing closing )"),
        ("drop_labels:\n  - __name__", "can't be dropped"),
    ] {
        let mistake = Document::parse(format!("defaults:\n  {setting}").as_bytes()).unwrap_err().to_string();
        assert!(mistake.starts_with("line 3") && mistake.contains(expected), "{setting}: {mistake}");
        assert_eq!(mistake.lines().count(), 1, "{mistake}");
    }
    let many = Vec::from_iter((0..=crate::MAX_DROP_ENTRIES).map(|n| format!("{{selector: m{n}}}"))).join(",");
    assert!(Layer::parse(&format!("drop_series: [{many}]")).unwrap_err().to_string().contains("more than 200"));
}

#[test]
fn the_texts_of_entries_stay_as_they_are() {
    let text = r#"drop_series: [{selector: '{a="x: #y"}', reason: "no: 'é' #1", added_by: 'yes', until: 2027-01-31T12:00:00Z}]"#;
    let entries = Layer::parse(text).unwrap().drop_entries();
    let mut document = Document::default();
    document.edit(None, |layer| layer.set_drop_entries(&entries));
    let read = Document::parse(yaml::to_text(&document).as_bytes()).unwrap().layer(None).unwrap().drop_entries();
    assert_eq!((read[0].reason.as_str(), read[0].added_by.as_str()), ("no: 'é' #1", "yes"));
    assert_eq!(read, entries);
}

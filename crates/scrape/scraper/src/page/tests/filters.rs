//! The filter of a tenant drops and relabels the series of a page.

use model::Timestamp;
use tenant_settings::{Document, Stored, Tenants};

use super::*;

/// The filter of a tenant with some settings in YAML.
pub(super) fn filter(settings: &str, now_ms: i64) -> Option<TargetFilter> {
    let file = Document::parse(format!("defaults: {{{settings}}}").as_bytes()).unwrap();
    let tenants = Tenants::default();
    tenants.set(&Stored { file, ..Stored::default() });
    let filter = tenants.filter(&TenantId::default())?;
    Some(TargetFilter { filter, site_label: "cluster".into(), now: Timestamp(now_ms) })
}

fn counts(bench: &Bench) -> Vec<u64> {
    bench.pages.filtered_series.values().copied().collect()
}

#[tokio::test]
async fn dropped_series_end_and_return_when_their_entry_expires() {
    let mut bench = Bench::new(Job::new("j"));
    let page = "a{u=\"1\"} 1\na{u=\"2\"} 2\nb 3\n";
    bench.scrape(page).await;
    let settings = "drop_series: [{selector: '{job=\"j\",__name__!=\"b\"}', until: '1970-01-01T00:01:00Z'}]";
    for (now_ms, way) in [(0, "parsed"), (59_999, "skimmed")] {
        bench.pages.set_filter(filter(settings, now_ms));
        let scraped = bench.scrape(page).await;
        assert_eq!((scraped.way, scraped.counts.scraped, scraped.counts.post_relabel), (way, 3, 1));
        assert_eq!(["a{u=\"1\"}", "b", "up"].map(|it| bench.value(it)), [None, Some(3.0), Some(1.0)]);
        assert_eq!(counts(&bench), [2]);
    }
    bench.pages.set_filter(filter(settings, 60_000));
    bench.scrape(page).await;
    assert_eq!((bench.value("a{u=\"1\"}"), counts(&bench)), (Some(1.0), vec![]));
}

#[tokio::test]
async fn dropped_series_are_counted_while_only_the_new_lines_of_a_page_are_parsed() {
    let mut bench = Bench::new(Job::new("j"));
    bench.pages.set_filter(filter("drop_series: [{selector: a}]", 0));
    let page = |users: std::ops::Range<u32>| {
        let others = (0..100).map(|n| format!("b{{n=\"{n}\"}} 1\n"));
        String::from_iter(users.map(|user| format!("a{{u=\"{user}\"}} 1\n")).chain(others))
    };
    bench.scrape(&page(0..5)).await;
    for users in [2..9, 8..10, 0..0, 0..3] {
        assert_eq!(bench.scrape(&page(users.clone())).await.way, "changed");
        assert_eq!(counts(&bench).iter().sum::<u64>(), users.len() as u64);
        assert_eq!(bench.series().len(), 100);
    }
}

#[tokio::test]
async fn the_filter_sees_external_labels_and_lets_a_page_pass_its_sample_limit() {
    let external_labels = Labels::from_pairs([("cluster", "eu")]);
    let limits = Limits { samples: 1, ..Limits::default() };
    let mut bench = Bench::new(Job { external_labels, limits, ..Job::new("j") });
    let page = "a 1\nb{pod=\"x\"} 2\n";
    assert_eq!(bench.scrape(page).await.error.as_deref(), Some("sample limit exceeded"));
    let settings = "drop_labels: [pod], \
                    metric_relabel_configs: [{source_labels: [cluster, __name__], regex: 'eu;a', action: drop}]";
    bench.pages.set_filter(filter(settings, 0));
    assert_eq!(bench.scrape(page).await.error, None);
    assert_eq!(bench.series(), ["b{cluster=\"eu\", instance=\"i\", job=\"j\"}"]);
}

#[tokio::test]
async fn report_series_lose_the_labels_that_the_tenant_drops_but_are_never_dropped() {
    let mut bench = Bench::new(Job::new("j"));
    bench.target.labels = Labels::from_pairs([("instance", "i"), ("job", "j"), ("pod", "x")]);
    bench.scrape("a 1\n").await;
    bench.pages.set_filter(filter("drop_labels: [pod], drop_series: [{selector: up}]", 0));
    bench.scrape("a 1\n").await;
    assert_eq!(["a", "up"].map(|name| bench.value(name)), [Some(1.0); 2]);
    assert_eq!(bench.shard.newest("up{instance=\"i\", job=\"j\", pod=\"x\"}"), None);
}

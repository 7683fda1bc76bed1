//! The external labels of a ring, and the label of its site.

use super::*;
use crate::job::Enforcement;

#[tokio::test]
async fn external_labels_are_added_where_they_are_absent() {
    let external_labels = Labels::from_pairs([("cluster", "east"), ("zone", "1")]);
    let mut bench = Bench::new(Job { external_labels, ..Job::new("j") });
    bench.scrape("a 1\nb{cluster=\"own\"} 2\n").await;
    let series: Vec<String> = bench.shard.read().into_keys().collect();
    for expected in [
        "a{cluster=\"east\", instance=\"i\", job=\"j\", zone=\"1\"}",
        "b{cluster=\"own\", instance=\"i\", job=\"j\", zone=\"1\"}",
        "up{cluster=\"east\", instance=\"i\", job=\"j\", zone=\"1\"}",
    ] {
        assert!(series.iter().any(|labels| labels == expected), "{expected} is not among {series:?}");
    }
}

#[tokio::test]
async fn the_label_of_the_site_replaces_only_values_from_the_page() {
    let stored = async |change: fn(&mut Bench)| {
        let external_labels = Labels::from_pairs([("cluster", "east"), ("zone", "1")]);
        let enforcement = Enforcement::SiteLabel;
        let mut bench = Bench::new(Job { external_labels, enforcement, honor_labels: true, ..Job::new("j") });
        bench.target.labels = Labels::empty();
        change(&mut bench);
        bench.scrape("a{cluster=\"rook\",zone=\"2\"} 1\nb 1\n").await;
        let series = bench.shard.read().into_keys().filter(|labels| labels.starts_with(['a', 'b']));
        Vec::from_iter(series).join(" ").replace('"', "")
    };
    let enforced = "a{cluster=east, exported_cluster=rook, zone=2} b{cluster=east, zone=1}";
    assert_eq!(stored(|_| {}).await, enforced);
    assert_eq!(stored(|it| it.job.honor_labels = false).await, enforced);
    let by_zone = stored(|it| it.pages.set_site_label(ring::SiteLabel::new("zone"))).await;
    assert_eq!(by_zone, "a{cluster=rook, exported_zone=2, zone=1} b{cluster=east, zone=1}");
    let of_target = stored(|it| it.target.labels = Labels::from_pairs([("cluster", "west")])).await;
    assert_eq!(of_target, enforced.replace("east", "west"));
    let federated = stored(|it| it.target.url = "http://i/federate?match[]=a".to_owned()).await;
    assert_eq!(federated, "a{cluster=rook, zone=2} b{cluster=east, zone=1}");
    let relabelled = stored(|it| {
        let rule = RuleConfig {
            target_label: "cluster".into(),
            replacement: "set".into(),
            action: Some(Action::Replace),
            ..RuleConfig::default()
        };
        it.job.metric_relabel_rules = vec![Rule::new(rule, NameScheme::Utf8).unwrap()];
    });
    assert_eq!(relabelled.await, "a{cluster=set, zone=2} b{cluster=set, zone=1}");
}

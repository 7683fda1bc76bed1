//! A job that is reloaded behaves like one that is started with the new settings, whatever its loops have cached.

use std::time::Duration;

use discovery::TargetGroup;
use exposition::{EscapingScheme, ScrapeProtocol};
use http_client::Source;
use model::{Labels, NameScheme};

use super::{Server, TestResponse, World, drop_rule, job};
use crate::job::{Histograms, Job, Limits};

const PAGE: &str = "a{job=\"own\", long_label_name=\"a long value\"} 1\nb 2\n{\"c.d\"} 3\n# TYPE h histogram\n\
                    h_bucket{le=\"1\"} 1\nh_bucket{le=\"+Inf\"} 2\nh_sum 3\nh_count 2\ntimed 4 1700000000000\n";

/// Whether a setting has an effect on the scrapes of [`PAGE`], or only on other pages.
#[derive(PartialEq)]
enum Effect {
    Shown,
    NotShown,
}

type Change = (&'static str, Effect, fn(&mut Job));

fn changes() -> Vec<Change> {
    use Effect::*;
    // A new setting does not compile until it is listed here, and gets a change below.
    let Job {
        name: _,
        interval: _,
        timeout: _,
        scheme: _,
        metrics_path: _,
        params: _,
        honor_labels: _,
        honor_timestamps: _,
        track_timestamps_staleness: _,
        out_of_order_ms: _,
        protocols: _,
        fallback_protocol: _,
        enable_compression: _,
        names: _,
        escaping: _,
        relabel_rules: _,
        metric_relabel_rules: _,
        external_labels: _,
        limits:
            Limits {
                body_size: _,
                samples: _,
                labels: _,
                label_name_length: _,
                label_value_length: _,
                targets: _,
                histogram_buckets: _,
            },
        histograms: Histograms { native: _, always_classic: _, convert_classic: _, min_bucket_factor: _ },
        extra_scrape_metrics: _,
        keep_dropped_targets: _,
        http: _,
        // These come from flags.
        enable_zstd: _,
        enforcement: _,
        start_timestamps: _,
        start_use: _,
        synthesizes_starts: _,
        type_and_unit_labels: _,
        openmetrics2: _,
    } = base();
    vec![
        ("job_name", Shown, |job| job.name = "other".to_owned()),
        ("scrape_interval", Shown, |job| job.interval = Duration::from_millis(70)),
        ("scrape_timeout", Shown, |job| job.timeout = Duration::from_millis(40)),
        ("scheme", Shown, |job| job.scheme = "https".to_owned()),
        ("metrics_path", Shown, |job| job.metrics_path = "/other".to_owned()),
        ("params", Shown, |job| job.params = [("a".to_owned(), vec!["b".to_owned()])].into()),
        ("honor_labels", Shown, |job| job.honor_labels = true),
        ("honor_timestamps", Shown, |job| job.honor_timestamps = false),
        ("track_timestamps_staleness", Shown, |job| job.track_timestamps_staleness = true),
        ("out_of_order_time_window", Shown, |job| job.out_of_order_ms = 1000),
        ("scrape_protocols", Shown, |job| job.protocols = vec![ScrapeProtocol::OpenMetricsText1_0_0]),
        ("fallback_scrape_protocol", NotShown, |job| job.fallback_protocol = Some(ScrapeProtocol::PrometheusProto)),
        ("enable_compression", Shown, |job| job.enable_compression = false),
        ("metric_name_validation_scheme", Shown, |job| job.names = NameScheme::Legacy),
        ("metric_name_escaping_scheme", Shown, |job| job.escaping = EscapingScheme::Dots),
        ("relabel_configs", Shown, |job| job.relabel_rules = vec![drop_targets("second")]),
        ("metric_relabel_configs", Shown, |job| job.metric_relabel_rules = vec![drop_rule("b")]),
        ("external_labels", Shown, |job| job.external_labels = Labels::from_pairs([("cluster", "east")])),
        ("body_size_limit", Shown, |job| job.limits.body_size = 10),
        ("sample_limit", Shown, |job| job.limits.samples = 2),
        ("label_limit", Shown, |job| job.limits.labels = 3),
        ("label_name_length_limit", Shown, |job| job.limits.label_name_length = 12),
        ("label_value_length_limit", Shown, |job| job.limits.label_value_length = 10),
        ("target_limit", Shown, |job| job.limits.targets = 1),
        ("native_histogram_bucket_limit", NotShown, |job| job.limits.histogram_buckets = 1),
        ("scrape_native_histograms", NotShown, |job| job.histograms.native = true),
        ("convert_classic_histograms_to_nhcb", Shown, |job| job.histograms.convert_classic = true),
        ("always_scrape_classic_histograms", Shown, |job| {
            job.histograms = Histograms { convert_classic: true, always_classic: true, ..job.histograms };
        }),
        ("native_histogram_min_bucket_factor", NotShown, |job| job.histograms.min_bucket_factor = 2.0),
        ("extra_scrape_metrics", Shown, |job| job.extra_scrape_metrics = true),
        ("keep_dropped_targets", Shown, |job| {
            job.relabel_rules = vec![drop_targets(".*")];
            job.keep_dropped_targets = 1;
        }),
        ("http_headers", Shown, |job| job.http.headers = vec![("x-a".to_owned(), vec![Source::Text("b".to_owned())])]),
    ]
}

fn base() -> Job {
    job("j", 50)
}

fn drop_targets(instance: &str) -> relabel::Rule {
    let config = relabel::RuleConfig {
        source_labels: Some(vec!["instance".to_owned()]),
        regex: Some(instance.to_owned()),
        action: Some(relabel::Action::Drop),
        ..relabel::RuleConfig::default()
    };
    relabel::Rule::new(config, NameScheme::Utf8).unwrap()
}

/// What a scraper does after it has had these jobs in turn: its requests, its records, its samples and its targets.
async fn behaviour(server: &Server, jobs: &[&Job]) -> Vec<String> {
    let world = World::new("").await;
    let group = |name| TargetGroup::new(name, [server.address.as_str()], Labels::from_pairs([("instance", name)]));
    let node = world.scraper("one", vec![jobs[0].clone()], vec![group("first"), group("second")]);
    world.until("it has its lease", || node.metric("scraper_lease_held") == 1.0).await;
    for job in jobs {
        node.apply(vec![(*job).clone()]);
        world.clock.sleep(Duration::from_millis(300)).await;
    }
    let (since_ms, asked_before) = (world.clock.wall_ms(), server.asked().len());
    world.shard.take_log();
    world.clock.sleep(Duration::from_millis(150)).await;

    let requests = server.asked().split_off(asked_before);
    let mut seen: Vec<String> = requests.iter().map(|it| format!("{} {:?}", it.uri(), it.headers())).collect();
    seen.extend(world.shard.take_log().into_iter().map(|(it, _)| {
        let timed = (it.timed_offsets.is_empty(), it.track_timestamps_staleness, it.out_of_order_window_ms);
        format!("a record every {} ms: {timed:?}", it.interval_ms)
    }));
    for (labels, samples) in world.shard.read() {
        let Some((_, Some(value))) = samples.last().filter(|(time_ms, _)| *time_ms >= since_ms) else { continue };
        seen.push(if labels.starts_with("scrape_duration") { labels } else { format!("{labels} {value}") });
    }
    for pool in node.scraper.targets() {
        seen.push(format!("{}: {} of {} dropped", pool.scrape_pool, pool.dropped.len(), pool.dropped_count));
        seen.extend(pool.active.iter().map(|it| format!("{} {:?}", it.target.labels, it.status.health)));
    }
    world.tasks.stop();
    seen.sort();
    seen.dedup();
    seen
}

async fn compare_reloads_with_starts(response: TestResponse) {
    let is_up = response.status == 200;
    let tasks = stdx::Tasks::new();
    let server = Server::start(response, &tasks).await;
    let base = base();
    let unchanged = behaviour(&server, &[&base]).await;
    for (setting, effect, change) in changes() {
        let mut changed = base.clone();
        change(&mut changed);
        let started = behaviour(&server, &[&changed]).await;
        assert!(!is_up || (started != unchanged) == (effect == Effect::Shown), "the effect of {setting}: {started:?}");
        assert_eq!(behaviour(&server, &[&base, &changed]).await, started, "{setting} is set");
        assert_eq!(behaviour(&server, &[&changed, &base]).await, unchanged, "{setting} is taken back");
    }
    tasks.stop();
}

#[tokio::test(start_paused = true)]
async fn a_reload_is_like_a_start() {
    compare_reloads_with_starts(TestResponse::page(PAGE)).await;
}

#[tokio::test(start_paused = true)]
async fn a_reload_is_like_a_start_while_the_targets_are_down() {
    compare_reloads_with_starts(TestResponse { status: 500, ..TestResponse::page("") }).await;
}

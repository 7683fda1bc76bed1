use head::{Head, HeadLimits};
use model::{Histogram, Labels, Span, Timestamp, Value};
use record::{PushOptions, PushedBatch, RecordLimits, StartUse};
use stdx::Clock;

use super::*;
use crate::memory::budget::Fill;
use crate::memory::growth::census::{ShardHead, TenantEndings};
use crate::memory::growth::sketch;

const CAPACITY: u64 = 10_000;
/// What the first series of a head are charged for the names of their labels. The heads have this much room in addition.
const NAME_UNITS: u64 = 4;

/// A node with one shard, whose heads have room for [`CAPACITY`] series.
struct Node {
    head: Head,
    tracker: Tracker,
    is_loaded: bool,
    /// See [`Room::copies`].
    copies: u64,
    now: Instant,
}

impl Node {
    /// A node with two sites of 500 series each.
    fn new() -> Self {
        let head = Head::new(HeadLimits::default());
        let mut node =
            Self { head, tracker: Tracker::default(), is_loaded: true, copies: 1, now: Clock::system().now() };
        for site in ["eu", "us"] {
            node.offer(&[series(site, "up", "old", 1), series(site, "orders", "old", 499)].concat());
        }
        node
    }

    fn room(&self) -> Room {
        let needed_bytes = self.head.charged_units().saturating_sub(NAME_UNITS) * SERIES_BYTES;
        let fill = Fill { needed_bytes, limit_bytes: CAPACITY * SERIES_BYTES };
        Room {
            fill,
            lasting_fill: fill,
            estimated_fill: fill,
            has_expired_report: false,
            reserved_bytes: 0,
            excess_bytes: 0,
            recent_bytes: 0,
            copies: self.copies,
            series_bytes: SERIES_BYTES,
        }
    }

    fn count(&mut self) {
        let endings = TenantEndings { state: Arc::default(), tenants: Default::default(), now: Timestamp(0) };
        let shards = vec![ShardHead { shard: ShardId(1), view: self.head.view(), is_loaded: self.is_loaded }];
        self.tracker.count(&Heads { shards, endings, seen_at: self.now }, self.room());
    }

    fn wait(&mut self, time: Duration) {
        self.now += time;
        self.count();
        self.tracker.review(self.room(), true, self.now);
    }

    fn offer(&mut self, all: &[Labels]) -> (u32, String) {
        self.offer_with(all, &Value::Float(1.0))
    }

    /// Offers series with a value as a leader does. Returns how many were refused, and the first reason.
    fn offer_with(&mut self, all: &[Labels], value: &Value) -> (u32, String) {
        let mut batch = PushedBatch::default();
        for labels in all {
            batch.begin(labels.borrowed());
            batch.add_sample(1, value.clone(), 0);
        }
        let (tenant, view, site_label) = (TenantId::default(), self.head.view(), SiteLabel::default());
        let series = view.new_pushed_series(&tenant, &batch, StartUse::Keep);
        let offer = Offer {
            tenant: &tenant,
            series: &series,
            is_pushed: true,
            view: &view,
            site_label: &site_label,
            now: self.now,
        };
        let mut limits = RecordLimits::default();
        if series.iter().map(|it| it.charge.bytes()).sum::<u64>() > self.room().share_bytes(Line::Pressure) {
            if self.tracker.needs_count(&offer, self.room()) {
                self.count();
            }
            let refusals = self.tracker.decide(&offer, self.room()).refusals;
            limits.refusals = refusals.into_iter().map(|(_, reason, positions)| (reason.into(), positions)).collect();
        }
        let answer = self.head.append_pushed(&tenant, batch.iter(), &PushOptions { limits, ..PushOptions::default() });
        (answer.refused_series, answer.reason.as_deref().unwrap_or_default().to_owned())
    }

    /// Lets 150 pods offer a metric with 100 values of a label each. Returns the last reason.
    fn explode(&mut self, site: &str, metric: &str) -> String {
        (0..150)
            .map(|pod| self.offer(&series(site, metric, &format!("pod-{pod}"), 100)).1)
            .reduce(|_, last| last)
            .unwrap()
    }
}

fn series(site: &str, metric: &str, pod: &str, count: u32) -> Vec<Labels> {
    let one = |user: u32| {
        let user = if metric == "up" { String::new() } else { user.to_string() };
        Labels::from_pairs([("__name__", metric), ("cluster", site), ("job", "app"), ("pod", pod), ("user", &user)])
    };
    (0..count).map(one).collect()
}

#[tokio::test]
async fn only_the_culprit_is_refused_and_its_label_is_named() {
    let mut node = Node::new();
    assert!(node.tracker.is_calm(), "nothing is tracked while memory is plentiful");
    let reason = node.explode("eu", "logins");
    let cause = r#"the metric logins of the job "app" at the site "eu" grew most, and the new series differ mostly in the label user"#;
    assert!(reason.ends_with(cause), "{reason}");
    assert_eq!(node.head.series_count(), CAPACITY * 9 / 10);
    assert_eq!(node.offer(&series("us", "logins", "new", 300)).0, 0);
    assert_eq!(node.offer(&series("eu", "orders", "new", 150)).0, 0);
    assert_eq!(node.offer(&series("eu", "logins", "new", 10)).0, 10);
    assert!((6000..8000).contains(&node.tracker.culprits[0].refused.units()));
}

#[tokio::test]
async fn few_large_series_are_a_culprit_whether_they_come_at_once_or_one_by_one() {
    let positive_spans = vec![Span { offset: 0, length: 40 }];
    let histogram = Histogram { count: 40.0, positive_spans, positive_buckets: vec![1.0; 40], ..Histogram::default() };
    let with_long_value = |labels: &Labels| {
        let query = format!("{:4000}", labels.value("user"));
        Labels::from_pairs(labels.iter().chain([("user", query.as_str())]))
    };
    let short = series("eu", "latency", "new", 1500);
    let long: Vec<Labels> = short.iter().map(with_long_value).collect();
    for (all, value) in [(&short[..400], Value::Histogram(Arc::new(histogram))), (&long, Value::Float(1.0))] {
        for record_series in [1, all.len()] {
            let mut node = Node::new();
            let offered = all.chunks(record_series).map(|some| node.offer_with(some, &value).1);
            let reason = offered.reduce(|_, last| last).unwrap();
            assert!(reason.contains("the metric latency "), "{reason}");
            assert!((8_900..=9_000 + NAME_UNITS).contains(&node.head.charged_units()), "{}", node.head.charged_units());
            assert_eq!(node.offer(&series("us", "orders", "new", 300)).0, 0);
        }
    }
}

#[tokio::test]
async fn a_backlog_that_repeats_its_new_series_is_no_growth() {
    let mut node = Node::new();
    node.explode("eu", "logins");
    let mut batch = PushedBatch::default();
    for labels in series("us", "orders", "new", 100) {
        batch.begin(labels.borrowed());
        batch.add_sample(1, Value::Float(1.0), 0);
    }
    let (tenant, view, site_label) = (TenantId::default(), node.head.view(), SiteLabel::default());
    let series = view.new_pushed_series(&tenant, &batch, StartUse::Keep);
    let offer = Offer {
        tenant: &tenant,
        series: &series,
        is_pushed: true,
        view: &view,
        site_label: &site_label,
        now: node.now,
    };
    let room = node.room();
    let unapplied: Vec<Decision> = (0..20).map(|_| node.tracker.decide(&offer, room)).collect();
    assert!(unapplied.iter().all(|decision| decision.refusals.is_empty()));
    assert_eq!(unapplied.iter().map(|decision| decision.admitted_series).sum::<u64>(), 100);
    assert_eq!(node.tracker.culprits.len(), 1);
}

/// A leader of a third of its shards, which admits records and applies none of them.
struct Backlog {
    node: Node,
    room: Room,
    unapplied: Vec<Decision>,
}

impl Backlog {
    fn at(percent: u64) -> Self {
        let mut node = Node::new();
        node.count();
        let limit_bytes = CAPACITY * SERIES_BYTES;
        let fill = Fill { needed_bytes: limit_bytes / 100 * percent, limit_bytes };
        let room = Room { fill, lasting_fill: fill, estimated_fill: fill, copies: 3, ..node.room() };
        Self { node, room, unapplied: Vec::new() }
    }

    /// Offers the series of a record, and returns how many of them were admitted.
    fn admit(&mut self, all: &[Labels]) -> u64 {
        let mut batch = PushedBatch::default();
        for labels in all {
            batch.begin(labels.borrowed());
            batch.add_sample(1, Value::Float(1.0), 0);
        }
        let (tenant, view, site_label) = (&TenantId::default(), &self.node.head.view(), &SiteLabel::default());
        let series = &view.new_pushed_series(tenant, &batch, StartUse::Keep);
        let offer = Offer { tenant, series, is_pushed: false, view, site_label, now: self.node.now };
        let decision = self.node.tracker.decide(&offer, self.room);
        self.room.reserved_bytes += decision.admitted_bytes;
        self.room.excess_bytes += decision.admitted_bytes;
        let admitted = decision.admitted_series;
        self.unapplied.push(decision);
        admitted
    }
}

#[tokio::test]
async fn series_that_a_culprit_got_before_it_was_found_leave_others_their_share() {
    let mut backlog = Backlog::at(90);
    assert_eq!(backlog.admit(&series("eu", "logins", "first", 450)), 450, "this growth is too small for a culprit");
    assert_eq!(backlog.admit(&series("eu", "logins", "second", 3_000)), 0);
    assert_eq!(backlog.admit(&series("us", "orders", "new", 200)), 200);
    let of_next_sender = backlog.admit(&series_of_job("mail", "new", 310));
    assert_eq!(of_next_sender, 300, "the other senders together get a twentieth of the limit");
}

/// The series of a pod whose site, job and metric all have the same name.
fn series_of_job(name: &str, pod: &str, count: u32) -> Vec<Labels> {
    let with_job = |labels: &Labels| {
        Labels::from_pairs(labels.iter().map(|(label, value)| (label, if label == "job" { name } else { value })))
    };
    series(name, name, pod, count).iter().map(with_job).collect()
}

#[tokio::test]
async fn a_job_that_is_not_found_yet_leaves_other_jobs_their_share() {
    let mut backlog = Backlog::at(90);
    assert_eq!(backlog.admit(&series_of_job("shop", "first", 100)), 100);
    assert_eq!(backlog.admit(&series_of_job("login", "first", 450)), 400, "the twentieth of the limit is used up");
    assert_eq!(backlog.admit(&series_of_job("shop", "second", 50)), 50);
    assert_eq!(backlog.admit(&series_of_job("login", "second", 10)), 0);
    assert!(backlog.node.tracker.culprits.is_empty());
}

#[tokio::test]
async fn two_jobs_that_are_not_found_yet_get_no_more_than_one() {
    let mut backlog = Backlog::at(90);
    assert_eq!(backlog.admit(&series_of_job("login", "first", 280)), 280);
    assert_eq!(backlog.admit(&series_of_job("search", "first", 220)), 220, "the twentieth of the limit is used up");
    assert_eq!(backlog.admit(&series_of_job("search", "second", 50)), 0);
    assert_eq!(backlog.admit(&series_of_job("shop", "new", 50)), 50);
    assert!(backlog.node.tracker.culprits.is_empty());
}

#[tokio::test]
async fn an_estimate_makes_no_culprit_before_a_report_has_expired_but_holds_a_known_culprit_back() {
    let mut backlog = Backlog::at(50);
    let full = Fill { needed_bytes: CAPACITY * SERIES_BYTES, ..backlog.room.fill };
    backlog.room.estimated_fill = full;
    assert_eq!(backlog.admit(&series_of_job("login", "first", 600)), 600);
    assert!(backlog.node.tracker.culprits.is_empty());
    backlog.room.has_expired_report = true;
    assert_eq!(backlog.admit(&series_of_job("login", "second", 100)), 0);
    backlog.room.has_expired_report = false;
    assert_eq!(backlog.admit(&series_of_job("login", "second", 100)), 0);
    assert_eq!(backlog.admit(&series_of_job("shop", "new", 100)), 100);
}

#[tokio::test]
async fn a_large_job_of_a_record_gets_its_series_last() {
    let mut backlog = Backlog::at(90);
    assert_eq!(backlog.admit(&[series_of_job("login", "new", 480), series_of_job("shop", "new", 60)].concat()), 500);
    let refused = &backlog.unapplied[0].refusals[0].2;
    assert!(refused.iter().all(|position| *position < 480), "{refused:?}");
}

#[tokio::test]
async fn a_leader_never_gives_away_more_than_is_free() {
    let mut backlog = Backlog::at(96);
    assert_eq!(backlog.admit(&series_of_job("login", "new", 250)), 250);
    assert_eq!(backlog.admit(&series_of_job("shop", "new", 200)), 150);
}

#[tokio::test]
async fn a_culprit_gets_the_memory_that_others_have_lost_only_if_it_then_fits() {
    for (offered, admitted) in [(15_000, 0), (8_300, 300)] {
        let mut node = Node::new();
        let exploding = series("eu", "logins", "new", offered);
        assert_eq!(node.offer(&exploding).0, offered - 8_000);
        node.wait(SEARCH_INTERVAL);
        // The series of the other site have ended, and are dropped.
        node.head = Head::new(HeadLimits::default());
        let tracker = std::mem::take(&mut node.tracker);
        node.offer(&[series("eu", "up", "old", 1), series("eu", "orders", "old", 499)].concat());
        node.offer(&exploding[..8_000]);
        node.tracker = tracker;
        node.wait(SEARCH_INTERVAL);
        assert_eq!(node.offer(&exploding).0, offered - 8_000 - admitted);
    }
}

#[tokio::test]
async fn the_series_of_alerts_are_not_named_as_the_cause() {
    let mut node = Node::new();
    let metrics = [("errors", 3_000), ("ALERTS", 3_100), ("ALERTS_FOR_STATE", 3_100)];
    let (_, reason) = node.offer(&metrics.map(|(metric, count)| series("eu", metric, "new", count)).concat());
    assert!(reason.contains("the metric errors of the job"), "{reason}");
}

#[tokio::test]
async fn one_huge_record_does_not_get_the_reserve() {
    let mut node = Node::new();
    assert_eq!(node.offer(&series("eu", "logins", "new", 20_000)).0, 12_000);
}

#[tokio::test]
async fn further_culprits_leave_some_of_the_reserve() {
    let mut node = Node::new();
    for metric in ["logins", "user:logins:rate", "visits"] {
        assert!(node.explode("eu", metric).contains(&format!("the metric {metric} ")));
    }
    assert_eq!(node.offer(&series("us", "orders", "new", 90)).0, 0);
}

#[tokio::test]
async fn a_release_that_reaches_a_second_site_is_stopped_at_all_sites() {
    let mut node = Node::new();
    node.explode("eu", "logins");
    node.explode("us", "logins");
    assert_eq!(node.tracker.culprits.len(), 1);
    assert_eq!(node.offer(&series("asia", "logins", "new", 100)).0, 100);
}

#[tokio::test]
async fn a_restart_or_another_leader_does_not_open_the_reserve() {
    let mut node = Node::new();
    node.explode("eu", "logins");
    let found = vec![node.tracker.culprits[0].names.clone()];
    node.tracker = Tracker::new(found.clone(), node.now);
    assert_eq!(node.offer(&series("eu", "logins", "new", 10)).0, 10);

    node.tracker = Tracker::default();
    node.tracker.follow_neighbours(&found);
    node.explode("eu", "logins");
    node.wait(Duration::from_secs(5));
    node.tracker.follow_neighbours(&[]);
    assert_eq!(node.offer(&series("eu", "logins", "new", 10)).0, 10, "the former leader has stopped reporting");
    assert_eq!(node.head.series_count(), CAPACITY * 9 / 10);
}

#[tokio::test]
async fn a_culprit_is_one_until_it_has_lost_its_growth() {
    let mut node = Node::new();
    node.explode("eu", "logins");
    node.wait(2 * sketch::MEMORY);
    assert_eq!(node.tracker.culprits.len(), 1, "its series are still in the heads");
    node.head = Node::new().head;
    node.wait(Duration::from_secs(5));
    assert!(node.tracker.culprits.is_empty());
}

#[tokio::test]
async fn series_that_a_replica_loads_are_no_growth() {
    let mut node = Node::new();
    node.is_loaded = false;
    node.count();
    let tracker = std::mem::take(&mut node.tracker);
    node.is_loaded = true;
    node.explode("eu", "logins");
    node.tracker = tracker;
    assert_eq!(node.offer(&series("eu", "logins", "new", 100)).0, 0);
}

#[tokio::test]
async fn a_site_that_grows_evenly_gets_the_whole_limit() {
    let mut node = Node::new();
    node.head = Head::new(HeadLimits::default());
    let mut reason = String::new();
    for pod in (0..120).map(|pod| format!("pod-{pod}")) {
        let page = [("up", 1), ("orders", 70), ("visits", 29)].map(|(metric, count)| series("eu", metric, &pod, count));
        reason = node.offer(&page.concat()).1;
    }
    assert_eq!(node.head.series_count(), CAPACITY);
    assert!(reason.contains("--storage.memory-limit"), "{reason}");
    node.wait(Duration::from_secs(5));
    assert!(node.tracker.culprits.is_empty() && node.tracker.refused.units() > 1000);
}

#[tokio::test]
async fn a_push_counts_with_its_parts_for_other_leaders() {
    for (copies, culprit_count) in [(1, 0), (3, 1)] {
        let mut node = Node::new();
        node.offer(&series("us", "orders", "more", 6900));
        node.offer(&series("us", "orders", "under pressure", 200));
        node.offer(&series("us", "orders", "near the reserve", 700));
        node.count();
        node.tracker.episode.as_mut().unwrap().census.renew_baseline();
        node.copies = copies;
        node.offer(&series("eu", "logins", "new", 400));
        assert_eq!(node.tracker.culprits.len(), culprit_count, "{copies} leaders");
    }
}

use super::*;
use crate::{NameHash, SERIES_BYTES, SampleShape, SeriesShape, charge};

/// The heads have room for this many series, so 100 series are one percent.
const LIMIT: u64 = 10_000;
const SEVERAL: Variety = Variety { has_tenants: true, has_sites: true, has_jobs: true };

/// Gives the tenant, the site, the job and the metric of the series with a number. The name 0 is [`NameHash::NEW`].
type Sender = fn(u64) -> [u64; 4];

const METRIC: Sender = |_| [1, 1, 1, 1];
const METRIC_AT_ALL_SITES: Sender = |number| [1, 1 + number % 40, 1, 1];
const METRIC_OF_ALL_JOBS: Sender = |number| [1, 1, 1 + number % 40, 1];
const NEW_METRICS: Sender = |_| [1, 1, 1, 0];
const JOB: Sender = |number| [1, 1, 1, 1 + number % 50];
const JOB_AT_ALL_SITES: Sender = |number| [1, 1 + number % 41, 1, 1 + number % 50];
const NEW_JOBS: Sender = |number| [1, 1, 0, 1 + number % 50];
const SITE: Sender = |number| [1, 1, 1 + number % 41, 1 + number % 50];
const TENANT: Sender = |number| [1, 1 + number % 37, 1 + number % 41, 1 + number % 50];

const OTHER_METRIC: Sender = |_| [1, 1, 1, 99];
const OTHER_JOB: Sender = |_| [1, 1, 99, 99];
const OTHER_SITE: Sender = |_| [1, 99, 1, 1];
const OTHER_TENANT: Sender = |_| [99, 1, 1, 1];

fn wanted(sender: Sender, number: u64) -> Wanted {
    let [tenant, site, job, metric] = sender(number).map(NameHash);
    let leaf = Scope { tenant, site: Some(site), job: Some(job), metric: Some(metric) };
    Wanted { leaf, charge: Charge::ORDINARY, kind: SeriesKind::Ordinary }
}

/// The heads of a node, with what its leader knows.
#[derive(Clone)]
struct Node {
    series: u64,
    own_growth: Growth,
    others_growth: Growth,
    replaced: Growth,
    variety: Variety,
}

impl Node {
    fn with_series(series: u64) -> Self {
        let (own_growth, others_growth, replaced) = Default::default();
        Self { series, own_growth, others_growth, replaced, variety: SEVERAL }
    }

    fn fill(&self) -> Fill {
        Fill { needed_bytes: self.series * SERIES_BYTES, limit_bytes: LIMIT * SERIES_BYTES }
    }

    fn decide(&mut self, wanted: &[Wanted]) -> Vec<Result<(), Refusal>> {
        let Self { own_growth, others_growth, replaced, variety, .. } = &*self;
        let decision =
            admit(Heads { fill: self.fill(), own_growth, others_growth, replaced, variety: *variety }, wanted);
        let admitted = wanted.iter().zip(&decision.verdicts).filter(|(_, verdict)| verdict.is_ok());
        self.series += admitted.map(|(series, _)| u64::from(series.charge.units())).sum::<u64>();
        self.own_growth.extend(decision.growth.iter());
        self.own_growth.bound();
        decision.verdicts
    }

    /// Offers series in records of 50, and returns how many were admitted.
    fn offer(&mut self, sender: Sender, count: u64) -> u64 {
        let before = self.series;
        for record in Vec::from_iter((0..count).map(|number| wanted(sender, number))).chunks(50) {
            self.decide(record);
        }
        self.series - before
    }

    fn free(&mut self, series: u64) {
        self.series -= series;
        self.own_growth = without_freed(&self.own_growth, self.fill(), self.variety);
    }
}

#[test]
fn an_explosion_stops_at_its_share_and_leaves_room_for_the_pods_of_others() {
    for (what, exploding, percent, quiet, pod_series) in [
        ("a label, beside another metric of its job", METRIC, 90, OTHER_METRIC, 300),
        ("a label, beside the same metric at another site", METRIC, 90, OTHER_SITE, 300),
        ("a label at all sites", METRIC_AT_ALL_SITES, 91, OTHER_METRIC, 250),
        ("a label of a library", METRIC_OF_ALL_JOBS, 94, OTHER_JOB, 150),
        ("an id in the name of a metric", NEW_METRICS, 90, OTHER_METRIC, 300),
        ("an id in `instance`", JOB, 92, OTHER_JOB, 200),
        ("an id in `instance`, beside the same job at another site", JOB, 92, OTHER_SITE, 200),
        ("an id in `instance` at all sites", JOB_AT_ALL_SITES, 94, OTHER_JOB, 150),
        ("an id in `job`", NEW_JOBS, 92, OTHER_JOB, 200),
        ("a site", SITE, 95, OTHER_SITE, 150),
        ("a tenant", TENANT, 96, OTHER_TENANT, 100),
    ] {
        let mut node = Node::with_series(LIMIT / 2);
        node.offer(exploding, LIMIT);
        assert!(node.series.abs_diff(percent * 100 + 25) <= 50, "{what}: {} series", node.series);
        assert_eq!(node.offer(quiet, pod_series), pod_series, "{what}");
        assert!(matches!(node.decide(&[wanted(exploding, 0)])[..], [Err(Refusal::OverShare(_))]), "{what}");
    }
}

#[test]
fn explosions_in_a_row_each_leave_two_thirds() {
    let mut node = Node::with_series(8_500);
    let senders = [METRIC, OTHER_JOB, OTHER_SITE, OTHER_TENANT];
    assert_eq!(senders.map(|sender| node.offer(sender, LIMIT)), [500, 333, 222, 148]);
}

#[test]
fn many_explosions_in_one_job_or_of_one_metric_leave_room_for_others() {
    for (what, is_of_one_job) in [("twelve metrics of a job", true), ("a metric at twelve sites", false)] {
        let mut node = Node::with_series(8_500);
        for number in 0..12 {
            let (Wanted { leaf, .. }, name) = (wanted(METRIC, 0), Some(NameHash(100 + number)));
            let leaf = if is_of_one_job { Scope { metric: name, ..leaf } } else { Scope { site: name, ..leaf } };
            for _ in 0..20 {
                node.decide(&[Wanted { leaf, ..wanted(METRIC, 0) }; 50]);
            }
        }
        assert_eq!(node.offer(OTHER_JOB, 100), 100, "{what}: {} series", node.series);
    }
}

#[test]
fn a_fleet_that_grows_evenly_gets_nearly_the_whole_limit_and_nobody_is_blamed() {
    let one_tenant = Variety { has_tenants: false, ..SEVERAL };
    let one_site = Variety { has_sites: false, ..one_tenant };
    for (sender, variety) in [(TENANT, one_tenant), (SITE, one_site), (JOB, Variety::default())] {
        let mut node = Node { variety, ..Node::with_series(0) };
        assert_eq!(node.offer(sender, 9_850), 9_850, "{variety:?}");
        node.offer(sender, LIMIT);
        assert!(node.series <= LIMIT, "{variety:?}");
        assert_eq!(node.decide(&[wanted(sender, 0)]), [Err(Refusal::Full)], "{variety:?}");
    }
}

#[test]
fn a_job_that_has_filled_the_heads_in_a_burst_gets_new_pods_during_an_explosion() {
    let mut node = Node::with_series(0);
    assert_eq!(node.offer(JOB, 8_900), 8_900);
    assert!(node.offer(OTHER_JOB, LIMIT) < 400);
    assert_eq!(node.offer(JOB, 150), 150);
}

#[test]
fn copies_take_nothing_from_the_reserve() {
    let mut node = Node::with_series(LIMIT / 2);
    node.offer(METRIC, LIMIT);
    node.series += LIMIT / 2;
    assert_eq!([node.offer(METRIC, LIMIT), node.offer(OTHER_SITE, 300)], [0, 300]);
}

#[test]
fn a_scope_gets_one_share_from_all_leaders_and_only_one_counts_if_they_give_it_at_once() {
    for (exploding, pod_series) in [(METRIC, 300), (JOB, 200), (SITE, 150)] {
        let mut first = Node::with_series(8_500);
        let share = first.offer(exploding, LIMIT);
        let mut second = Node { others_growth: first.own_growth.clone(), ..Node::with_series(first.series) };
        assert_eq!(second.offer(exploding, LIMIT), 0);

        first.others_growth = first.own_growth.iter().map(|(scope, bytes)| (scope, 2 * bytes)).collect();
        first.series += 2 * share;
        assert_eq!([first.offer(exploding, LIMIT), first.offer(OTHER_SITE, pod_series)], [0, pod_series]);
    }
}

#[test]
fn different_explosions_that_leaders_admit_in_the_same_instant_leave_room_for_others() {
    for senders in [[METRIC, OTHER_METRIC, OTHER_SITE], [JOB, NEW_JOBS, OTHER_SITE]] {
        let [mut first, others @ ..] = senders.map(|sender| {
            let mut node = Node::with_series(8_500);
            node.offer(sender, LIMIT);
            node
        });
        first.others_growth = others.iter().flat_map(|node| node.own_growth.iter()).collect();
        first.series += first.others_growth.total_bytes() / SERIES_BYTES;
        assert!(first.series >= LIMIT);
        assert_eq!([first.offer(OTHER_JOB, 80), first.offer(senders[0], LIMIT)], [80, 0]);
    }
}

#[test]
fn the_churn_of_others_gives_an_explosion_no_further_share() {
    let mut node = Node::with_series(8_500);
    node.offer(METRIC, LIMIT);
    for _ in 0..20 {
        assert_eq!(node.offer(OTHER_JOB, 100), 100);
        node.free(100);
        assert_eq!(node.offer(METRIC, 100), 0);
    }
    node.free(2_000);
    assert_eq!(node.offer(METRIC, LIMIT), 2_000, "the memory of its own ended series is free again");
}

#[test]
fn a_rollout_gets_a_third_of_the_reserve_beside_its_share() {
    for (sender, least_series) in [(JOB, 9_700), (METRIC, 9_450)] {
        let mut node = Node::with_series(0);
        node.offer(sender, 8_800);
        node.replaced = (0..4_000).map(|number| (wanted(sender, number).leaf, SERIES_BYTES)).collect();
        node.offer(sender, LIMIT);
        assert!((least_series..LIMIT).contains(&node.series), "{}", node.series);
        assert_eq!(node.offer(OTHER_JOB, 200), 200, "the ended series will be freed");
    }
}

#[test]
fn within_a_record_reports_and_small_metrics_come_first() {
    let mut record = vec![wanted(METRIC, 0); 2_000];
    record.extend([wanted(OTHER_METRIC, 0), Wanted { kind: SeriesKind::Report, ..wanted(METRIC, 0) }]);
    let verdicts = Node::with_series(8_000).decide(&record);
    assert_eq!(verdicts[1_999..], [Err(Refusal::OverShare(record[0].leaf)), Ok(()), Ok(())]);
}

#[test]
fn stored_series_grow_freely_until_a_twentieth_above_the_limit_and_then_by_their_share() {
    let of_cells = |cells| charge(SeriesShape { samples: SampleShape::Histogram { cells }, ..SeriesShape::default() });
    let growing = |sender, from, to: Charge| Wanted {
        charge: to.rise_from(from).unwrap(),
        kind: SeriesKind::Growing,
        ..wanted(sender, 0)
    };
    let two_buckets = growing(OTHER_JOB, of_cells(50), of_cells(52));
    let mut full = Node::with_series(8_500);
    full.offer(TENANT, 2_000);
    assert_eq!(full.decide(&[two_buckets; 100]), [Ok(()); 100], "new series have used up the tenant's share");

    for (what, from, to) in [("floats", Charge::ORDINARY, of_cells(1)), ("buckets", of_cells(1), of_cells(160))] {
        let mut node = Node::with_series(5_000);
        let exploding = growing(METRIC, from, to);
        let verdicts = node.decide(&[exploding; 300]);
        assert_eq!(verdicts.last(), Some(&Err(Refusal::OverShare(exploding.leaf))), "{what}");
        assert!((10_900..=11_000).contains(&node.series), "{what}: {}", node.series);
        assert_eq!(node.decide(&[two_buckets; 20]), [Ok(()); 20], "{what}");
        assert_eq!(node.offer(OTHER_METRIC, 300), 300, "a new pod after {what}");
    }
}

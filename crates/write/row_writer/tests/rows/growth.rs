//! Targets that are split while they are scraped, by one scraper, or by two with different numbers of parts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use distributor::{Delivery, Outgoing, PushedSeries};
use fake_shard::{FakeShard, Samples};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{Labels, RingName, TenantId};
use parking_lot::Mutex;
use proptest::prelude::*;
use proto::entry::record;
use row_writer::{PartOrder, Shipped, Sink, TargetRows, ship};
use tokio::sync::oneshot;

use crate::target::Target;

const INTERVAL_MS: i64 = 10_000;
/// A part has no more series than this, including five that report about the scrape itself.
const MOST: usize = 16;

/// A shard that processes records when the test requests it.
struct ManualShard {
    shard: FakeShard,
    queue: Mutex<Vec<(Outgoing, oneshot::Sender<Delivery>)>>,
}

impl ManualShard {
    fn new() -> Arc<Self> {
        Arc::new(Self { shard: FakeShard::default(), queue: Mutex::default() })
    }

    /// Delivers a waiting record. If its response is lost, the record is sent again.
    fn deliver(&self, choice: usize, is_lost: bool) -> bool {
        let mut queue = self.queue.lock();
        if queue.is_empty() {
            return false;
        }
        let at = choice % queue.len();
        let Some(record::Record::Scrape(scrape)) = &queue[at].0.record.record else { panic!("scrapers send scrapes") };
        let answer = self.shard.apply(scrape);
        if !is_lost {
            // Its sender waits for the rest of the test.
            queue.remove(at).1.send(Ok(answer)).unwrap();
        }
        true
    }
}

impl Sink for ManualShard {
    fn append(&self, records: Vec<Outgoing>) -> BoxFuture<'static, Vec<Delivery>> {
        let mut answers = Vec::new();
        for outgoing in records {
            let (sender, answer) = oneshot::channel();
            self.queue.lock().push((outgoing, sender));
            answers.push(answer);
        }
        async move { futures::future::join_all(answers).await.into_iter().map(Result::unwrap).collect() }.boxed()
    }

    fn push(&self, _: &TenantId, _: &RingName, _: &[PushedSeries]) -> BoxFuture<'static, Vec<Delivery>> {
        panic!("the pages of these tests have one sample of each series")
    }

    fn is_ready(&self) -> bool {
        true
    }
}

/// The state of one scraper.
struct Scraper {
    post: Arc<ManualShard>,
    target: Target,
    under_way: Vec<BoxFuture<'static, Vec<Shipped>>>,
}

impl Scraper {
    fn new(post: &Arc<ManualShard>) -> Self {
        let target = Target::new(7, INTERVAL_MS, TargetRows::with_max_part_series(MOST));
        Self { post: post.clone(), target, under_way: Vec::new() }
    }

    /// Sends a scrape: of a page with these series, or a failed one.
    fn scrape(&mut self, tick: i64, series: Option<&BTreeSet<u32>>) -> f64 {
        let tick_ms = tick * INTERVAL_MS;
        let result = series.map(|series| series.iter().map(|at| (labels(*at), tick as f64)).collect());
        let (shipments, added) = self.target.shipments(tick_ms, result);
        self.under_way.push(ship(self.post.clone(), shipments, self.target.layouts.part_order(tick_ms)));
        f64::from(added)
    }

    /// Handles responses.
    fn settle(&mut self) {
        let mut context = Context::from_waker(Waker::noop());
        let mut waiting = Vec::new();
        for mut scrape in std::mem::take(&mut self.under_way) {
            match scrape.poll_unpin(&mut context) {
                Poll::Ready(shipped) => shipped.iter().for_each(|one| self.target.layouts.on_shipped(one)),
                Poll::Pending => waiting.push(scrape),
            }
        }
        self.under_way = waiting;
    }

    /// Scrapes, and delivers all records.
    fn scrape_whole(&mut self, tick: i64, series: Option<&BTreeSet<u32>>) -> f64 {
        let added = self.scrape(tick, series);
        self.settle();
        while self.post.deliver(0, false) {
            self.settle();
        }
        assert!(self.under_way.is_empty());
        added
    }
}

/// One series in three is of a histogram, so that some series must stay in one part.
fn labels(at: u32) -> Labels {
    let number = at.to_string();
    let histogram = (at / 6).to_string();
    match at % 3 {
        0 => Labels::from_pairs([("__name__", "h_bucket"), ("le", &number), ("n", &histogram)]),
        _ => Labels::from_pairs([("__name__", "m"), ("n", &number)]),
    }
}

/// The series of each scrape, by tick; `None` if it failed.
type Scrapes = BTreeMap<i64, Option<BTreeSet<u32>>>;

/// What Prometheus would have stored of a series: a value for each page that has it, and a staleness marker where it
/// disappears.
fn expected(scrapes: &Scrapes, at: u32) -> Samples {
    let mut samples = Samples::new();
    for (tick, series) in scrapes {
        let is_there = series.as_ref().is_some_and(|series| series.contains(&at));
        if is_there {
            samples.push((tick * INTERVAL_MS, Some(*tick as f64)));
        } else if samples.last().is_some_and(|(_, last)| last.is_some()) {
            samples.push((tick * INTERVAL_MS, None));
        }
    }
    samples
}

#[track_caller]
fn check(post: &ManualShard, scrapes: &Scrapes) {
    let stored = post.shard.read();
    let all: BTreeSet<u32> = scrapes.values().flatten().flatten().copied().collect();
    for at in all {
        assert_eq!(stored[&labels(at).to_string()], expected(scrapes, at), "series {at}");
    }
    let up = &stored["up{instance=\"i7\"}"];
    let times: Vec<i64> = up.iter().map(|(time, _)| *time).collect();
    assert_eq!(times, scrapes.keys().map(|tick| tick * INTERVAL_MS).collect::<Vec<_>>());
    let values: Vec<_> = scrapes.values().map(|series| Some(f64::from(u8::from(series.is_some())))).collect();
    assert_eq!(up.iter().map(|(_, value)| *value).collect::<Vec<_>>(), values);
}

fn range(series: std::ops::Range<u32>) -> Option<BTreeSet<u32>> {
    Some(series.collect())
}

#[test]
fn a_target_with_timestamps_that_grows_during_an_outage_loses_no_sample() {
    let post = ManualShard::new();
    let mut scraper = Scraper::new(&post);
    scraper.target.has_timestamps = true;
    scraper.scrape_whole(1, range(0..5).as_ref());
    (2..=6).for_each(|tick| _ = scraper.scrape(tick, range(0..20).as_ref()));
    // The first scrape of the backlog is answered, while the second parts of the others still wait for their first ones.
    for choice in [0, 4] {
        post.deliver(choice, false);
        scraper.settle();
    }
    assert_eq!(scraper.under_way.len(), 4);
    scraper.scrape_whole(7, range(0..20).as_ref());
    let stored = post.shard.read();
    for at in 5..20 {
        let expected: Samples = (2..=7).map(|tick| (tick * INTERVAL_MS - 1_000, Some(tick as f64))).collect();
        assert_eq!(stored[&labels(at).to_string()], expected, "series {at}");
    }
    assert_eq!(scraper.target.layouts.part_order(8 * INTERVAL_MS), PartOrder::Together);
}

#[test]
fn rows_await_the_other_parts_until_each_part_is_stored() {
    let post = ManualShard::new();
    let mut scraper = Scraper::new(&post);
    let last_row_awaits_parts = || match &post.queue.lock().last().unwrap().0.record.record {
        Some(record::Record::Scrape(scrape)) => scrape.awaits_other_parts,
        _ => panic!("scrapers send scrapes"),
    };
    scraper.scrape(1, range(0..5).as_ref());
    assert!(!last_row_awaits_parts(), "the target has one part");
    post.deliver(0, false);
    scraper.settle();
    for (tick, page) in [(2, range(0..20)), (3, range(0..20)), (4, None)] {
        scraper.scrape(tick, page.as_ref());
        assert!(last_row_awaits_parts(), "tick {tick}");
        // Only the shard of part 0 answers.
        let newest = post.queue.lock().len() - 1;
        post.deliver(newest, false);
        scraper.settle();
    }
    scraper.scrape_whole(5, range(0..20).as_ref());
    scraper.scrape(6, range(0..20).as_ref());
    assert!(!last_row_awaits_parts());
}

#[test]
fn a_new_scraper_awaits_the_parts_that_the_shard_has_told_it_of() {
    let post = ManualShard::new();
    Scraper::new(&post).scrape_whole(1, range(0..20).as_ref());
    for (tick, page) in [(2, range(0..5)), (3, None)] {
        let mut restarted = Scraper::new(&post);
        restarted.scrape(tick, page.as_ref());
        post.deliver(0, false);
        restarted.settle();
        let Some(record::Record::Scrape(repeated)) = post.queue.lock()[0].0.record.record.clone() else {
            panic!("scrapers send scrapes")
        };
        assert!(repeated.parts > 1 && repeated.awaits_other_parts, "tick {tick}: {repeated:?}");
        while post.deliver(0, false) {
            restarted.settle();
        }
    }
}

/// Scrapes all pages in order; at the positions in `changes`, a new scraper takes over.
#[track_caller]
fn check_pages(pages: &[Option<BTreeSet<u32>>], changes: &[usize]) {
    let post = ManualShard::new();
    let mut scraper = Scraper::new(&post);
    let mut scrapes = Scrapes::new();
    for (at, page) in pages.iter().enumerate() {
        if changes.contains(&at) {
            scraper = Scraper::new(&post);
        }
        let tick = at as i64 + 1;
        scrapes.insert(tick, page.clone());
        scraper.scrape_whole(tick, page.as_ref());
        check(&post, &scrapes);
    }
}

#[test]
fn series_continue_when_their_target_is_split_and_end_when_they_disappear() {
    // Grows, loses some just then, fails, shrinks, grows further.
    let page = |range: std::ops::Range<u32>| Some(range.collect());
    check_pages(&[page(0..10), page(2..40), page(2..40), None, page(0..40), page(0..5), page(0..90), page(3..7)], &[]);
    check_pages(&[page(0..10), None, page(4..90), page(4..90)], &[]);
}

#[test]
fn new_scrapers_keep_the_number_of_parts() {
    let page = range;
    // Fewer series than before, for which one part would do.
    check_pages(&[page(0..40), page(0..40), page(0..9), page(1..9), page(0..40), page(0..90)], &[2]);
    // Its first scrape fails, and the next one has more or fewer series than ever before.
    check_pages(&[page(0..40), None, page(0..40), page(0..3), None], &[1, 3, 4]);
    check_pages(&[page(0..8), page(0..90), page(0..8), page(0..8), page(0..90)], &[1, 2, 3]);
}

#[test]
fn moved_series_are_not_reported_as_added() {
    let post = ManualShard::new();
    let mut scraper = Scraper::new(&post);
    let mut added = |tick, series| scraper.scrape_whole(tick, range(series).as_ref());
    assert_eq!([added(1, 0..8), added(2, 0..40), added(3, 0..40), added(4, 0..41)], [8.0, 32.0, 0.0, 1.0]);
}

/// An event while two scrapers have the target.
#[derive(Clone, Debug)]
enum Step {
    /// This scraper scrapes at its next tick.
    Scrape(usize),
    /// A record is delivered; its response may be lost.
    Deliver { choice: usize, is_lost: bool },
    /// The scraper crashes, and another one replaces it. Its sent records may still be delivered.
    Die(usize),
}

fn steps(may_die: bool, may_lose: bool) -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        4 => (0..2usize).prop_map(Step::Scrape),
        12 => (any::<usize>(), 0..8u8).prop_map(move |(choice, lost)| Step::Deliver { choice, is_lost: lost == 0 && may_lose }),
        u32::from(may_die) => (0..2usize).prop_map(Step::Die),
    ];
    prop::collection::vec(step, 0..150)
}

fn pages() -> impl Strategy<Value = Vec<BTreeSet<u32>>> {
    let page = (0..90u32, prop::collection::btree_set(0..90u32, 0..20));
    let page = page.prop_map(|(count, missing)| (0..count).filter(|at| !missing.contains(at)).collect());
    prop::collection::vec(page, 1..40)
}

/// Runs all steps. Returns the shard and the scraped series.
fn run_steps(pages: &[BTreeSet<u32>], steps: Vec<Step>) -> (Arc<ManualShard>, BTreeMap<i64, BTreeSet<u32>>) {
    let post = ManualShard::new();
    let mut scrapers = [Scraper::new(&post), Scraper::new(&post)];
    let mut dead = Vec::new();
    let mut ticks = [0i64; 2];
    let mut scraped = BTreeMap::new();
    for step in steps {
        match step {
            Step::Scrape(which) => {
                ticks[which] += 1;
                let page = &pages[ticks[which] as usize % pages.len()];
                scraped.insert(ticks[which], page.clone());
                scrapers[which].scrape(ticks[which], Some(page));
            }
            Step::Deliver { choice, is_lost } => drop(post.deliver(choice, is_lost)),
            Step::Die(which) => dead.push(std::mem::replace(&mut scrapers[which], Scraper::new(&post))),
        }
        scrapers.iter_mut().for_each(Scraper::settle);
    }
    while post.deliver(0, false) {
        scrapers.iter_mut().for_each(Scraper::settle);
    }
    assert!(scrapers.iter().all(|scraper| scraper.under_way.is_empty()), "all records are acknowledged");
    (post, scraped)
}

/// Checks that every value matches its page and is stored once, and that every staleness marker is of a series that is not on
/// its page.
fn check_samples(pages: &[BTreeSet<u32>], steps: Vec<Step>) -> Result<(), TestCaseError> {
    let (post, scraped) = run_steps(pages, steps);
    let mut stored = post.shard.read();
    let log = post.shard.take_log();
    let said = |time: i64| -> Vec<String> {
        let lines = log.iter().enumerate().filter(|(_, (scrape, _))| scrape.tick_ms == time || scrape.part == 0);
        lines
            .map(|(at, (it, outcome))| format!("{at}: {} part {} of {}: {outcome:?}", it.tick_ms, it.part, it.parts))
            .collect()
    };
    for at in 0..90 {
        let samples = stored.remove(&labels(at).to_string()).unwrap_or_default();
        let mut seen = BTreeSet::new();
        for (time, value) in samples {
            let is_there = scraped[&(time / INTERVAL_MS)].contains(&at);
            prop_assert_eq!(value, is_there.then_some((time / INTERVAL_MS) as f64), "series {} at {}", at, time);
            prop_assert!(value.is_none() || seen.insert(time), "series {} twice at {}: {:#?}", at, time, said(time));
        }
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn no_sample_is_stored_twice_and_no_series_ends_wrongly(pages in pages(), steps in steps(false, false)) {
        check_samples(&pages, steps)?;
    }

    #[test]
    fn no_sample_is_stored_twice_when_responses_are_lost(pages in pages(), steps in steps(false, true)) {
        check_samples(&pages, steps)?;
    }

    #[test]
    fn no_sample_is_stored_twice_when_scrapers_crash(pages in pages(), steps in steps(true, false)) {
        check_samples(&pages, steps)?;
    }

    #[test]
    fn no_sample_is_missing_with_two_scrapers(pages in pages(), steps in steps(false, false)) {
        let (post, scraped) = run_steps(&pages, steps);
        let stored = post.shard.read();
        for (tick, series) in scraped {
            for at in series {
                let samples = &stored[&labels(at).to_string()];
                prop_assert!(samples.contains(&(tick * INTERVAL_MS, Some(tick as f64))), "series {} at tick {}", at, tick);
            }
        }
    }
}

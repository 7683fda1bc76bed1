//! Runs the processes of a plan, and injects its faults.

use std::sync::Arc;
use std::time::Duration;

use model::{Matcher, TenantId};
use ruler::Ruler;
use rules::Group;
use stdx::ByteSize;

use super::agent::Agent;
use super::dice::Dice;
use super::memory::Stored;
use super::page::Page;
use super::plan::{LinkFault, OtherSender, Plan, RULERS_START_MS, RulerFault, SITE, Sender, SiteKind};
use super::rule_set::RuleSet;
use super::sent::Sent;
use super::timeline::{STEP_MS, Timeline, UNDER_WAY_MS};
use crate::rulers::fleet::{Fleet, GATEWAY, START_MS, SiteScraper, behind_gateway};
use crate::rulers::process::config;
use crate::rulers::site_model::SCRAPE_INTERVAL;
use crate::scrapers::Host;
use crate::{Line, Outsider, Place, virtual_clock};

/// The machine that sends the samples of a ring that trails at some time.
const SAMPLES: &str = "ring-samples";
/// The machine of the second scraper of a ring.
const SECOND: &str = "ring-second";
const BYTES_PER_SECOND: u64 = 1_000_000;
/// How long a ring may take to connect again. That fails while its link is slower than its scrapes.
const CONNECT_MS: i64 = 4_000;
/// Short, so that an alert that is not sent again expires within an outage.
pub(super) const RESEND_DELAY: Duration = Duration::from_secs(5);
/// How long a ruler that hands over runs beside its successor, and how long it may then take.
const HAND_OVER: Duration = Duration::from_secs(2);

/// What a run leaves to be judged.
pub(super) struct Observed<'a> {
    pub(super) timeline: Timeline<'a>,
    pub(super) stored: Stored,
    pub(super) sent: Sent,
}

struct Run<'a> {
    fleet: &'a Fleet,
    plan: &'a Plan,
}

pub(super) async fn run<'a>(fleet: Fleet, plan: &'a Plan, rules: &RuleSet, dice: &Dice) -> Observed<'a> {
    let run = Run { fleet: &fleet, plan };
    let line = Line::new(BYTES_PER_SECOND, plan.latency);
    fleet.world.wires.lay(if plan.has_trailing() { SAMPLES } else { Sender::Ring.name() }, GATEWAY, &line);
    fleet.world.wires.lay(SECOND, GATEWAY, &line);
    let page_of = |sender| Arc::new(Page::generate(dice, sender, plan, fleet.world.clock.clone()));
    let page = page_of(Sender::Ring);
    let machines: &[&str] = match plan.site {
        SiteKind::OneScraper => &[Sender::Ring.name()],
        SiteKind::TwoScrapers => &[Sender::Ring.name(), SECOND],
        SiteKind::Pushing => &[],
    };
    let mut scrapers: Vec<_> =
        machines.iter().map(|name| run.start_scraper(Sender::Ring, name, page.clone())).collect();
    scrapers.extend(plan.other.map(|_| run.start_scraper(Sender::Other, Sender::Other.name(), page_of(Sender::Other))));
    let (delivered_ms, rulers, (), ()) = tokio::join!(
        run.watch_delivery(),
        run.run_rulers(rules.groups()),
        run.disturb_link(&line),
        run.push(&page, dice)
    );
    let stored = Stored::new(fleet.read(Matcher::equal("cluster", SITE)).await.unwrap());
    let sent = Sent::new(&fleet.alertmanager.take());
    fleet.stop(rulers, scrapers).await;
    Observed { timeline: Timeline::new(plan, delivered_ms), stored, sent }
}

impl Run<'_> {
    fn start_scraper(&self, sender: Sender, machine: &str, page: Arc<Page>) -> SiteScraper {
        let (clock, name) = (&self.fleet.world.clock, sender.name());
        let is_central = sender == Sender::Other && self.plan.other == Some(OtherSender::Centre);
        let place = if is_central { Place::default() } else { behind_gateway(name) };
        let samples_from = (sender == Sender::Ring && self.plan.has_trailing()).then_some(SAMPLES);
        let delivery = distributor::Config { batch: ByteSize(1), ..distributor::Config::default() };
        let host = Host {
            name: machine,
            clock: virtual_clock(clock.wall_ms() + self.plan.ahead_ms(sender)),
            samples_from,
            delivery,
        };
        self.fleet.start_scraper(host, &place, SITE, name, self.plan.targets(sender), page)
    }

    /// Runs the agent of a pushing site.
    async fn push(&self, page: &Page, dice: &Dice) {
        if self.plan.site == SiteKind::Pushing {
            let (process, receiver) = self.fleet.start_receiver();
            // A receiver refuses pushes until it knows the shards.
            process.client.reached(1).await;
            Agent::generate(dice, self.plan, page).run(&receiver, self.plan, &self.fleet.world.clock).await;
            process.stop().await;
        }
    }

    async fn sleep_until(&self, time_ms: i64) {
        let clock = &self.fleet.world.clock;
        clock.sleep(Duration::from_millis((START_MS + time_ms - clock.wall_ms()).max(0).unsigned_abs())).await;
    }

    /// Measures the delivered time of each step in the storage, so that it does not depend on what the ring reports.
    async fn watch_delivery(&self) -> Vec<i64> {
        let (mut delivered_ms, mut missing_ms) = (Vec::new(), RULERS_START_MS);
        for now_ms in (0..=self.plan.end_ms).step_by(STEP_MS as usize) {
            self.sleep_until(now_ms).await;
            let contact_ms = self.plan.cut_at(now_ms).map_or(now_ms, |cut| cut.start);
            if missing_ms <= now_ms && now_ms - contact_ms < STEP_MS {
                missing_ms = self.first_missing_scrape_ms().await;
            }
            delivered_ms.push(contact_ms.min(missing_ms));
        }
        let current_ms = SCRAPE_INTERVAL.as_millis() as i64 + UNDER_WAY_MS;
        assert!(self.plan.end_ms - missing_ms < current_ms, "the scrape of {missing_ms} has not arrived");
        delivered_ms
    }

    async fn first_missing_scrape_ms(&self) -> i64 {
        let interval_ms = SCRAPE_INTERVAL.as_millis() as i64;
        let up = self.fleet.read(Matcher::equal("__name__", "up")).await.unwrap();
        let of_ring = up.iter().filter(|(labels, _)| labels.value("job") == Sender::Ring.name());
        let last_before_gap = |scrapes: &[(i64, f64)]| {
            scrapes.chunk_by(|a, b| b.0 - a.0 < interval_ms * 3 / 2).next()?.last().map(|it| it.0)
        };
        let delivered_ms = of_ring.filter_map(|(_, scrapes)| last_before_gap(scrapes)).min().unwrap();
        // The queue of an agent may stop between the `up` of its own target and an earlier sample of another one.
        let exact_ms = if self.plan.site == SiteKind::Pushing { delivered_ms } else { delivered_ms + interval_ms };
        exact_ms - START_MS - self.plan.ahead_ms(Sender::Ring)
    }

    async fn disturb_link(&self, line: &Line) {
        let wires = &self.fleet.world.wires;
        let links =
            [Sender::Ring.name(), SECOND, SAMPLES].map(|machine| [(machine, GATEWAY), (GATEWAY, machine)]).concat();
        for (range, fault) in &self.plan.link_faults {
            self.sleep_until(range.start).await;
            match fault {
                LinkFault::Cut => {
                    links.iter().for_each(|(from, to)| wires.cut(from, to));
                    self.sleep_until(range.end).await;
                    links.iter().for_each(|(from, to)| wires.restore(from, to));
                }
                LinkFault::Trailing { by_ms } => {
                    // The ring delivers at a third of the speed of time until it is far enough behind, and then keeps its distance.
                    let slow_ms = range.start + CONNECT_MS;
                    for (intervals, until_ms) in [(1, slow_ms), (3, slow_ms + by_ms * 3 / 2), (1, range.end)] {
                        line.set_delay(intervals * SCRAPE_INTERVAL);
                        self.sleep_until(until_ms).await;
                    }
                    line.set_delay(self.plan.latency);
                }
            }
        }
    }

    /// Returns the rulers that run after the last fault.
    async fn run_rulers(&self, groups: Vec<Group>) -> Vec<(Outsider, Ruler)> {
        let start = |name: u64, number: u64| {
            let config = ruler::Config {
                incarnation: number + 1,
                resend_delay: RESEND_DELAY,
                ..config(name, &TenantId::default())
            };
            (name, self.fleet.start_ruler(config, self.plan.engine_options(), groups.clone()))
        };
        self.sleep_until(RULERS_START_MS).await;
        let mut rulers: Vec<_> = (0..self.plan.ruler_count).map(|number| start(number, number)).collect();
        for (number, (time_ms, fault)) in (self.plan.ruler_count..).zip(&self.plan.ruler_faults) {
            self.sleep_until(*time_ms).await;
            let (name, (process, ruler)) = rulers.remove(0);
            if *fault == RulerFault::HandOver {
                rulers.push(start(number, number));
                self.fleet.world.clock.sleep(HAND_OVER).await;
                ruler.drain(HAND_OVER).await;
                process.stop().await;
            } else {
                process.stop().await;
                rulers.push(start(if *fault == RulerFault::Restart { name } else { number }, number));
            }
        }
        rulers.into_iter().map(|(_, running)| running).collect()
    }
}

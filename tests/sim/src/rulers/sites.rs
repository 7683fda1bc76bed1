//! Sites behind a gateway, with divided rule groups. The link of one is cut, that of another is slowed, a third sends duplicates, and
//! rulers are killed and added. Afterwards the results of each site must be those of [the model](super::site_model).

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use engine::EngineOptions;
use futures::future::BoxFuture;
use http_client::{Body, HttpError, Outgoing, Transport};
use model::{Matcher, TenantId};
use ruler::Ruler;
use serde_json::Value;
use stdx::{Clock, Instant};

use super::fleet::{Fleet, GATEWAY, SiteScraper, Storage, behind_gateway};
use super::process::{INTERVAL, WAIT, config, parse};
use super::site_model::{self, RULES, Troubles};
use crate::scrapers::Host;
use crate::time::block_on;
use crate::{Line, Outsider, World};

const CUT: &str = "cut";
const SLOW: &str = "slow";
const TWICE: &str = "twice";
const HEALTHY: &str = "healthy";
const SITES: [&str; 4] = [CUT, SLOW, TWICE, HEALTHY];
const RULERS: u64 = 3;

/// The times before the faults, with them, and after them.
const START_UP: Duration = Duration::from_secs(45);
const FAULTS: Duration = Duration::from_secs(120);
const CATCH_UP: Duration = Duration::from_secs(45);
const RESEND_DELAY: Duration = Duration::from_secs(10);
/// How long after its tick a result of a site with a healthy link may be missing: until a ruler has taken over from a killed one.
const TAKE_OVER: Duration = Duration::from_secs(5);

/// The most that the slow link adds to the time of a packet.
const LONGEST_DELAY: Duration = Duration::from_secs(8);
/// The line that is cut needs seconds for a backlog.
const THIN_BYTES_PER_SECOND: u64 = 3_000;
/// How long after the end of its condition an alert may still be sent first, in ms: a scrape, a tick with its wait, and a change of rulers.
const STARTS_WITHIN_MS: i64 = 17_000;

/// The page of a site.
#[derive(Debug)]
struct Page {
    clock: Clock,
    site: &'static str,
}

impl Transport for Page {
    fn round_trip(&self, _: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        crate::scrapers::respond("text/plain", site_model::page(self.clock.wall_ms(), self.site == TWICE))
    }
}

struct Sites {
    fleet: Fleet,
}

/// Runs the sites with the faults of a seed.
///
/// # Errors
/// The first difference from the model.
pub fn simulate_sites(seed: u64) -> Result<()> {
    block_on(seed, run(seed))
}

async fn run(seed: u64) -> Result<()> {
    let sites = Sites { fleet: Fleet::start(seed, Storage::Busy).await };
    let World { clock, wires, .. } = &sites.fleet.world;
    wires.lay(CUT, GATEWAY, &Line::new(THIN_BYTES_PER_SECOND, Duration::from_millis(20)));
    let scrapers = SITES.map(|site| sites.start_scraper(site));
    let mut rulers: Vec<_> = (0..RULERS).map(|number| sites.start_ruler(number)).collect();
    clock.sleep(START_UP).await;

    let (since_ms, until) = (clock.wall_ms(), clock.now() + FAULTS);
    let (on_time, ..) = tokio::join!(
        sites.watch_healthy_links(until),
        sites.cut_link(until),
        sites.slow_link(until),
        sites.replace_rulers(&mut rulers, until)
    );
    let range = since_ms..clock.wall_ms() + 2 * INTERVAL.as_millis() as i64;
    clock.sleep(CATCH_UP).await;
    let outcome = on_time.and(sites.check(range).await);
    sites.fleet.stop(rulers, scrapers.into()).await;
    outcome
}

impl Sites {
    fn start_scraper(&self, site: &'static str) -> SiteScraper {
        let clock = self.fleet.world.clock.clone();
        let page = Arc::new(Page { clock: clock.clone(), site });
        self.fleet.start_scraper(Host::new(site, clock), &behind_gateway(site), site, "job", &["target:80"], page)
    }

    fn start_ruler(&self, number: u64) -> (Outsider, Ruler) {
        let config = ruler::Config { resend_delay: RESEND_DELAY, ..config(number, &TenantId::default()) };
        self.fleet.start_ruler(config, EngineOptions::default(), parse(RULES))
    }

    /// Waits for a random number of seconds. Returns whether there is time for another fault.
    async fn pause(&self, least_s: u64, most_s: u64, until: Instant) -> bool {
        let World { clock, rng, .. } = &self.fleet.world;
        let pause = rng.duration(Duration::from_secs(least_s), Duration::from_secs(most_s));
        clock.sleep_until(until.min(clock.now() + pause)).await;
        clock.now() < until
    }

    async fn cut_link(&self, until: Instant) {
        let links = [(CUT, GATEWAY), (GATEWAY, CUT)];
        // Every second return is too short for the backlog.
        let mut longest_returns_s = [30, 2].into_iter().cycle();
        while let Some(longest_s) = longest_returns_s.next()
            && self.pause(1, longest_s, until).await
        {
            links.iter().for_each(|(from, to)| self.fleet.world.wires.cut(from, to));
            self.pause(15, 60, until).await;
            links.iter().for_each(|(from, to)| self.fleet.world.wires.restore(from, to));
        }
    }

    async fn slow_link(&self, until: Instant) {
        let World { wires, rng, .. } = &self.fleet.world;
        while self.pause(1, 20, until).await {
            wires.slow(SLOW, GATEWAY, rng.duration(Duration::from_millis(500), LONGEST_DELAY));
            self.pause(15, 60, until).await;
            wires.speed_up(SLOW, GATEWAY);
        }
    }

    async fn replace_rulers(&self, rulers: &mut Vec<(Outsider, Ruler)>, until: Instant) {
        for number in RULERS.. {
            if !self.pause(10, 50, until).await {
                return;
            }
            rulers.remove(0).0.stop().await;
            self.pause(1, 10, until).await;
            rulers.push(self.start_ruler(number));
        }
    }

    /// Checks that the troubles of other sites delay no tick of those with healthy links.
    async fn watch_healthy_links(&self, until: Instant) -> Result<()> {
        while self.pause(1, 2, until).await {
            let now_ms = self.fleet.world.clock.wall_ms();
            let recorded = self.fleet.read(Matcher::equal("__name__", site_model::PRESENT)).await?;
            for site in [TWICE, HEALTHY] {
                let of_site = recorded.iter().filter(|(labels, _)| labels.value("cluster") == site);
                let newest_ms = of_site.filter_map(|(_, samples)| Some(samples.last()?.0)).max().unwrap_or(0);
                let is_on_time = now_ms - newest_ms <= (INTERVAL + WAIT + TAKE_OVER).as_millis() as i64;
                ensure!(is_on_time, "at {now_ms}, the last result of site {site} is that of {newest_ms}");
            }
        }
        Ok(())
    }

    async fn check(&self, range: Range<i64>) -> Result<()> {
        let sent = self.fleet.alertmanager.take();
        for site in SITES {
            let stored = self.fleet.read(Matcher::equal("cluster", site)).await?;
            let delay = if site == SLOW { LONGEST_DELAY } else { Duration::ZERO };
            site_model::check(&stored, &range, &Troubles { sends_duplicates: site == TWICE, delay })
                .and_then(|()| check_keeps_firing(&sent, site, &range))
                .with_context(|| format!("site {site}"))?;
        }
        // The alerts of a site that trails start with its delay.
        [CUT, TWICE, HEALTHY].into_iter().try_for_each(|site| check_starts(&sent, site))
    }
}

/// When each message about an alert of a site arrived, and the end that it has, in ms.
fn messages(sent: &[(i64, Value)], name: &str, site: &str) -> Vec<(i64, i64)> {
    let is_wanted = |alert: &Value| alert["labels"]["alertname"] == name && alert["labels"]["cluster"] == site;
    let end_of = |alert: &Value| go_compat::parse_rfc3339(alert["endsAt"].as_str().unwrap()).unwrap();
    sent.iter().filter(|(_, alert)| is_wanted(alert)).map(|(arrived_ms, alert)| (*arrived_ms, end_of(alert))).collect()
}

/// Checks that Alertmanager has had the alert that always fires throughout a range of ms.
fn check_keeps_firing(sent: &[(i64, Value)], site: &str, range: &Range<i64>) -> Result<()> {
    let mut until_ms = range.start;
    for (arrived_ms, ends_ms) in messages(sent, "Always", site) {
        ensure!(arrived_ms <= until_ms.max(range.start), "its alert has ended at {until_ms}");
        until_ms = ends_ms;
    }
    ensure!(until_ms > range.end, "its alert has ended at {until_ms}");
    Ok(())
}

/// Checks that neither a backlog nor a catch-up has started an alert whose condition had ended.
fn check_starts(sent: &[(i64, Value)], site: &str) -> Result<()> {
    let mut until_ms = 0;
    for (arrived_ms, ends_ms) in messages(sent, "Now", site) {
        let is_start = until_ms <= arrived_ms && arrived_ms < ends_ms;
        let is_due = site_model::holds_within(arrived_ms - STARTS_WITHIN_MS..arrived_ms);
        ensure!(!is_start || is_due, "site {site}: an alert started at {arrived_ms}, after the end of its condition");
        until_ms = ends_ms;
    }
    ensure!(until_ms > 0, "site {site}: the alert Now was never sent");
    Ok(())
}

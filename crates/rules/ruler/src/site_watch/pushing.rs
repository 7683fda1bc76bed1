//! Reports a pushing site as a ring whose lease is its stored `up`: docs/adr/0023-rules-by-site.md.
//!
//! A site that is on time is read only when it would become late, and a late site every second.

mod reading;
mod saving;
mod site;
mod target;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, NodeState};
use cluster_status::{PushOutage, PushingSites};
use futures::StreamExt;
use futures::future::OptionFuture;
use futures::stream::FuturesUnordered;
use model::Timestamp;
use proto::meta::{LatePeriod, LateRing};
use tokio::sync::watch;

use self::reading::{ReadError, Reading};
use self::site::Site;
use super::listing::{Listed, is_scraped_centrally};
use super::report::{Names, Pushing};
use crate::services::Services;
use crate::time::between;
use crate::waits::backlog;

/// The name of a site's ring begins with this. No ring of scrapers has such a name.
const RING_PREFIX: &str = "push:";
/// How long the first reading may delay the start of groups.
const START_LIMIT: Duration = Duration::from_secs(2);
/// The pause before a failed request is repeated while storage or meta is away.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// The pause before a request is repeated that has failed although storage and meta are there. It is also the longest pause after a
/// slow reading.
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
/// A late site is read again after at least this many times as long as its reading took.
const PAUSE_PER_WORK: u32 = 5;
/// Sites that are due within this time share the readings of those that are due now.
const EARLY: Duration = Duration::from_millis(900);
/// The most sites in one reading, and how far apart the starts of their ranges may be.
const READING_SITES: usize = 100;
const READING_SPREAD: Duration = Duration::from_secs(300);
/// The most readings at a time. Those that go back further than `RECENT` get half of them, because they may wait for the bucket.
const MOST_READINGS: usize = 4;
const RECENT: Duration = Duration::from_secs(3600);

/// The site of a ring in [`Pushing`]; `None` for a ring of scrapers.
pub(super) fn site_of_ring(ring: &str) -> Option<&str> {
    ring.strip_prefix(RING_PREFIX)
}

/// Keeps `published` current. Never returns.
pub(super) async fn follow(
    services: &Services,
    mut states: watch::Receiver<Arc<ClusterState>>,
    listed: watch::Receiver<Option<Listed>>,
    published: watch::Sender<Option<Pushing>>,
) {
    let publish_none = || published.send_if_modified(|known| known.replace(Pushing::default()).is_none());
    if services.sites.late_limit.is_zero() {
        publish_none();
        return std::future::pending().await;
    }
    drop(states.wait_for(|state| state.version > 0).await);
    let backlog = &services.storage.outage.backlog;
    backlog.set_pushes_pending(true);
    let mut backoff = stdx::Backoff::up_to(RETRY_PAUSE);
    let saved = loop {
        match saving::load(&services.alert_store).await {
            Ok((_, saved)) => break saved,
            Err(error) => tracing::debug!(%error, "can't read the pushing sites"),
        }
        publish_none();
        services.clock.sleep(backoff.next_pause()).await;
    };
    let is_centre_starting = backlog.is_pending_centrally().await;
    let now = Timestamp(services.clock.wall_ms());
    let restored = saved.sites.iter().map(|(name, outage)| (Arc::from(name.as_str()), Site::restored(*outage, now)));
    let (to_save, saving) = watch::channel(saved.clone());
    let watcher = Watcher {
        services,
        states,
        sites: restored.collect(),
        being_read: Names::new(),
        retries: BTreeMap::new(),
        cut_off_by_centre: BTreeMap::new(),
        former_ingesters: if is_centre_starting { BTreeSet::new() } else { saved.ingesters.clone() },
        start_deadline: Some(now.saturating_add(START_LIMIT)),
    };
    tokio::join!(watcher.run(listed, published, to_save), saving::follow(services, saving, saved));
}

struct Watcher<'a> {
    services: &'a Services,
    states: watch::Receiver<Arc<ClusterState>>,
    sites: BTreeMap<Arc<str>, Site>,
    being_read: Names,
    /// The sites that storage could not answer for, with the time of the next attempt.
    retries: BTreeMap<Arc<str>, Timestamp>,
    /// The late sites that were current when an outage of the centre began. The queries of all rules wait for them. Each has the
    /// end of that wait, once storage has answered again.
    cut_off_by_centre: BTreeMap<Arc<str>, Option<Timestamp>>,
    /// The ingesters from before the start of this ruler; none if the ruler has found the centre starting.
    former_ingesters: BTreeSet<u64>,
    /// Until when the first report waits for the first readings; `None` after that report.
    start_deadline: Option<Timestamp>,
}

impl Watcher<'_> {
    async fn run(
        mut self,
        mut listed: watch::Receiver<Option<Listed>>,
        published: watch::Sender<Option<Pushing>>,
        to_save: watch::Sender<PushingSites>,
    ) {
        let services = self.services;
        let mut readings = FuturesUnordered::new();
        loop {
            let now = Timestamp(services.clock.wall_ms());
            self.follow_list(listed.borrow_and_update().as_ref());
            self.interrupt_unread(now);
            while let Some(reading) = self.next_reading(readings.len(), now) {
                readings.push(reading.run(services));
            }
            // A site whose reading was put off after a lasting error must not prolong the wait after each later outage.
            let has_unknown = self.sites.values().any(|site| site.is_unknown() && site.due() <= now);
            self.start_deadline.take_if(|deadline| !has_unknown || now >= *deadline);
            if self.start_deadline.is_none() {
                let report = Some(self.report(now));
                published.send_if_modified(|known| {
                    let has_changed = known.as_ref().map(Pushing::states) != report.as_ref().map(Pushing::states);
                    *known = report;
                    has_changed
                });
            }
            self.cut_off_by_centre.retain(|name, until| {
                self.sites.get(name).is_some_and(Site::is_late) && until.is_none_or(|until| now < until)
            });
            services.storage.outage.backlog.set_pushes_pending(has_unknown || !self.cut_off_by_centre.is_empty());
            // The next ruler must not mistake an outage of the centre for earlier outages of the sites.
            if !has_unknown && self.cut_off_by_centre.values().all(Option::is_some) {
                let sites = self.to_save(now);
                to_save.send_if_modified(|known| std::mem::replace(known, sites) != *known);
            }
            let pause = self.next_work(now).map(|time| services.clock.sleep(between(now, time).min(LONGEST_PAUSE)));
            tokio::select! {
                biased;
                Some((reading, outcome)) = readings.next() => self.finish(reading, &outcome),
                Ok(()) = listed.changed() => {}
                Some(()) = OptionFuture::from(pause) => {}
                else => return std::future::pending().await,
            }
        }
    }

    fn follow_list(&mut self, listed: Option<&Listed>) {
        if let Some(Listed::Read(names)) = listed {
            self.sites.retain(|name, _| names.contains(name));
            for name in names {
                self.sites.entry(name.clone()).or_insert_with(Site::new);
            }
        }
        // The site of the cluster's own scrapers is no pushing site, even if some jobs push series with its label.
        self.sites.retain(|name, _| !is_scraped_centrally(self.services, name));
        self.retries.retain(|name, _| self.sites.contains_key(name));
    }

    /// Makes the sites late that storage has not answered for in time.
    fn interrupt_unread(&mut self, now: Timestamp) {
        for (name, site) in &mut self.sites {
            if site.unread_deadline().is_some_and(|deadline| now >= deadline) {
                site.interrupt(now);
                self.cut_off_by_centre.insert(name.clone(), None);
            }
        }
    }

    /// The sites that are not being read, each with the time of its next reading.
    fn idle_sites(&self) -> impl Iterator<Item = (&Arc<str>, &Site, Timestamp)> {
        let idle = self.sites.iter().filter(|(name, _)| !self.being_read.contains(*name));
        idle.map(|(name, site)| (name, site, self.retries.get(name).copied().unwrap_or(site.due())))
    }

    /// The next time at which something is due without the end of a reading.
    fn next_work(&self, now: Timestamp) -> Option<Timestamp> {
        let readings = self.idle_sites().map(|(_, _, due)| due);
        let unread = self.sites.values().filter_map(Site::unread_deadline);
        let waits = self.cut_off_by_centre.values().flatten().copied();
        readings.chain(unread).chain(waits).chain(self.start_deadline).filter(|time| *time > now).min()
    }

    /// The due sites with the shortest ranges, unless too many readings are `running`. Either all of these sites are waited for,
    /// or none is, because the two kinds select different series.
    fn next_reading(&mut self, running: usize, now: Timestamp) -> Option<Reading> {
        let outage = &self.services.storage.outage;
        if outage.cause().is_some() {
            // A site whose shards are away would fail the reading for all others.
            let unreadable = self.idle_sites().filter(|(name, _, due)| *due <= now && !outage.spares(Some(name)));
            let retries: Vec<_> =
                unreadable.map(|(name, ..)| (name.clone(), now.saturating_add(RETRY_PAUSE))).collect();
            self.retries.extend(retries);
        }
        let due = self.idle_sites().filter(|(_, _, due)| *due <= now);
        let (newest_from, is_waited_for) = due.map(|(_, site, _)| (site.read_from(now), site.is_waited_for())).max()?;
        let is_recent = between(newest_from, now) < RECENT;
        if running >= if is_recent { MOST_READINGS } else { MOST_READINGS / 2 } {
            return None;
        }
        let starts = newest_from.saturating_sub(READING_SPREAD)..=newest_from;
        let mut chosen: Vec<_> = self
            .idle_sites()
            .filter(|(name, _, due)| *due <= now || !self.retries.contains_key(*name) && between(now, *due) <= EARLY)
            .filter(|(_, site, _)| starts.contains(&site.read_from(now)) && site.is_waited_for() == is_waited_for)
            .collect();
        chosen.sort_by_key(|(_, _, due)| *due);
        let chosen = chosen.into_iter().take(READING_SITES).map(|(name, site, _)| (name.clone(), site.clone()));
        let sites: BTreeMap<_, _> = chosen.collect();
        let from = sites.values().map(|site| site.read_from(now)).min()?;
        self.being_read.extend(sites.keys().cloned());
        Some(Reading { sites, from, began: now })
    }

    fn finish(&mut self, reading: Reading, outcome: &Result<(), ReadError>) {
        let now = Timestamp(self.services.clock.wall_ms());
        let is_recent = between(reading.from, now) < RECENT;
        match outcome {
            Err(error) if error.is_outage() => tracing::debug!(%error, "can't read whether pushing sites are late"),
            Err(error) => tracing::warn!(%error, "can't read whether pushing sites are late"),
            Ok(()) => {}
        }
        for (name, read) in reading.sites {
            self.being_read.remove(&name);
            self.retries.remove(&name);
            let Some(site) = self.sites.get_mut(&name) else { continue };
            match outcome {
                // The site was interrupted during the reading, which has therefore skipped its holes.
                Ok(()) if site.is_late() != read.is_late() => {}
                Ok(()) => self.take(name, read, reading.began, now),
                Err(error) if error.is_outage() => {
                    if site.is_unknown() {
                        self.former_ingesters.clear();
                    }
                    self.retries.insert(name, now.saturating_add(if is_recent { RETRY_PAUSE } else { LONGEST_PAUSE }));
                }
                // The site keeps its state, and a late one expires as usual.
                Err(_) => site.postpone(now.saturating_add(LONGEST_PAUSE)),
            }
        }
    }

    /// Replaces a site with its copy from a reading that `began` at some time.
    fn take(&mut self, name: Arc<str>, mut site: Site, began: Timestamp, now: Timestamp) {
        let (was_late, was_unknown) = (site.is_late(), site.is_unknown());
        site.conclude(began, self.services.sites.late_limit);
        if site.is_late() {
            site.postpone(now.saturating_add((PAUSE_PER_WORK * between(began, now)).min(LONGEST_PAUSE)));
        }
        let has_seen_outage = self.services.storage.outage.backlog.follows_outage();
        let is_after_outage = has_seen_outage || was_unknown && self.has_centre_restarted();
        if !was_late && site.is_late() && is_after_outage {
            self.cut_off_by_centre.insert(name.clone(), None);
        }
        if let Some(until) = self.cut_off_by_centre.get_mut(&name) {
            until.get_or_insert(now.saturating_add(backlog::LIMIT));
        }
        self.sites.insert(name, site);
    }

    /// The incarnations of the ingesters.
    fn ingesters(&self) -> BTreeSet<u64> {
        let state = self.states.borrow();
        state.nodes.values().filter(|node| node.state != NodeState::Gone).map(|node| node.incarnation).collect()
    }

    /// Whether more than this ruler was away before its start.
    fn has_centre_restarted(&self) -> bool {
        2 * self.ingesters().intersection(&self.former_ingesters).count() <= self.former_ingesters.len()
    }

    fn waited_for(&self) -> impl Iterator<Item = (&Arc<str>, &Site)> {
        self.sites.iter().filter(|(_, site)| site.is_waited_for())
    }

    fn report(&self, now: Timestamp) -> Pushing {
        let waited_for = Arc::new(self.waited_for().map(|(name, _)| name.clone()).collect());
        let abandoned = self.waited_for().filter(|(_, site)| site.is_abandoned(now)).map(|(name, _)| name.clone());
        let mut report = Pushing { waited_for, abandoned: abandoned.collect(), ..Pushing::default() };
        for (name, site) in self.waited_for() {
            let Some(outage) = site.outage(now) else { continue };
            let ring = format!("{RING_PREFIX}{name}");
            let period = match outage {
                PushOutage::Ended { since_ms, until_ms } => LatePeriod { since_ms, until_ms },
                PushOutage::Late { since_ms, delivered_ms, is_silent } => {
                    let newest_ms = site.horizon().map(Timestamp::as_ms);
                    report.late.push(LateRing { ring: ring.clone(), delivered_ms, is_silent, newest_ms });
                    LatePeriod { since_ms, until_ms: now.as_ms() }
                }
            };
            report.periods.insert(ring, period);
        }
        report
    }

    fn to_save(&self, now: Timestamp) -> PushingSites {
        let sites: BTreeMap<_, _> =
            self.waited_for().map(|(name, site)| (name.to_string(), site.outage(now))).collect();
        let ingesters = if sites.is_empty() { BTreeSet::new() } else { self.ingesters() };
        PushingSites { sites, ingesters, ..PushingSites::default() }
    }
}

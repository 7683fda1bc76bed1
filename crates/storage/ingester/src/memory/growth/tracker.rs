//! Follows the growth of a node's heads, and decides which new series get the memory that is left.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use capacity::{Charge, SERIES_BYTES};
use head::{HeadView, NewSeries, SeriesKind};
use model::{ShardId, TenantId};
use proto::pressure as wire;
use ring::SiteLabel;
use simd::xxhash::xxh3_64_with_seed;
use stdx::{ByteSize, Instant, event};

use super::census::{Census, Heads, ShardCount};
use super::culprit::{Culprit, Evidence};
use super::scope::Scope;
use super::search::{self, Change, Count};
use super::share::ShareOfOthers;
use super::sketch::{Example, Sketch};
use crate::memory::budget::{Line, Room};

/// The most culprits of a node. Further ones take the reserve like any other sender.
const MOST_CULPRITS: usize = 32;
/// How often one search looks for further culprits.
const SEARCH_ROUNDS: usize = 4;
/// A search is repeated after this time, even if few series have been offered since.
const SEARCH_INTERVAL: Duration = Duration::from_secs(5);
/// Growth is forgotten after this time without pressure. Early cuts relieve the heads only for a while if an explosion goes on.
const CALM: Duration = Duration::from_secs(900);
/// Heads may stay under pressure for weeks. Only the growth of up to this time counts.
const BASELINE_LIFETIME: Duration = Duration::from_secs(24 * 3600);

/// The new series of one record.
pub(crate) struct Offer<'a> {
    pub(crate) tenant: &'a TenantId,
    pub(crate) series: &'a [NewSeries],
    /// Whether the record is part of a push, whose other parts reach the leaders of other shards at the same time.
    pub(crate) is_pushed: bool,
    /// The head that the record is for.
    pub(crate) view: &'a HeadView,
    pub(crate) site_label: &'a SiteLabel,
    pub(crate) now: Instant,
}

/// What has become of an offer.
#[derive(Default)]
pub(crate) struct Decision {
    pub(crate) admitted_series: u64,
    pub(crate) admitted_bytes: u64,
    /// Each line at which series were refused, with the reason and the ascending positions of the series.
    pub(crate) refusals: Vec<(Line, String, Vec<u32>)>,
    /// The admitted series count as growth for as long as this exists, even if no census has found them yet.
    pub(crate) pending: Arc<()>,
}

/// A series of an offer that needs memory.
struct Wanted<'a> {
    series: &'a NewSeries,
    leaf: Scope,
    hash: u64,
}

impl Wanted<'_> {
    fn bytes(&self) -> u64 {
        self.series.charge.bytes()
    }

    /// By how much the series makes its scopes grow.
    fn growth(&self) -> i64 {
        self.series.charge.units().into()
    }
}

/// A time of pressure, with the growth since its beginning.
struct Episode {
    census: Census,
    /// By how many series a scope must grow to be a culprit.
    notable: i64,
    last_pressure_at: Instant,
    /// When culprits were last searched, and how many series were offered since that belong to none.
    last_search: Option<(Instant, i64)>,
    /// The series that this node has admitted and that the census may lack, by hash.
    admitted: BTreeMap<u64, Admitted>,
}

/// A series that has got memory.
struct Admitted {
    leaf: Scope,
    charge: Charge,
    /// The [`Decision::pending`] of the series' record.
    pending: Weak<()>,
}

impl Admitted {
    /// Whether the series' record has not been applied yet.
    fn is_pending(&self) -> bool {
        self.pending.strong_count() > 0
    }
}

/// The growth and the culprits of a node.
#[derive(Default)]
pub(crate) struct Tracker {
    episode: Option<Episode>,
    pub(super) culprits: Vec<Culprit>,
    /// The series that were lately offered and belong to no culprit. They name the next one.
    offered: Sketch,
    /// The series that were lately refused and belong to no culprit.
    pub(super) refused: Sketch,
    /// When a culprit has last offered a series.
    pub(super) last_culprit_offer: Option<Instant>,
}

impl Tracker {
    /// A tracker with the culprits that the node had found before its restart.
    pub(crate) fn new(saved: Vec<wire::Culprit>, now: Instant) -> Self {
        Self { culprits: saved.into_iter().map(|names| Culprit::new(names, Some(now))).collect(), ..Self::default() }
    }

    /// Whether there is nothing to follow: memory has been plentiful for a while.
    pub(crate) fn is_calm(&self) -> bool {
        self.episode.is_none() && self.culprits.is_empty()
    }

    /// The series of each shard by the last census.
    pub(super) fn shard_counts(&self) -> BTreeMap<ShardId, ShardCount> {
        self.episode.as_ref().map_or_else(BTreeMap::new, |episode| episode.census.shard_counts())
    }

    /// Applies the culprits that other nodes have found, for as long as they report them.
    pub(crate) fn follow_neighbours(&mut self, reported: &[wire::Culprit]) {
        let scopes: BTreeSet<Scope> = reported.iter().map(Scope::from_culprit).collect();
        self.culprits.retain(|culprit| culprit.found_at.is_some() || scopes.contains(&culprit.scope));
        for names in reported {
            if self.culprits.len() < MOST_CULPRITS && self.culprit_of(Scope::from_culprit(names)).is_none() {
                self.add(Culprit::new(names.clone(), None));
            }
        }
    }

    /// Counts the heads. The first count under pressure is the baseline of growth.
    pub(crate) fn count(&mut self, heads: &Heads, room: Room) {
        let Some(episode) = &mut self.episode else {
            let census = Census::begin(heads, room.fill.limit_bytes / room.series_bytes);
            let (notable, last_pressure_at) = (notable_growth(room), heads.seen_at);
            self.episode =
                Some(Episode { census, notable, last_pressure_at, last_search: None, admitted: BTreeMap::new() });
            return;
        };
        episode.census.update(heads);
        episode.admitted.retain(|_, series| series.is_pending());
    }

    /// Forgets what is over, after a count of the heads.
    pub(crate) fn review(&mut self, room: Room, is_pressed: bool, now: Instant) {
        let Some(episode) = &mut self.episode else { return };
        let sketches = self.culprits.iter_mut().map(|culprit| &mut culprit.refused);
        sketches.chain([&mut self.offered, &mut self.refused]).for_each(|sketch| sketch.expire(now));
        if is_pressed {
            episode.last_pressure_at = now;
        }
        if now >= episode.last_pressure_at + CALM {
            *self = Self::default();
            return;
        }
        if now >= episode.census.baseline_at + BASELINE_LIFETIME {
            episode.census.renew_baseline();
        }
        // The threshold only shrinks with the reserve when a culprit is found, but it recovers with the reserve at once.
        episode.notable = episode.notable.max(notable_growth(room));
        self.culprits.retain_mut(|culprit| {
            let count = episode.census.count(culprit.scope);
            if culprit.found_at.is_none() && culprit.refused.units().cast_signed() >= episode.notable {
                // This node has taken over the shards of the node that found the culprit, which may stop reporting it.
                (culprit.names.alive_before, culprit.names.ended_before) = (count.alive.unsigned_abs(), count.ended.unsigned_abs());
                culprit.found_at = Some(now);
            }
            let is_over = culprit.is_over(count, episode.notable, now);
            if is_over {
                tracing::info!(name: event::LIMIT, metric = culprit.names.largest_metric, "a culprit has stopped growing");
            }
            !is_over
        });
    }

    /// Whether [`Self::count`] has to be called before an offer of some series is decided.
    pub(crate) fn needs_count(&self, offer: &Offer<'_>, room: Room) -> bool {
        self.episode.is_none() || self.is_search_due(&self.wanted(offer), room, offer.now)
    }

    /// The series of an offer that a limit may refuse.
    ///
    /// The scrapes of a backlog define the same new series again and again before the first of them is applied. Those series have
    /// their memory already, and grow only once.
    fn wanted<'a>(&self, offer: &Offer<'a>) -> Vec<Wanted<'a>> {
        let refusable = offer.series.iter().filter(|series| series.kind != SeriesKind::Continued);
        let describe = |series: &'a NewSeries| {
            let leaf = Scope::from_series(offer.tenant, &series.labels, offer.site_label);
            Wanted { series, leaf, hash: xxh3_64_with_seed(series.labels.canonical_bytes(), leaf.tenant) }
        };
        let is_pending = |series: &Wanted<'_>| {
            let admitted = self.episode.as_ref().and_then(|episode| episode.admitted.get(&series.hash));
            admitted.is_some_and(Admitted::is_pending)
        };
        refusable.map(describe).filter(|series| !is_pending(series)).collect()
    }

    /// Whether series that belong to no culprit would enter the reserve, and enough has happened since the last search.
    fn is_search_due(&self, wanted: &[Wanted<'_>], room: Room, now: Instant) -> bool {
        let Some(episode) = &self.episode else { return false };
        let growth: i64 = wanted.iter().filter(|it| self.culprit_of(it.leaf).is_none()).map(Wanted::growth).sum();
        let is_stale = episode
            .last_search
            .is_none_or(|(at, offered)| now >= at + SEARCH_INTERVAL || 8 * (offered + growth) >= episode.notable);
        is_stale && growth.unsigned_abs() * SERIES_BYTES > room.bytes_before_search()
    }

    /// Decides which series of an offer are admitted.
    pub(crate) fn decide(&mut self, offer: &Offer<'_>, room: Room) -> Decision {
        let wanted = self.wanted(offer);
        let is_search_due = self.is_search_due(&wanted, room, offer.now);
        let mut unexplained = 0;
        for series in &wanted {
            if self.culprit_of(series.leaf).is_none() {
                unexplained += series.growth();
                self.offered.add(series.hash, || example(offer, series));
            }
        }
        if is_search_due && !stdx::bug_injected("find no culprit") {
            self.search(offer, &wanted, room);
        }
        if let Some(episode) = &mut self.episode {
            episode.last_pressure_at = offer.now;
            let counted = episode.last_search.map(|(at, offered)| (at, offered + unexplained));
            episode.last_search = if is_search_due { Some((offer.now, 0)) } else { counted };
        }
        self.allot(offer, wanted, room)
    }

    /// Gives the memory to the series of an offer: first to report series such as `up`, and last to those of culprits.
    fn allot(&mut self, offer: &Offer<'_>, wanted: Vec<Wanted<'_>>, room: Room) -> Decision {
        let mut decision = Decision::default();
        // The copies of split series are not reserved, because they must not take the reserve from other senders.
        let continued = offer.series.iter().filter(|series| series.kind == SeriesKind::Continued);
        let continued_bytes: u64 = continued.map(|series| series.charge.bytes()).sum();
        let mut ranked: Vec<_> = wanted.into_iter().map(|series| (self.culprit_of(series.leaf), series)).collect();
        let unapplied = self.episode.iter().flat_map(|episode| episode.admitted.values());
        let unapplied = unapplied.filter(|it| it.is_pending() && self.culprit_of(it.leaf).is_none());
        let offered = ranked.iter().filter(|(culprit, _)| culprit.is_none());
        let share_of_others = ShareOfOthers::new(
            room,
            unapplied.map(|it| (it.leaf, it.charge.bytes())),
            offered.map(|(_, it)| (it.leaf, it.bytes())),
        );
        ranked.sort_by_key(|(culprit, it)| {
            (culprit.is_some(), it.series.kind != SeriesKind::Report, share_of_others.is_of_large_job(it.leaf))
        });
        let shares: Vec<u64> = self.culprits.iter().map(|culprit| self.share_of(culprit, room)).collect();
        let mut refused = BTreeMap::<(Line, Option<usize>), Vec<u32>>::new();
        for (culprit, series) in ranked {
            let (line, free_bytes) = match (culprit, series.series.kind) {
                (None, _) => (Line::Limit, share_of_others.bytes_for(series.leaf)),
                (Some(_), SeriesKind::Report) => (Line::HalfReserve, room.usable_bytes(Line::HalfReserve)),
                (Some(at), _) => (Line::Reserve, shares[at].saturating_sub(continued_bytes)),
            };
            self.last_culprit_offer = self.last_culprit_offer.max(culprit.and(Some(offer.now)));
            let sketch = culprit.map_or(&mut self.refused, |at| &mut self.culprits[at].refused);
            let bytes = series.bytes();
            if decision.admitted_bytes + bytes <= free_bytes {
                decision.admitted_series += 1;
                decision.admitted_bytes += bytes;
                sketch.remove(series.hash);
                if let Some(episode) = &mut self.episode {
                    let pending = Arc::downgrade(&decision.pending);
                    let admitted = Admitted { leaf: series.leaf, charge: series.series.charge, pending };
                    episode.admitted.insert(series.hash, admitted);
                }
            } else {
                refused.entry((line, culprit)).or_default().push(series.series.position);
                sketch.add(series.hash, || example(offer, &series));
            }
        }
        for ((line, culprit), mut positions) in refused {
            positions.sort_unstable();
            let reason = culprit.map_or_else(|| full_heads(room), |at| self.culprits[at].reason(line));
            decision.refusals.push((line, reason, positions));
        }
        decision
    }

    /// The memory that this leader may give to a culprit.
    ///
    /// A job whose scrapes fail for a minute loses its series by an early drop, and needs their memory again afterwards. So a culprit
    /// gets the memory that other senders have lost only if most of its refused series fit, as those of a large new site may.
    fn share_of(&self, culprit: &Culprit, room: Room) -> u64 {
        let share_bytes = room.cautious_share_bytes(Line::Reserve);
        match &self.episode {
            Some(episode) if share_bytes > 0 && culprit.refused.units() * SERIES_BYTES > 2 * share_bytes => {
                let lost_series = episode.census.loss_of(|leaf| self.culprit_of(leaf).is_none());
                share_bytes.saturating_sub(lost_series * room.series_bytes / room.copies)
            }
            _ => share_bytes,
        }
    }

    /// Looks for new culprits, and counts the series of an offer as growth.
    fn search(&mut self, offer: &Offer<'_>, wanted: &[Wanted<'_>], room: Room) {
        let Some(episode) = &self.episode else { return };
        let notable = episode.notable;
        // Otherwise each leader would find its own part of a large push harmless, and together they would use up the reserve.
        let offered_weight = if offer.is_pushed { room.copies.cast_signed() } else { 1 };
        let mut leaves = self.changes(episode, wanted, offered_weight);
        let mut has_found = false;
        for _ in 0..SEARCH_ROUNDS {
            leaves.retain(|leaf, _| self.culprit_of(*leaf).is_none());
            let scopes = search::culprits(&leaves, notable);
            if scopes.is_empty() || self.culprits.len() >= MOST_CULPRITS {
                break;
            }
            for scope in scopes {
                let mut change = Change::default();
                leaves.extract_if(.., |leaf, _| scope.contains(*leaf)).for_each(|(_, leaf)| change += leaf);
                // A scope that offers no series here has stopped growing, or grows in a shard whose leader will find it.
                if let Some(names) = self.names(scope, change.before, offer, wanted) {
                    self.add_found(names, offer.now);
                    has_found = true;
                }
            }
        }
        if let Some(episode) = &mut self.episode
            && has_found
        {
            // The next culprit must grow on its own, and is stopped before it has used up what is left of the reserve.
            episode.census.renew_baseline();
            episode.notable = notable_growth(room);
        }
    }

    /// The changes of the leaves, with the series that no census has found: those that are admitted, refused or offered. Each
    /// offered series stands for `offered_weight` series.
    fn changes(&self, episode: &Episode, wanted: &[Wanted<'_>], offered_weight: i64) -> BTreeMap<Scope, Change> {
        let mut leaves = episode.census.leaves();
        let offered: BTreeSet<u64> = wanted.iter().map(|series| series.hash).collect();
        let refused = self.refused.examples().iter().filter(|(hash, _)| !offered.contains(hash));
        let refused_weight = self.refused.weight().cast_signed();
        let refused = refused.map(|(_, example)| (example.leaf, refused_weight * i64::from(example.charge.units())));
        let admitted = episode.admitted.iter().filter(|(hash, _)| !offered.contains(hash));
        let admitted = admitted.map(|(_, series)| (series.leaf, series.charge.units().into()));
        let wanted = wanted.iter().map(|series| (series.leaf, offered_weight * series.growth()));
        for (leaf, growth) in refused.chain(admitted).chain(wanted) {
            leaves.entry(leaf).or_default().now.alive += growth;
        }
        leaves
    }

    /// Names a scope after its series that were lately offered; `None` if there are none.
    fn names(&self, scope: Scope, before: Count, offer: &Offer<'_>, wanted: &[Wanted<'_>]) -> Option<wire::Culprit> {
        let earlier = self.offered.examples().values().map(|it| (it.leaf, &it.tenant, &it.labels));
        let present = wanted.iter().map(|it| (it.leaf, offer.tenant, &it.series.labels));
        let found: Vec<_> = earlier.chain(present).filter(|(leaf, ..)| scope.contains(*leaf)).collect();
        let tenant = found.first()?.1;
        let series = found.into_iter().map(|(.., labels)| labels).collect();
        let target_labels = offer.view.target_label_names(tenant);
        Some(Evidence { tenant, series, target_labels, site_label: offer.site_label }.names(scope, before))
    }

    fn add_found(&mut self, mut names: wire::Culprit, now: Instant) {
        let scope = Scope::from_culprit(&names);
        let is_at_other_site = |other: &&Culprit| Scope { site: scope.site, ..other.scope } == scope;
        // A faulty release goes from site to site, and each site would take another part of the reserve.
        if let Some(other) = self.culprits.iter().find(is_at_other_site)
            && scope.metric.is_some()
        {
            names.site = None;
            names.alive_before += other.names.alive_before;
            names.ended_before += other.names.ended_before;
        }
        let culprit = Culprit::new(names, Some(now));
        let (tenant, cause) = (&culprit.names.tenant, format!("the metric {}", culprit.cause()));
        tracing::warn!(name: event::LIMIT, tenant, cause, "the heads are nearly full, so the new series of a culprit are refused");
        self.add(culprit);
    }

    /// Adds a culprit in place of the narrower ones that it contains.
    fn add(&mut self, mut culprit: Culprit) {
        self.culprits.retain(|other| !culprit.scope.contains(other.scope));
        self.offered.split_off(culprit.scope);
        culprit.refused = self.refused.split_off(culprit.scope);
        self.culprits.push(culprit);
    }

    /// The index of the culprit that contains a scope.
    fn culprit_of(&self, scope: Scope) -> Option<usize> {
        self.culprits.iter().position(|culprit| culprit.scope.contains(scope))
    }
}

fn example(offer: &Offer<'_>, wanted: &Wanted<'_>) -> Example {
    Example {
        tenant: offer.tenant.clone(),
        labels: wanted.series.labels.clone(),
        leaf: wanted.leaf,
        charge: wanted.series.charge,
        seen_at: offer.now,
    }
}

/// By how many series a scope must grow to be a culprit: a twentieth of the limit, or less if little of the reserve is left.
fn notable_growth(room: Room) -> i64 {
    let limit_bytes = room.fill.limit_bytes;
    let bytes = (room.lasting_fill.free_bytes(Line::Limit) / 3 * 2).clamp(limit_bytes / 100, limit_bytes / 20);
    (bytes / room.series_bytes).max(1).cast_signed()
}

/// Why series are refused that belong to no culprit.
fn full_heads(room: Room) -> String {
    format!(
        "the heads of an ingester have no room for these series within their limit of {}: raise --storage.memory-limit (Helm: \
         ingester.resources.limits.memory), or add ingesters",
        ByteSize(room.fill.limit_bytes).rounded()
    )
}

#[cfg(test)]
mod tests;

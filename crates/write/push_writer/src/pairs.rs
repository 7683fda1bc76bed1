//! The series of HA pairs: two Prometheus servers that scrape the same targets.
//!
//! A claim asks the shard of a target's election for which times its replica is elected. Usually that shard also has the target's series,
//! and stores the samples that come with the claim. Otherwise they are sent after its answer.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use distributor::{PushSettings, samples_of_claim};
use model::{Labels, LabelsBuilder, LabelsList, LabelsRef, TenantId, Value};
use proto::entry::record::Record as Body;
use proto::entry::{Claim, RecordAnswer};
use record::{PushedBatch, PushedRef, WAITS_FOR_ROOM};
use ring::{SITE_LABEL, SiteId, SiteLabel, Sites};
use series_filter::SENT_PAIR_LABEL;
use simd::xxhash::{xxh3_64, xxh3_128};

use crate::collisions::Sent;
use crate::members::{Kind, Member, PATH_LABEL, PairLabels};

/// How many timestamps a claim has for measuring the scrape interval.
const PROBE_TIMES: usize = 3;

/// What the samples of a time show about their scrape. A later variant is stronger evidence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Scrape {
    Unknown,
    Failed,
    Succeeded,
}

/// The series of a request that has some of pairs.
pub(crate) struct Paired<'a> {
    /// By the hashes of their target and their replica.
    paired: BTreeMap<(u128, u64), Vec<Member<'a>>>,
    others: Vec<PushedRef<'a>>,
    site_label: SiteLabel,
}

/// The series of a request that are stored.
#[derive(Default)]
pub(crate) struct Kept {
    /// Those of elected replicas, without the label of the replica.
    pub(crate) elected: PushedBatch,
    /// Their staleness markers that come without a successful scrape. These may be of a former target with the same labels.
    pub(crate) markers: PushedBatch,
    /// Those of no pair.
    pub(crate) others: PushedBatch,
    /// The samples, as they were sent, about which the election can decide only after further requests.
    pub(crate) undecided: PushedBatch,
    /// How long the election may take to decide about the undecided samples.
    pub(crate) undecided_for: Duration,
    /// The number of samples that shards have taken with their claims.
    pub(crate) stored_with_claims: usize,
}

impl Kept {
    /// The number of samples that are not dropped.
    pub(crate) fn sample_count(&self) -> usize {
        self.elected.sample_count() + self.markers.sample_count() + self.others.sample_count() + self.stored_with_claims
    }
}

/// How samples come with their claims.
#[derive(Clone, Copy)]
pub(crate) struct WithSamples<'a> {
    pub(crate) sites: &'a Sites,
    pub(crate) settings: PushSettings,
}

impl<'a> Paired<'a> {
    /// `stored` is the result of [`PairLabels::without_replicas`].
    pub(crate) fn new(
        series: &'a PushedBatch,
        stored: &'a LabelsList,
        names: PairLabels<'_>,
        state: &cluster_state::ClusterState,
    ) -> Self {
        let site_label = state.site_label();
        let mut paired = BTreeMap::<_, Vec<_>>::new();
        let mut others = Vec::new();
        let mut last = None;
        for (at, sent) in series.iter().enumerate() {
            let Some((member, source)) = Member::new(sent, stored.get(at), names, site_label.as_str()) else {
                others.push(sent);
                continue;
            };
            // Senders have the series of a scrape one after the other.
            let known = last.filter(|(of, _)| member.is_of_target && *of == source).map(|(_, key)| key);
            let election = || election_of(&member, names.cluster, site_label.as_str());
            let new = || (election(), xxh3_64(source.replica.as_bytes()));
            let key = known.unwrap_or_else(new);
            last = member.is_of_target.then_some((source, key));
            paired.entry(key).or_default().push(member);
        }
        Self { paired, others, site_label }
    }

    /// A claim for each target and replica, with the name of its site.
    pub(crate) fn claims(&self, tenant: &TenantId, is_final: bool, with: Option<WithSamples<'_>>) -> Vec<(&str, Body)> {
        let claims = self.paired.iter().map(|((target, replica), series)| {
            let labels = series[0].labels;
            let site = labels.get(self.site_label.as_str()).unwrap_or_default();
            let key = Some(ring::key_of_target(tenant, labels).0.into());
            let mut claim = Claim { is_final, key, ..claim(*target, *replica, series) };
            let with = with.filter(|with| {
                with.sites.has_elections_with_series(SiteId::of(tenant.as_str(), site))
                    && series[0].is_of_target
                    && fits_in_claim(series, &claim)
            });
            claim.samples =
                with.and_then(|it| samples_of_claim(tenant, series.iter().map(Member::stored), it.settings));
            (site, Body::Claim(claim))
        });
        claims.collect()
    }

    /// The labels of the series that have come with their claims and need not be sent again, and the answers to these.
    pub(crate) fn stored_with_claims<'b>(
        &self,
        answers: &'b [RecordAnswer],
    ) -> impl Iterator<Item = (&'b RecordAnswer, impl Iterator<Item = LabelsRef<'a>>)> {
        let stored_with_claims =
            answers.iter().zip(self.paired.values()).filter(|(answer, _)| has_stored_samples(answer));
        stored_with_claims.map(|(answer, series)| (answer, series.iter().map(|one| one.labels)))
    }

    /// The names of the pairs under which samples are dropped for those of another site, each with a number of samples.
    /// Samples from before `since_ms` are a backlog, whose series may have ended.
    pub(crate) fn colliding(
        &self,
        answers: &[RecordAnswer],
        names: PairLabels<'_>,
        since_ms: i64,
        collides: impl Fn(Sent<&mut dyn Iterator<Item = u64>>) -> bool,
    ) -> Vec<(&str, usize)> {
        let mut found = Vec::new();
        for ((&(target, replica), series), answer) in self.paired.iter().zip(answers) {
            let Some(time_ms) = series.iter().flat_map(times).next().filter(|time_ms| *time_ms >= since_ms) else {
                continue;
            };
            let is_dropped = !answer.terms.iter().any(|term| (term.first_ms..=term.last_ms).contains(&time_ms));
            let series_hashes = &mut series.iter().map(|one| one.hash);
            if collides(Sent { target, replica, is_dropped, series_hashes }) {
                found.push((
                    names.pair_of(series[0].sent.labels).unwrap_or_default(),
                    series.iter().flat_map(times).count(),
                ));
            }
        }
        found
    }

    /// The request without what replicas have sent while they were not elected, by the answers to the claims.
    pub(crate) fn keep_elected(self, answers: &[RecordAnswer]) -> Kept {
        let mut others = PushedBatch::default();
        self.others.into_iter().for_each(|series| others.add_series(series, |_| true));
        let mut elected = PushedBatch::default();
        let mut markers = PushedBatch::default();
        let mut undecided = PushedBatch::default();
        let mut stored_with_claims = 0;
        for (series, answer) in self.paired.into_values().zip(answers) {
            if has_stored_samples(answer) {
                stored_with_claims += series.iter().map(|one| one.sent.samples.len()).sum::<usize>();
                continue;
            }
            let is_elected = |time| answer.terms.iter().any(|term| (term.first_ms..=term.last_ms).contains(&time));
            // Exemplars are older than their scrape, which may be the first one of a term.
            let has_elected_samples = series.iter().flat_map(times).any(is_elected);
            let has_exemplars = series.iter().any(|one| !one.sent.exemplars.is_empty());
            if !has_elected_samples && !has_exemplars && answer.undecided_ms == 0 {
                continue;
            }
            let scrapes = scrapes(&series);
            let has_succeeded = |time| scrapes.get(&time) == Some(&Scrape::Succeeded);
            for Member { labels, sent, .. } in series {
                if answer.undecided_ms > 0 {
                    let is_undecided = |time| !is_elected(time) && !has_succeeded(time);
                    undecided.add_series(PushedRef { exemplars: &[], ..sent }, is_undecided);
                }
                let sent = PushedRef { labels, ..sent };
                let samples = PushedRef { exemplars: &[], ..sent };
                let lone_markers = BTreeSet::from_iter(marker_times(sent).filter(|time| !has_succeeded(*time)));
                markers.add_series(samples, |time| is_elected(time) && lone_markers.contains(&time));
                elected.add_series(samples, |time| is_elected(time) && !lone_markers.contains(&time));
                elected.add_series(PushedRef { samples: &[], ..sent }, |time| has_elected_samples || is_elected(time));
            }
        }
        let undecided_ms = answers.iter().map(|answer| answer.undecided_ms).max().unwrap_or(0);
        Kept {
            elected,
            markers,
            others,
            undecided,
            undecided_for: Duration::from_millis(undecided_ms),
            stored_with_claims,
        }
    }
}

/// Whether the samples of a claim are dealt with. Those of series that wait for room have to be sent again.
fn has_stored_samples(answer: &RecordAnswer) -> bool {
    answer.has_applied_samples && answer.rejected.iter().all(|rejected| rejected.reason != WAITS_FOR_ROOM)
}

/// Whether a target has samples, and none of them belongs to [`Kept::markers`].
fn fits_in_claim(series: &[Member<'_>], claim: &Claim) -> bool {
    let mut markers = series.iter().flat_map(|one| marker_times(one.sent));
    series.iter().flat_map(times).next().is_some() && markers.all(|time| claim.times_ms.binary_search(&time).is_ok())
}

/// The hash of the series that share an election with this one.
fn election_of(member: &Member<'_>, cluster: &str, site_label: &str) -> u128 {
    let labels = member.labels;
    if !member.is_of_target {
        return xxh3_128(labels.canonical_bytes());
    }
    // Pairs of different sites, or of a site's clusters, may have one name, and their targets one address.
    let names = [cluster, site_label, SITE_LABEL, "job", "instance", PATH_LABEL];
    let mut target = Labels::from_sorted(labels.iter().filter(|(name, _)| names.contains(name)));
    if let Some(pair) = member.sent.labels.get(SENT_PAIR_LABEL) {
        target = LabelsBuilder::from(target).set(SENT_PAIR_LABEL, pair).build();
    }
    xxh3_128(target.canonical_bytes())
}

fn claim(target: u128, replica: u64, series: &[Member<'_>]) -> Claim {
    // `up` has the times of the scrapes. Other series may be results of rules, or have timestamps of their own.
    let rank = |one: &Member<'_>| u64::from(one.kind != Kind::Up) << 63 | one.hash >> 1;
    let probe = series.iter().min_by_key(|one| rank(one)).expect("a target has a series");
    let is_probe = |one: &&Member<'_>| one.hash == probe.hash && one.labels == probe.labels;
    let mut probe_times_ms: Vec<i64> = series.iter().filter(is_probe).flat_map(times).collect();
    probe_times_ms.sort_unstable();
    probe_times_ms.drain(..probe_times_ms.len().saturating_sub(PROBE_TIMES));
    let exemplar_times =
        || series.iter().flat_map(|one| one.sent.exemplars).map(|sent| sent.exemplar.timestamp.as_ms());
    let scrapes = scrapes(series);
    let times_of = |kind| scrapes.iter().filter(|(_, scrape)| **scrape == kind).map(|(time_ms, _)| *time_ms).collect();
    Claim {
        target_id: target.to_be_bytes().to_vec().into(),
        replica,
        newest_ms: scrapes.keys().next_back().copied().or_else(|| exemplar_times().max()).unwrap_or(i64::MIN),
        probe: rank(probe),
        probe_times_ms,
        times_ms: times_of(Scrape::Succeeded),
        failed_times_ms: times_of(Scrape::Failed),
        unknown_times_ms: times_of(Scrape::Unknown),
        ..Claim::default()
    }
}

/// What the series of one target show about its scrapes, by their times in ms.
fn scrapes(series: &[Member<'_>]) -> BTreeMap<i64, Scrape> {
    let mut scrapes: BTreeMap<i64, Scrape> = BTreeMap::new();
    for one in series {
        for (time_ms, value) in one.sent.samples {
            let shown = scrape_of(one.kind, value);
            let known = scrapes.entry(*time_ms).or_insert(shown);
            *known = shown.max(*known);
        }
    }
    scrapes
}

fn scrape_of(kind: Kind, value: &Value) -> Scrape {
    match value {
        _ if value.is_stale() || kind == Kind::Report => Scrape::Unknown,
        Value::Float(up) if kind == Kind::Up && *up == 0.0 => Scrape::Failed,
        _ => Scrape::Succeeded,
    }
}

fn times(series: &Member<'_>) -> impl Iterator<Item = i64> {
    series.sent.samples.iter().map(|(time, _)| *time)
}

fn marker_times(series: PushedRef<'_>) -> impl Iterator<Item = i64> {
    series.samples.iter().filter(|(_, value)| value.is_stale()).map(|(time, _)| *time)
}

#[cfg(test)]
mod tests;

//! Remembers what has worked, so that the doctor misses it when it stops: roles, jobs, the tenants of rings, pushing sites, rule
//! files, and the cluster that this one has replaced.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_state::ClusterState;
use proto::health::{Activity, ActivityKind, ActivityState, Expected};
use proto::meta::LeaseRequest;
use proto::ownership::{Findings, ReportReply};
use ring::SiteLabel;
use stdx::{Instant, event};

use super::Leader;
use super::processes::SILENT_AFTER;
use super::ring_reports::is_named;
use crate::expected::{EXPECTED, activity_id};

/// A job, a tenant or a setting that no process has had for this long was removed.
const REMOVED_AFTER: Duration = Duration::from_secs(3600);
/// A tenant or a pushing site is expected once it has worked for this long. Tests and trials end sooner.
const ESTABLISHED_AFTER: Duration = Duration::from_secs(3600);
/// A pushing site is no longer expected once it has been silent for this long.
const CLOSED_AFTER: Duration = Duration::from_secs(7 * 86_400);
/// The silence of a pushing site is saved in steps of this many seconds, because each change is a write.
const SILENCE_STEP_SECONDS: u64 = 3600;
/// For how long a ring may deliver nothing to its tenant, as while its scrapers read their monitors.
const TENANT_TIMEOUT_SECONDS: u64 = 30;
/// For how long the scrapers without a ring name may go on after a named ring has begun their jobs, as in a rolling update.
const RENAMING: Duration = Duration::from_secs(900);
/// The most activities of a kind. Senders and tenants choose their names.
const MOST_OF_KIND: usize = 5000;

/// What was reported to this leader.
#[derive(Default)]
pub(super) struct Observed {
    by_id: BTreeMap<String, Reported>,
    /// Since when reports can arrive.
    since: Option<Instant>,
    /// When the reports were last compared with the saved list; `None` if the time since then does not count as silence.
    compared_at: Option<Instant>,
    /// For how long each expected pushing site had been silent then, also under earlier leaders.
    silences: BTreeMap<String, Duration>,
    /// The clusters that are adopted or unrelated; `None` until the saved list was read.
    settled_clusters: Option<BTreeSet<String>>,
    missing: Vec<Activity>,
    /// The kinds for which it was logged that the list is full.
    full_kinds: BTreeSet<ActivityKind>,
    /// When a named ring has last begun a job that the ring without a name has.
    renamed_at: Option<Instant>,
}

struct Reported {
    /// Without its state.
    activity: Activity,
    at: Instant,
    /// When it last worked or was pending.
    alive_at: Option<Instant>,
    worked_at: Option<Instant>,
    /// For how long it had worked by then, without a pause beyond its timeout.
    worked_for: Duration,
    /// Whether it has worked since the last comparison with the saved list.
    is_new: bool,
    failure: Option<Failure>,
}

/// Reports of a failure without a gap.
struct Failure {
    began: Instant,
    last: Instant,
    error: String,
}

impl Leader {
    /// Compares the reports with the saved list, and adds to that.
    pub(super) async fn keep_activities(&self, state: &ClusterState) {
        let (version, saved) = self.saved::<Expected>(EXPECTED).await;
        let adopted = state.runs.history.adopted_clusters.iter().map(|id| format!("{id:032x}")).collect();
        let now = self.clock.now();
        let expected = {
            let observed = &mut *self.observed.lock();
            let leases = observed.leases.iter().map(|(id, lease)| (id.ring.as_str(), &lease.request));
            let scrapers =
                leases.filter(|(ring, lease)| (ring.is_empty() || is_named(ring)) && !lease.tenant.is_empty());
            let working = scrapers.clone().filter(|(ring, lease)| is_named(ring) && lease.targets > 0);
            let rings: BTreeSet<_> =
                working.map(|(_, lease)| (lease.tenant.as_str(), lease.external_labels.as_str())).collect();
            observed.activities.note(tenants_of(scrapers, &saved), now);
            let mut expected = observed.activities.compare(&saved, adopted, now);
            observed.activities.drop_replaced(&mut expected, &rings, &state.site_label(), now);
            expected
        };
        if expected != saved
            && let Err(error) = self.save(EXPECTED, version, &expected).await
        {
            tracing::debug!(%error, "the list of what is expected is saved later");
        }
    }

    /// What is expected and does not work, if this node is the leader.
    pub fn missing_activities(&self) -> Vec<Activity> {
        self.observed.lock().activities.missing.clone()
    }

    /// Adds what a process learns about the cluster from the reply to its report.
    pub fn completed(&self, reply: ReportReply) -> ReportReply {
        let lacks_history = self.observed.lock().activities.lacks_history(self.clock.now());
        ReportReply { lacks_history, time_ms: self.wall_ms(), ..reply }
    }

    pub(super) async fn with_activities(&self, findings: Findings) -> Findings {
        let mut missing = self.missing_activities();
        if !missing.is_empty() {
            // An operator may have removed one since the last comparison.
            let ids: BTreeSet<String> =
                self.saved::<Expected>(EXPECTED).await.1.activities.iter().map(activity_id).collect();
            missing.retain(|activity| ids.contains(&activity_id(activity)));
        }
        let now = self.clock.now();
        let activities = &self.observed.lock().activities;
        let [working_jobs, working_sites] =
            [ActivityKind::Job, ActivityKind::Site].map(|kind| activities.working(kind, now));
        Findings { missing, working_jobs, working_sites, ..findings }
    }
}

/// The activities of scrapers, by their rings and leases. These also cover edge sites.
fn tenants_of<'a>(scrapers: impl Iterator<Item = (&'a str, &'a LeaseRequest)>, saved: &Expected) -> Vec<Activity> {
    let mut rings: BTreeMap<&str, BTreeMap<&str, bool>> = BTreeMap::new();
    for (ring, lease) in scrapers {
        // Jobs may be scaled to zero. A scraper with jobs reports their external labels, if only as `{}`.
        let has_jobs = lease.targets > 0 || !lease.external_labels.is_empty();
        *rings.entry(ring).or_default().entry(&lease.tenant).or_default() |= has_jobs;
    }
    let activity = |ring: &str, tenant: &str, error: Option<String>| Activity {
        kind: ActivityKind::Tenant.into(),
        scope: ring.to_owned(),
        name: tenant.to_owned(),
        state: if error.is_some() { ActivityState::Failing } else { ActivityState::Working }.into(),
        timeout_seconds: TENANT_TIMEOUT_SECONDS,
        error: error.unwrap_or_default(),
        ..Activity::default()
    };
    let present = rings.iter().flat_map(|(ring, tenants)| {
        let error = |has_jobs: bool| (!has_jobs).then(|| "its scrapers have no jobs".to_owned());
        tenants.iter().map(move |(tenant, has_jobs)| activity(ring, tenant, error(*has_jobs)))
    });
    let left = saved.activities.iter().filter(|it| it.kind() == ActivityKind::Tenant).filter_map(|it| {
        let tenants = rings.get(it.scope.as_str()).filter(|tenants| !tenants.contains_key(it.name.as_str()))?;
        let error = format!("its scrapers now have --scrape.tenant={}", tenants.keys().next()?.escape_debug());
        Some(activity(&it.scope, &it.name, Some(error)))
    });
    present.chain(left).collect()
}

/// Whether an activity of this kind is in a configuration, so that it was removed if no process reports it.
fn is_configured(kind: ActivityKind) -> bool {
    !matches!(kind, ActivityKind::Role | ActivityKind::Site | ActivityKind::Cluster)
}

/// Whether a set of labels has this one. Both are written as in PromQL, which escapes the quotes within a value.
fn has_label(labels: &str, label: &str) -> bool {
    labels.match_indices(label).any(|(at, _)| labels[..at].ends_with(['{', ',', ' ']))
}

fn timeout(activity: &Activity) -> Duration {
    Duration::from_secs(activity.timeout_seconds).max(SILENT_AFTER)
}

impl Observed {
    pub(super) fn note(&mut self, activities: Vec<Activity>, now: Instant) {
        for Activity { kind, scope, name, state, idle_seconds, timeout_seconds, error } in activities {
            let activity = Activity { kind, scope, name, timeout_seconds, ..Activity::default() };
            if activity.kind() == ActivityKind::Other {
                continue;
            }
            let first = || Reported {
                activity: activity.clone(),
                at: now,
                alive_at: None,
                worked_at: None,
                worked_for: Duration::ZERO,
                is_new: false,
                failure: None,
            };
            let known = self.by_id.entry(activity_id(&activity)).or_insert_with(first);
            known.at = now;
            if state == i32::from(ActivityState::Failing) {
                let began = known.failure(now).map_or(now, |failure| failure.began);
                known.failure = Some(Failure { began, last: now, error });
                continue;
            }
            let seen_at = now.checked_sub(Duration::from_secs(idle_seconds));
            known.alive_at = known.alive_at.max(seen_at);
            if state == i32::from(ActivityState::Working) {
                if let Some(pause) = seen_at.zip(known.worked_at).map(|(at, last)| at.saturating_duration_since(last)) {
                    let is_steady = pause <= timeout(&known.activity);
                    known.worked_for = if is_steady { known.worked_for + pause } else { Duration::ZERO };
                }
                known.activity = activity;
                known.worked_at = known.worked_at.max(seen_at);
                known.is_new = true;
            }
        }
    }

    /// Lets the time until now not count as silence.
    pub(super) fn restart(&mut self) {
        self.since = None;
        self.compared_at = None;
    }

    /// Finds what is missing. Returns the list to save.
    fn compare(&mut self, saved: &Expected, adopted: BTreeSet<String>, now: Instant) -> Expected {
        let since = *self.since.get_or_insert(now);
        self.by_id.retain(|_, known| now.duration_since(known.at) < REMOVED_AFTER);
        let mut activities: BTreeMap<String, Activity> =
            saved.activities.iter().map(|it| (activity_id(it), it.clone())).collect();
        let mut unrelated: BTreeSet<String> = saved.unrelated_clusters.iter().cloned().collect();
        let mut counts: BTreeMap<i32, usize> = BTreeMap::new();
        saved.activities.iter().for_each(|activity| *counts.entry(activity.kind).or_default() += 1);
        for (id, known) in &mut self.by_id {
            let mut is_expected = std::mem::take(&mut known.is_new);
            if known.activity.kind() == ActivityKind::Cluster {
                unrelated.extend(is_expected.then(|| known.activity.name.clone()));
                is_expected = known.failure(now).is_some();
            }
            let count = counts.entry(known.activity.kind).or_default();
            match activities.get_mut(id) {
                _ if !is_expected => {}
                // The pauses of a sender vary, and each change is a write.
                Some(old) if timeout(old).abs_diff(timeout(&known.activity)) <= timeout(old) / 2 => {}
                Some(old) => old.clone_from(&known.activity),
                None if known.is_young() => {}
                None if *count >= MOST_OF_KIND => {
                    if self.full_kinds.insert(known.activity.kind()) {
                        tracing::warn!(
                            name: event::LIMIT,
                            id,
                            "the doctor will not notice if this stops: it expects {MOST_OF_KIND} of a kind; remove former ones \
                             with `ringwood ctl forget`"
                        );
                    }
                }
                None => {
                    *count += 1;
                    let unnamed = Activity { scope: String::new(), ..known.activity.clone() };
                    if unnamed.kind() == ActivityKind::Job && activities.contains_key(&activity_id(&unnamed)) {
                        self.renamed_at = Some(now);
                    }
                    self.full_kinds.remove(&known.activity.kind());
                    activities.insert(id.clone(), known.activity.clone());
                }
            }
        }
        let settled = &unrelated | &adopted;
        activities.retain(|id, activity| match activity.kind() {
            ActivityKind::Cluster => !settled.contains(&activity.name),
            kind => !is_configured(kind) || self.by_id.contains_key(id) || now.duration_since(since) < REMOVED_AFTER,
        });
        self.settled_clusters = Some(settled);
        self.count_silences(&mut activities, now);
        self.missing = activities
            .iter()
            .filter_map(|(id, activity)| {
                let missing = if_missing(activity, self.by_id.get(id), since, now)?;
                let idle_seconds = self.silences.get(id).map_or(missing.idle_seconds, Duration::as_secs);
                Some(Activity { idle_seconds, ..missing })
            })
            .collect();
        Expected { activities: activities.into_values().collect(), unrelated_clusters: unrelated.into_iter().collect() }
    }

    /// Writes the silence of each pushing site into the list, where the next leader finds it, and removes the closed sites.
    fn count_silences(&mut self, activities: &mut BTreeMap<String, Activity>, now: Instant) {
        let elapsed = self.compared_at.replace(now).map_or(Duration::ZERO, |before| now.duration_since(before));
        let before = std::mem::take(&mut self.silences);
        activities.retain(|id, activity| {
            if activity.kind() != ActivityKind::Site {
                return true;
            }
            let silence = match self.by_id.get(id).and_then(|known| known.alive_at) {
                Some(alive_at) => now.duration_since(alive_at),
                None => before.get(id).map_or(Duration::from_secs(activity.idle_seconds), |known| *known + elapsed),
            };
            activity.idle_seconds = silence.as_secs() / SILENCE_STEP_SECONDS * SILENCE_STEP_SECONDS;
            self.silences.insert(id.clone(), silence);
            silence < CLOSED_AFTER
        });
    }

    /// Stops expecting the missing senders whose work another one does. `rings` has the tenant and the external labels of each named
    /// ring.
    fn drop_replaced(
        &mut self,
        expected: &mut Expected,
        rings: &BTreeSet<(&str, &str)>,
        label: &SiteLabel,
        now: Instant,
    ) {
        let is_renamed = self.renamed_at.is_some_and(|at| now.duration_since(at) < RENAMING);
        let is_replaced = |it: &&Activity| match it.kind() {
            ActivityKind::Role => is_renamed && it.name == "scraper",
            ActivityKind::Site if it.name.is_empty() => {
                it.idle_seconds < RENAMING.as_secs() && self.has_new_sender(&it.scope, expected, now)
            }
            ActivityKind::Site => {
                let label = format!("{label}={:?}", it.name);
                rings.iter().any(|(tenant, labels)| *tenant == it.scope && has_label(labels, &label))
            }
            _ => false,
        };
        let replaced: BTreeSet<String> = self.missing.iter().filter(is_replaced).map(activity_id).collect();
        if !replaced.is_empty() {
            self.missing.retain(|it| !replaced.contains(&activity_id(it)));
            expected.activities.retain(|it| !replaced.contains(&activity_id(it)));
        }
    }

    /// Whether a ring or a site that is not expected yet delivers to a tenant.
    fn has_new_sender(&self, tenant: &str, expected: &Expected, now: Instant) -> bool {
        let has_tenant = |it: &Activity| match it.kind() {
            ActivityKind::Site => it.scope == tenant,
            ActivityKind::Tenant => it.name == tenant,
            _ => false,
        };
        let mut senders = self.by_id.iter().filter(|(_, known)| has_tenant(&known.activity) && known.works(now));
        let known: BTreeSet<String> = expected.activities.iter().filter(|it| has_tenant(it)).map(activity_id).collect();
        senders.any(|(id, _)| !known.contains(id))
    }

    fn lacks_history(&self, now: Instant) -> Option<bool> {
        let settled = self.settled_clusters.as_ref()?;
        let reported = self.by_id.range("cluster/".to_owned()..).map(|(_, known)| known);
        let reported = reported.take_while(|known| known.activity.kind() == ActivityKind::Cluster);
        let recent = reported.filter(|known| now.duration_since(known.at) <= SILENT_AFTER).map(|known| &known.activity);
        Some(recent.chain(&self.missing).any(|it| it.kind() == ActivityKind::Cluster && !settled.contains(&it.name)))
    }

    fn working(&self, kind: ActivityKind, now: Instant) -> u64 {
        self.by_id.values().filter(|known| known.activity.kind() == kind && known.works(now)).count() as u64
    }
}

impl Reported {
    fn is_young(&self) -> bool {
        matches!(self.activity.kind(), ActivityKind::Tenant | ActivityKind::Site) && self.worked_for < ESTABLISHED_AFTER
    }

    fn works(&self, now: Instant) -> bool {
        self.worked_at.is_some_and(|at| now.duration_since(at) <= timeout(&self.activity))
    }

    /// The failure that is being reported.
    fn failure(&self, now: Instant) -> Option<&Failure> {
        self.failure.as_ref().filter(|failure| now.duration_since(failure.last) <= SILENT_AFTER)
    }
}

/// An expected activity with its error, if it is missing.
fn if_missing(activity: &Activity, known: Option<&Reported>, since: Instant, now: Instant) -> Option<Activity> {
    let failure = known.and_then(|known| known.failure(now));
    let others = [known.and_then(|known| known.alive_at), failure.map(|failure| failure.began)];
    let idle = now.duration_since(others.into_iter().flatten().fold(since, Instant::max));
    let is_missing = match activity.kind() {
        ActivityKind::Cluster => true,
        kind => idle > timeout(activity) && (failure.is_some() || !is_configured(kind)),
    };
    let error = || failure.map_or_else(String::new, |failure| failure.error.clone());
    is_missing.then(|| Activity { idle_seconds: idle.as_secs(), error: error(), ..activity.clone() })
}

#[cfg(test)]
mod tests {
    use ActivityKind::{Cluster, Job, Role, Site, Tenant};
    use ActivityState::{Failing, Pending, Working};

    use super::*;
    use crate::expected::forget;

    struct Scene {
        observed: Observed,
        saved: Expected,
        now: Instant,
    }

    impl Scene {
        fn new() -> Self {
            Self { observed: Observed::default(), saved: Expected::default(), now: stdx::Clock::system().now() }
        }

        /// The ids of what is missing after these reports have come for a while.
        fn missing_after(&mut self, seconds: u64, reports: &[(ActivityKind, &str, ActivityState)]) -> Vec<String> {
            for _ in 0..seconds / 5 {
                self.now += Duration::from_secs(5);
                let activity = |&(kind, name, state): &(ActivityKind, &str, ActivityState)| {
                    let (scope, name) = name.split_once('/').unwrap_or(("", name));
                    Activity {
                        kind: kind.into(),
                        scope: scope.to_owned(),
                        name: name.to_owned(),
                        state: state.into(),
                        ..Activity::default()
                    }
                };
                self.observed.note(reports.iter().map(activity).collect(), self.now);
                self.saved = self.observed.compare(&self.saved, ["adopted".to_owned()].into(), self.now);
                let rings = [("home", r#"{cluster="shop", old_cluster="depot"}"#)].into();
                self.observed.drop_replaced(&mut self.saved, &rings, &SiteLabel::default(), self.now);
            }
            self.observed.missing.iter().map(activity_id).collect()
        }
    }

    #[test]
    fn a_job_is_missed_if_it_has_worked_and_fails_at_all_scrapers() {
        let mut scene = Scene::new();
        scene.missing_after(5, &["ended", "partly", "removed"].map(|job| (Job, job, Working)));
        let later =
            [(Job, "ended", Failing), (Job, "never", Failing), (Job, "partly", Working), (Job, "partly", Failing)];
        assert_eq!(scene.missing_after(10, &later), [""; 0]);
        assert_eq!(scene.missing_after(20, &later), ["job/ended"]);
        scene.missing_after(3700, &later);
        assert_eq!(Vec::from_iter(scene.saved.activities.iter().map(activity_id)), ["job/ended", "job/partly"]);
    }

    #[test]
    fn the_next_leader_misses_roles_and_sites_until_they_are_forgotten() {
        let mut scene = Scene::new();
        scene.missing_after(3700, &[(Role, "ruler", Working), (Role, "receiver", Pending), (Site, "east", Working)]);
        scene.observed = Observed::default();
        assert_eq!(scene.missing_after(10, &[]), [""; 0]);
        assert_eq!(scene.missing_after(7200, &[]), ["role/ruler", "site/east"]);
        assert_eq!(forget(&mut scene.saved, "site/east").len(), 1);
        assert_eq!(scene.missing_after(5, &[(Role, "ruler", Pending)]), [""; 0]);
    }

    #[test]
    fn a_pushing_site_is_forgotten_after_seven_silent_days_under_any_leaders() {
        const DAY: u64 = 86_400;
        let mut scene = Scene::new();
        let [closed, open] = ["home/closed", "home/open"].map(|site| (Site, site, Working));
        scene.missing_after(3700, &[closed, open]);
        assert_eq!(scene.missing_after(4 * DAY, &[open]), ["site/home/closed"]);
        scene.observed = Observed::default();
        assert_eq!(scene.missing_after(3 * DAY - 60, &[open]), ["site/home/closed"]);
        assert!(scene.observed.missing[0].idle_seconds > 6 * DAY);
        assert_eq!(scene.missing_after(3700, &[open]), [""; 0]);
        assert_eq!(scene.missing_after(60, &[]), ["site/home/open"], "the age of a leader is no silence");
    }

    #[test]
    fn a_pushing_site_is_replaced_by_a_ring_with_its_tenant_and_label() {
        let mut scene = Scene::new();
        scene.missing_after(3700, &["home/shop", "home/depot", "other/shop"].map(|site| (Site, site, Working)));
        assert_eq!(scene.missing_after(60, &[]), ["site/home/depot", "site/other/shop"]);
        assert_eq!(scene.saved.activities.len(), 2);
    }

    #[test]
    fn scrapers_without_a_ring_name_are_replaced_by_a_ring_that_has_just_begun_their_job() {
        for (job, overlap, is_missed) in
            [("home/app", 0, false), ("home/app", 120, false), ("home/app", 1000, true), ("home/other", 0, true)]
        {
            let mut scene = Scene::new();
            let reports = [(Role, "scraper", Working), (Job, "app", Working), (Job, job, Working)];
            scene.missing_after(5, &reports[..2]);
            scene.missing_after(overlap, &reports);
            assert_eq!(scene.missing_after(1000, &reports[2..]).len(), usize::from(is_missed), "{job}, {overlap} s");
        }
    }

    #[test]
    fn a_full_list_is_logged_until_it_has_room() {
        let mut scene = Scene::new();
        let names = Vec::from_iter((0..MOST_OF_KIND).map(|number| number.to_string()));
        scene.missing_after(5, &Vec::from_iter(names.iter().map(|name| (Job, name.as_str(), Working))));
        assert!(scene.observed.full_kinds.is_empty());
        scene.missing_after(5, &[(Job, "further", Working), (Role, "ruler", Working)]);
        assert_eq!(scene.observed.full_kinds, [Job].into());
        assert_eq!(forget(&mut scene.saved, "job/0").len(), 1);
        scene.missing_after(5, &[(Job, "further", Working)]);
        assert!(scene.observed.full_kinds.is_empty());
        assert_eq!(scene.saved.activities.len(), MOST_OF_KIND + 1);
    }

    #[test]
    fn a_former_cluster_is_missed_unless_it_runs_or_is_adopted_or_forgotten() {
        let mut scene = Scene::new();
        assert_eq!(scene.observed.lacks_history(scene.now), None);
        assert_eq!(scene.missing_after(5, &[(Cluster, "neighbor", Pending)]), [""; 0]);
        assert_eq!(scene.observed.lacks_history(scene.now), Some(true));
        scene.missing_after(5, &[(Cluster, "neighbor", Working)]);
        let stopped = ["adopted", "lost", "neighbor"].map(|id| (Cluster, id, Failing));
        assert_eq!(scene.missing_after(5, &stopped), ["cluster/lost"]);
        assert_eq!(scene.missing_after(60, &[]), ["cluster/lost"]);
        assert_eq!(scene.observed.lacks_history(scene.now), Some(true));
        assert_eq!(forget(&mut scene.saved, "cluster/lost").len(), 1);
        assert_eq!(scene.missing_after(5, &stopped), [""; 0]);
        assert_eq!(scene.observed.lacks_history(scene.now), Some(false));
    }

    #[test]
    fn a_site_or_a_tenant_is_missed_only_if_it_has_worked_for_an_hour_on_end() {
        let mut scene = Scene::new();
        for (seconds, missed) in [(10, 0), (3500, 0), (3500, 0), (3700, 2), (10, 2)] {
            scene.missing_after(seconds, &[(Site, "ci/run", Working), (Tenant, "ring/ci", Working)]);
            assert_eq!(scene.missing_after(60, &[(Tenant, "ring/ci", Failing)]).len(), missed, "{seconds} s");
        }
    }

    #[test]
    fn senders_without_a_label_are_replaced_by_a_new_sender_of_their_tenant() {
        for (kind, name, missed) in
            [(Site, "pay/new", 0), (Tenant, "ring/pay", 0), (Site, "pay/old", 1), (Site, "ci/new", 1)]
        {
            let mut scene = Scene::new();
            let old = (Site, "pay/old", Working);
            scene.missing_after(3700, &[(Site, "pay/", Working), old]);
            assert_eq!(scene.missing_after(60, &[(kind, name, Working), old]).len(), missed, "{name}");
        }
    }

    #[test]
    fn a_ring_fails_its_tenant_without_jobs_or_with_another_tenant_but_not_without_targets() {
        let reported = |tenant: &str, labels: &str, saved: &Expected| {
            let lease =
                LeaseRequest { tenant: tenant.into(), external_labels: labels.into(), ..LeaseRequest::default() };
            tenants_of([("shop", &lease)].into_iter(), saved)
        };
        let saved = Expected { activities: reported("pay", "{}", &Expected::default()), ..Expected::default() };
        assert_eq!(saved.activities[0].state(), Working);
        assert_eq!(reported("pay", "", &saved)[0].error, "its scrapers have no jobs");
        assert_eq!(reported("other", "{}", &saved)[1].error, "its scrapers now have --scrape.tenant=other");
    }
}

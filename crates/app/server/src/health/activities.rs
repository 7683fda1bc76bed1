//! What this process does or has to do. The leader of meta expects what has worked: the reports of all processes decide.

use std::collections::BTreeSet;
use std::time::Duration;

use proto::health::{Activity, ActivityKind, ActivityState};
use scraper::{ActiveTarget, Health, PoolTargets};
use transport::Role;

use super::identity::shown_error;
use super::readings::Readings;
use crate::flags::ServerFlags;

/// A job is missed after its second failed scrape, and at least after this time.
const LEAST_JOB_TIMEOUT: Duration = Duration::from_secs(20);
/// The error of a job is cut to this length.
const MAX_ERROR_CHARS: usize = 200;

/// The roles that can be missed. An ingester is missed as a node, and a ring with a name as such.
pub(super) fn missable_roles(flags: &ServerFlags) -> Vec<(&'static str, Option<&'static str>)> {
    let roles = [
        (flags.has(Role::Scraper) && !flags.scrape.ring.is_named(), "scraper", Some("scraper_samples_total")),
        (flags.has(Role::Ruler), "ruler", Some("rule_evaluations_total")),
        (flags.has(Role::Receiver), "receiver", Some("api_received_samples_total")),
        (flags.has(Role::Querier), "querier", None),
        (flags.has(Role::Gateway), "gateway", None),
        (flags.has(Role::Compactor) && !flags.has(Role::Ingester), "compactor", None),
    ];
    roles.into_iter().filter(|(has, ..)| *has).map(|(_, name, counter)| (name, counter)).collect()
}

/// A role with a counter works once that has risen.
pub(super) fn of_role((name, counter): (&str, Option<&str>), readings: &Readings) -> Activity {
    let works = counter.is_none_or(|counter| readings.value(counter) > 0.0);
    let state = if works { ActivityState::Working } else { ActivityState::Pending };
    Activity { kind: ActivityKind::Role.into(), name: name.to_owned(), state: state.into(), ..Activity::default() }
}

/// A setting that names rule files.
pub(super) fn of_rule_files((setting, has_rules): (&str, bool)) -> Activity {
    Activity {
        kind: ActivityKind::Rules.into(),
        name: setting.to_owned(),
        state: if has_rules { ActivityState::Working } else { ActivityState::Failing }.into(),
        error: if has_rules { "" } else { "the rulers find no rules there" }.to_owned(),
        ..Activity::default()
    }
}

/// `None` if other scrapers own all targets of the job. `undiscovered` has the jobs whose discovery does not succeed.
pub(super) fn of_job(ring: &str, pool: &PoolTargets, undiscovered: &BTreeSet<String>) -> Option<Activity> {
    let owned = || pool.active.iter().filter(|target| target.is_owned);
    let (state, error) = match owned().next() {
        _ if pool.active.is_empty() && undiscovered.contains(&pool.scrape_pool) => {
            (ActivityState::Failing, "its service discovery fails, so no target is discovered".to_owned())
        }
        // It is scaled to zero. In Kubernetes, relabeling then still drops the pods of other jobs.
        _ if pool.active.is_empty() => (ActivityState::Pending, String::new()),
        None => return None,
        _ if owned().any(delivers) => (ActivityState::Working, String::new()),
        _ if owned().any(|target| target.status.health == Health::Unknown) => (ActivityState::Pending, String::new()),
        Some(first) => match first.status.problem() {
            problem if problem.is_empty() => {
                (ActivityState::Failing, "its pages are empty, or relabeling drops all samples".to_owned())
            }
            problem => (ActivityState::Failing, shown_error(&problem).chars().take(MAX_ERROR_CHARS).collect()),
        },
    };
    let interval = owned().map(|it| it.target.interval).min().unwrap_or_default();
    Some(Activity {
        kind: ActivityKind::Job.into(),
        scope: ring.to_owned(),
        name: pool.scrape_pool.clone(),
        state: state.into(),
        idle_seconds: 0,
        timeout_seconds: (LEAST_JOB_TIMEOUT + interval).as_secs(),
        error,
    })
}

fn delivers(ActiveTarget { status, .. }: &ActiveTarget) -> bool {
    status.health == Health::Up && status.has_samples && status.rejections.is_empty()
}

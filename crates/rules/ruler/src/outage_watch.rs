//! Notices that storage is unavailable, and notifies Alertmanagers about it, and about the rules that wait for the receivers.
//!
//! No rule can alert about that, because none can be evaluated. So this alert needs no storage.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, Timestamp};
use rules::{ALERTNAME, Alerts};
use series::Consistency;

use crate::failure::Failure;
use crate::services::Services;
use crate::time::wall_time;

/// An alert that a ruler sends without a rule.
#[derive(Clone, Copy)]
struct BuiltIn {
    name: &'static str,
    summary: &'static str,
    /// What is wrong with the ruler, as the predicate of a sentence.
    problem: &'static str,
}

const NOT_EVALUATED: BuiltIn = BuiltIn {
    name: "RingwoodRulesNotEvaluated",
    summary: "Recording and alerting rules are not evaluated.",
    problem: "can't read the storage",
};
/// The rules that would report the silence of the pushing sites may be among those that wait.
const WITHOUT_RECEIVERS: BuiltIn =
    BuiltIn { problem: "does not evaluate the rules that combine pushing sites", ..NOT_EVALUATED };
/// The rule with this name can't be evaluated while it is true for a shard with samples.
const WITHOUT_LEADER: BuiltIn = BuiltIn {
    name: "RingwoodShardWithoutLeader",
    summary: "A shard has running replicas, but no leader.",
    ..NOT_EVALUATED
};
/// What is asked to find out if storage can be read. Every shard has to answer.
const PROBE: &str = "count(up)";
/// The timeout of an attempt.
const PROBE_LIMIT: Duration = Duration::from_secs(20);
/// The timeout of an attempt that looks for the cause of an outage.
const QUICK_LIMIT: Duration = Duration::from_secs(5);
/// The time after which a new ruler expects storage to be available, even if it has no group yet that could fail.
const START_UP: Duration = Duration::from_secs(10);
/// The pause between two attempts.
const PAUSE: Duration = Duration::from_secs(1);

/// Checks storage after each failure. Never returns.
pub(crate) async fn watch(services: Arc<Services>) {
    let outage = &services.storage.outage;
    tokio::join!(
        outage.backlog.follow(|| outage.suspect()),
        check_storage(&services),
        report_missing_receivers(&services)
    );
}

async fn check_storage(services: &Services) {
    services.clock.sleep(START_UP).await;
    services.storage.outage.suspect();
    loop {
        services.storage.outage.suspected().await;
        let began = services.clock.now();
        match probe(services, Consistency::Strong).await {
            Ok(()) => services.storage.outage.backlog.note_answer(began),
            Err(cause) => last_until_over(services, cause).await,
        }
    }
}

/// Sends the alert while storage is unavailable, and then sends it as resolved.
async fn last_until_over(services: &Services, mut cause: Failure) {
    let clock = &services.clock;
    let outage = &services.storage.outage;
    let began = clock.now();
    let began_ms = clock.wall_ms();
    tracing::warn!(tenant = %services.storage.tenant, %cause, "storage is unavailable, and rules are not evaluated");
    let mut sent = None;
    let mut alerts = vec![NOT_EVALUATED];
    loop {
        outage.set(cause.to_string().into(), unreadable_sites(services).await);
        // A short outage, such as an election, is made up for, and needs no attention.
        if clock.now().duration_since(*sent.get_or_insert(began)) >= services.notifications.resend_delay {
            sent = Some(clock.now());
            let ends_at_ms = valid_until(services).as_ms();
            alerts.iter().for_each(|alert| send(services, *alert, &cause, began_ms, ends_at_ms));
            if alerts.len() == 1 && has_only_stale_reads(services).await {
                alerts.push(WITHOUT_LEADER);
                send(services, WITHOUT_LEADER, &cause, began_ms, ends_at_ms);
            }
        }
        clock.sleep(PAUSE).await;
        match probe(services, Consistency::Strong).await {
            Ok(()) => break,
            Err(failure) => cause = failure,
        }
    }
    outage.end();
    tracing::info!(tenant = %services.storage.tenant, "storage is available again, and rules are evaluated");
    if sent.is_some_and(|sent| sent > began) {
        alerts.into_iter().for_each(|alert| send(services, alert, &cause, began_ms, clock.wall_ms()));
    }
}

/// Sends the alert while rules wait and no receiver runs, and then sends it as resolved.
async fn report_missing_receivers(services: &Services) {
    let Services { clock, receivers, sites, notifications, .. } = services;
    let cause = Failure::temporary("no receiver runs");
    loop {
        receivers.has_held_rule.notified().await;
        let (began, began_ms) = (clock.now(), clock.wall_ms());
        let mut sent = None;
        while receivers.lacks_receivers(&sites.now()).await {
            if clock.now().duration_since(sent.unwrap_or(began)) >= notifications.resend_delay {
                sent = Some(clock.now());
                send(services, WITHOUT_RECEIVERS, &cause, began_ms, valid_until(services).as_ms());
            }
            clock.sleep(PAUSE).await;
        }
        if sent.is_some() {
            send(services, WITHOUT_RECEIVERS, &cause, began_ms, clock.wall_ms());
        }
    }
}

/// The end of a firing alert that is sent now. It is sent again only between two attempts to read the storage.
fn valid_until(services: &Services) -> Timestamp {
    let valid = services.notifications.resend_delay.saturating_mul(Alerts::VALID_DELAYS);
    wall_time(&services.clock).saturating_add(valid.max(2 * (PROBE_LIMIT + PAUSE)))
}

/// The sites that can't be read, if all others can.
async fn unreadable_sites(services: &Services) -> Option<BTreeSet<String>> {
    // An error says no more than that storage is unavailable.
    let (label, sites) = services.storage.queries(Consistency::Strong).storage.unreadable_sites().await.ok()??;
    (label == services.sites.label).then_some(sites)
}

/// Whether replicas answer, and leaders do not.
async fn has_only_stale_reads(services: &Services) -> bool {
    let answers = async |consistency| {
        matches!(services.clock.timeout(QUICK_LIMIT, probe(services, consistency)).await, Some(Ok(())))
    };
    answers(Consistency::StaleOk).await && !answers(Consistency::Strong).await
}

async fn probe(services: &Services, consistency: Consistency) -> Result<(), Failure> {
    let queries = services.storage.queries(consistency);
    let asked = queries.ask_regardless(PROBE, services.clock.wall_ms());
    match services.clock.timeout(PROBE_LIMIT, asked).await {
        Some(Err(failure)) if failure.is_temporary => Err(failure),
        // Another failure is an answer.
        Some(_) => Ok(()),
        None => Err(Failure::temporary(format!("storage did not answer within {PROBE_LIMIT:?}"))),
    }
}

fn send(services: &Services, alert: BuiltIn, cause: &Failure, starts_at_ms: i64, ends_at_ms: i64) {
    let BuiltIn { name, summary, problem } = alert;
    // The common Alertmanagers get one such alert, and not one for each tenant.
    let Some(notifier) = services.notifications.notifiers.own(&services.storage.tenant) else { return };
    let labels = Labels::from_pairs([(ALERTNAME, name), ("severity", "critical")]);
    let description = format!(
        "The ruler {} {problem}: {cause}. Alerts that fired before are still sent, but new ones are not noticed.",
        services.writer.name
    );
    let external_url = services.notifications.context.lock().external_url.clone();
    let runbook = format!("{external_url}/docs/runbooks/{name}.md");
    let annotations = Labels::from_pairs([
        ("summary", summary),
        ("description", description.as_str()),
        ("runbook_url", runbook.as_str()),
    ]);
    let generator_url = external_url + "/rules";
    let is_firing = ends_at_ms > services.clock.wall_ms();
    let precedence = notifier::Precedence::Overrides;
    let alert = notifier::Alert { labels, annotations, starts_at_ms, ends_at_ms, is_firing, precedence, generator_url };
    notifier.send(vec![alert]);
}

//! Keeps the alerts from before the start alive in Alertmanager, until meta can tell the ruler about them, and while their rules wait for
//! the history of Prometheus.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use notifier::Notifier;
use ruler::{Ruler, graph_link};
use shared_state::{Listing, SharedState, Space, StateError};

use crate::addresses::external_address;
use crate::process::Process;

const SHORTEST_PAUSE: Duration = Duration::from_millis(500);
const LONGEST_PAUSE: Duration = Duration::from_secs(15);

pub(super) fn keep(process: &Process, state: &SharedState, ruler: Arc<Ruler>, notifier: Notifier) {
    let resend_delay = process.flags.rules.resend_delay;
    let tenant = process.flags.scrape.tenant.clone();
    let external_url = external_address(&process.flags).trim_end_matches('/').to_owned();
    let clock = process.clock.clone();
    let pause = (resend_delay / 4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
    let import = process.import.clone();
    let state = state.with_limit(pause);
    process.tasks.spawn_until_stopped("earlier-alerts", async move {
        loop {
            clock.sleep(pause).await;
            let answer = state.list(Space::Alerts, Some(&tenant), &mut Listing::default()).await;
            if !matches!(answer, Err(StateError::Unavailable(_))) {
                break;
            }
            // A new pod may have another URL than the former one, and the rules of the API are in meta.
            let groups = ruler.groups(&tenant);
            let links: HashSet<String> =
                groups.iter().flat_map(|status| &status.group.rules).map(|rule| graph_link(&rule.query)).collect();
            let is_own = |url: &str| {
                url.rfind("/graph?").is_some_and(|at| url[..at] == external_url || links.contains(&url[at..]))
            };
            alertmanager::prolong_alerts(&notifier, &clock, resend_delay, &is_own).await;
        }
        while import.is_running() {
            let groups = ruler.groups(&tenant);
            let rules = groups.iter().flat_map(|status| status.group.rules.iter().zip(&status.rules));
            let waiting = rules.filter(|(rule, status)| status.waits_for_import && rule.alerting().is_some());
            let links: HashSet<String> = waiting.map(|(rule, _)| graph_link(&rule.query)).collect();
            if !links.is_empty() {
                let is_waiting = |url: &str| url.rfind("/graph?").is_some_and(|at| links.contains(&url[at..]));
                alertmanager::prolong_alerts(&notifier, &clock, resend_delay, &is_waiting).await;
            }
            clock.sleep(pause).await;
        }
    });
}

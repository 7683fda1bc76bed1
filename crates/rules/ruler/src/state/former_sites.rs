//! Finds the sites for which a former owner of a rule has stored results.
//!
//! A shard ends the series that are missing in a row. But if a site is missing in a result altogether, the ruler has to know that the
//! site has had a row, and end that row.

use model::{METRIC_NAME, Matcher, TimeRange};
use rules::{ALERTNAME, ALERTS, Rule};
use series::{Budget, Consistency, LabelQuery};

use crate::groups::schedule::Tick;
use crate::output::results::ResultTarget;
use crate::services::Services;
use crate::sites::MOST_SITES;

/// Gives the target of a rule in the rest a row for each site that the rule's recent series name.
pub(super) async fn add(target: &mut ResultTarget, rule: &Rule, tick: Tick, services: &Services) {
    let division = services.sites.now().division.clone();
    let matchers = match rule.alerting() {
        Some(_) => [Matcher::equal(METRIC_NAME, ALERTS), Matcher::equal(ALERTNAME, &rule.name)].into(),
        None => [Matcher::equal(METRIC_NAME, &rule.name)].into(),
    };
    let time = tick.sample_time();
    let range = TimeRange::inclusive(time.saturating_sub(services.storage.lookback()), time);
    let query = LabelQuery { matchers, range, limit: MOST_SITES + division.sites.len(), budget: Budget::unlimited() };
    let storage = services.storage.queries(Consistency::Bounded).storage;
    let asking = storage.label_values(&services.sites.label, query);
    let Some(Ok(sites)) = services.clock.timeout(tick.interval / 4, asking).await else {
        tracing::info!(
            rule = rule.name,
            "can't find the sites of a rule's last results, which may end without staleness markers"
        );
        return;
    };
    // The subgroups of the known sites write the results of a divided rule.
    for site in sites.iter().filter(|site| rule.undivided.is_some() || !division.sites.contains(*site)) {
        services.writer.add_site(target, site);
    }
}

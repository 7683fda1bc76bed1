//! Why a job has no targets.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::{Labels, LabelsBuilder};
use relabel::{Keep, Rule, RuleConfig};
use scraper::Scraper;
use tokio::time::Instant;

/// The time between two checks. A job is reported if it has no targets in two of them, so that discovery has time to find some.
const INTERVAL: Duration = Duration::from_secs(30);
/// How many label values a reason shows.
const SHOWN_VALUES: usize = 5;

/// The jobs without targets.
#[derive(Default)]
pub(crate) struct EmptyJobs {
    checked: Option<Instant>,
    at_last_check: BTreeSet<String>,
    /// The reason for each job's name.
    pub(crate) reasons: BTreeMap<String, String>,
}

impl EmptyJobs {
    /// Checks the jobs of a scraper, unless that was done recently.
    pub(crate) fn check(&mut self, scraper: &Scraper, now: Instant) {
        if self.checked.is_some_and(|checked| now.duration_since(checked) < INTERVAL) {
            return;
        }
        let before = std::mem::replace(self, Self { checked: Some(now), ..Self::default() });
        for pool in scraper.targets().into_iter().filter(|pool| pool.active.is_empty()) {
            if let Some(job) = scraper.job(&pool.scrape_pool).filter(|job| before.at_last_check.contains(&job.name)) {
                let mut reason = reason(&job.relabel_rules, &pool.dropped);
                if pool.dropped.len() < pool.dropped_count {
                    reason += &format!(" (among the {} dropped targets that are kept)", pool.dropped.len());
                }
                self.reasons.insert(job.name.clone(), reason);
            }
            self.at_last_check.insert(pool.scrape_pool);
        }
    }
}

/// Describes the last rule that drops a target: the targets that get so far are most likely those that were meant.
fn reason(rules: &[Rule], dropped: &[Labels]) -> String {
    let mut inputs = BTreeMap::<usize, BTreeSet<String>>::new();
    for target in dropped {
        let mut labels = LabelsBuilder::from(target);
        let Some(index) = rules.iter().position(|rule| rule.apply(&mut labels) == Keep::No) else { continue };
        let config = rules[index].config();
        let values = config.source_labels.iter().flatten().map(|name| labels.get(name).unwrap_or_default());
        inputs.entry(index).or_default().insert(values.collect::<Vec<_>>().join(&config.separator));
    }
    let Some((index, values)) = inputs.pop_last() else {
        return "discovery finds nothing with a valid address: check the namespaces and the scraper's log".to_owned();
    };
    let config = rules[index].config();
    let mut shown: Vec<_> = values.iter().take(SHOWN_VALUES).map(|value| format!("{value:?}")).collect();
    shown.extend((values.len() > SHOWN_VALUES).then(|| "others".to_owned()));
    format!(
        "{} is {}, so the rule `{} {}` drops the last candidates",
        config.source_labels.as_deref().unwrap_or_default().join(&config.separator),
        shown.join(" or "),
        config.action.map_or("", |action| action.as_str()),
        config.regex.as_deref().unwrap_or(RuleConfig::DEFAULT_REGEX),
    )
}

#[cfg(test)]
mod tests {
    use model::NameScheme;
    use relabel::Action;

    use super::*;

    #[test]
    fn the_last_rule_that_drops_a_target_is_the_reason() {
        let keep = |label: &str, regex: &str| {
            let source_labels = Some(vec![label.to_owned()]);
            let regex = Some(regex.to_owned());
            let config = RuleConfig { source_labels, regex, action: Some(Action::Keep), ..RuleConfig::default() };
            Rule::new(config, NameScheme::Utf8).unwrap()
        };
        let rules = [keep("app", "web"), keep("port", "metrics")];
        let dropped = [("db", "sql"), ("web", "http"), ("web", "grpc"), ("web", "http")]
            .map(|(app, port)| Labels::from_pairs([("app", app), ("port", port)]));
        let expected = r#"port is "grpc" or "http", so the rule `keep metrics` drops the last candidates"#;
        assert_eq!(reason(&rules, &dropped), expected);
        assert!(reason(&rules, &dropped[..1]).starts_with(r#"app is "db", so the rule `keep web`"#));
        assert!(reason(&rules, &[]).starts_with("discovery finds nothing"));
    }
}

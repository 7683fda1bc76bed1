//! Alerts and their labels.

use std::ops::Range;
use std::sync::Arc;

use model::{Labels, LabelsBuilder, Timestamp};
use relabel::{Keep, Rule};

/// An alert, as a rule reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alert {
    /// What identifies the alert; at least `alertname`.
    pub labels: Labels,
    /// Texts for people, which do not identify the alert.
    pub annotations: Labels,
    /// When it began to fire, in milliseconds since the Unix epoch.
    pub starts_at_ms: i64,
    /// When it ended, or when it ends unless it is sent again.
    pub ends_at_ms: i64,
    /// Whether it still fires. Such an alert is not sent after `ends_at_ms`, when it would count as resolved.
    pub is_firing: bool,
    /// Whether it is sent although another sender has told an Alertmanager the opposite.
    pub precedence: Precedence,
    /// The page that shows the alert's expression.
    pub generator_url: String,
}

/// What happens to an alert that contradicts another sender, such as a second centre with the same rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Precedence {
    /// The alert is sent in any case.
    Overrides,
    /// The other sender may know better. A firing alert is not sent to an Alertmanager that has resolved it since it was delivered.
    /// A resolved alert is not repeated to an Alertmanager in which another sender keeps it firing.
    Yields {
        /// The last delivery of the process from which the firing alert was taken over.
        delivered_by_predecessor: Option<FormerDelivery>,
    },
}

/// What is known about the last time at which another process has sent a firing alert.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormerDelivery {
    /// The alert was sent at the start of this range or later, and does not expire before the end.
    pub valid: Range<Timestamp>,
    /// The labels that the alert has from its rule. That process may have added other external labels to them.
    pub own_labels: Labels,
}

/// Adds external labels where they are missing, and applies rules. Returns the alerts that still have labels: Alertmanager refuses
/// others.
pub(crate) fn relabelled(mut alerts: Vec<Arc<Alert>>, external: &Labels, rules: &[Rule]) -> Vec<Arc<Alert>> {
    alerts.retain_mut(|alert| {
        let Some(labels) = labels_to_send(&alert.labels, external, rules) else { return false };
        // Alerts are copied only if they are in other queues with other labels.
        if labels != alert.labels {
            Arc::make_mut(alert).labels = labels;
        }
        true
    });
    alerts
}

/// The labels of one alert after [`relabelled`]; `None` if it is dropped.
pub(crate) fn labels_to_send(own: &Labels, external: &Labels, rules: &[Rule]) -> Option<Labels> {
    let mut labels = LabelsBuilder::from(own);
    for (name, value) in external.iter().filter(|(name, _)| own.get(name).is_none()) {
        labels.set(name, value);
    }
    (relabel::apply(rules, &mut labels) != Keep::No && !labels.is_empty()).then(|| labels.build())
}

#[cfg(test)]
mod tests {
    use model::NameScheme;
    use relabel::RuleConfig;

    use super::*;

    fn alert(labels: &[(&str, &str)]) -> Arc<Alert> {
        let labels = Labels::from_pairs(labels.iter().copied());
        let annotations = Labels::empty();
        Arc::new(Alert {
            labels,
            annotations,
            starts_at_ms: 0,
            ends_at_ms: 0,
            is_firing: false,
            precedence: Precedence::Overrides,
            generator_url: String::new(),
        })
    }

    fn rule(config: RuleConfig) -> Rule {
        Rule::new(config, NameScheme::Utf8).unwrap()
    }

    #[track_caller]
    fn check(rules: &[RuleConfig], before: &[(&str, &str)], after: Option<&[(&str, &str)]>) {
        let external = Labels::from_pairs([("cluster", "eu"), ("replica", "a")]);
        let rules: Vec<_> = rules.iter().cloned().map(rule).collect();
        assert_eq!(
            relabelled(vec![alert(before)], &external, &rules),
            after.map(alert).into_iter().collect::<Vec<_>>()
        );
    }

    #[test]
    fn external_labels_are_added_before_rules_apply() {
        let of = |action: &str, regex: &str| RuleConfig {
            action: Some(action.parse().unwrap()),
            regex: Some(regex.to_owned()),
            ..RuleConfig::default()
        };
        check(&[], &[("a", "1"), ("cluster", "us")], Some(&[("a", "1"), ("cluster", "us"), ("replica", "a")]));
        check(&[of("labeldrop", "replica")], &[("a", "1")], Some(&[("a", "1"), ("cluster", "eu")]));
        let drop_eu = RuleConfig { source_labels: Some(vec!["cluster".to_owned()]), ..of("drop", "eu") };
        check(std::slice::from_ref(&drop_eu), &[("a", "1")], None);
        check(&[drop_eu], &[("cluster", "us")], Some(&[("cluster", "us"), ("replica", "a")]));
        check(&[of("labeldrop", ".*")], &[("a", "1")], None);
    }

    #[test]
    fn only_changed_alerts_are_copied() {
        let alerts = vec![alert(&[("a", "1")]), alert(&[("a", "1"), ("b", "2")])];
        let changed = relabelled(alerts.clone(), &Labels::from_pairs([("b", "2")]), &[]);
        assert!(!Arc::ptr_eq(&alerts[0], &changed[0]) && Arc::ptr_eq(&alerts[1], &changed[1]));
        assert_eq!(alerts[0].labels, Labels::from_pairs([("a", "1")]), "other queues keep their labels");
        assert_eq!(changed[0].labels, changed[1].labels);
    }
}

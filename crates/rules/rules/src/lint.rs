//! Mistakes in valid rules, which make no evaluation fail.

mod expression;

use std::collections::BTreeSet;

use model::{METRIC_NAME, Matcher, Value};
use promql::{Descend, Expr};
use template::Sample;

use crate::alerts::{ALERTNAME, ALERTS, ALERTS_FOR_STATE};
use crate::comparison::left_side;
use crate::evaluate::{At, Context, Expander, Queries, QueryFailure, RuleError};
use crate::group::{AlertingRule, Rule};

impl Rule {
    /// What is wrong with the expression, whatever series there are.
    pub fn lint_expression(&self) -> Option<String> {
        if let Some(why) = expression::why_empty(&self.expr) {
            let effect = if self.alerting().is_some() { "the alert can't fire" } else { "the rule records nothing" };
            return Some(format!("{effect}: {why}"));
        }
        let returns_bool = matches!(self.expr.without_parens(), Expr::Binary(binary) if binary.returns_bool);
        (returns_bool && self.alerting().is_some())
            .then(|| "the alert fires for every series: a comparison with bool also has a result if it is false".into())
    }

    /// Fails if no result of the rule could pass its restriction, so that an alert does not fail only when it is due.
    pub(crate) fn check_restriction(&self) -> Result<(), RuleError> {
        let is_alert = self.alerting().is_some();
        let refuses = |matcher: &&Matcher| {
            let value = match (matcher.name(), self.labels.get(matcher.name())) {
                (METRIC_NAME, Some(_)) => return false,
                (METRIC_NAME, None) if is_alert => ALERTS,
                (METRIC_NAME, None) => &self.name,
                (ALERTNAME, _) if is_alert => &self.name,
                (_, Some(text)) if text.is_empty() || is_alert && text.contains("{{") => return false,
                (_, Some(text)) => text,
                (name, None) if expression::may_have(&self.expr, name) => return false,
                (name, None) => self.restriction.only_value_of(name).unwrap_or_default(),
            };
            !matcher.matches(value)
        };
        match self.restriction.matchers().iter().find(refuses) {
            Some(matcher) => Err(RuleError::NeverAllowed(matcher.to_string())),
            None => Ok(()),
        }
    }

    /// What is wrong with the labels and with their use in templates, whatever series there are.
    pub fn lint_labels(&self) -> Vec<String> {
        let mut findings = Vec::new();
        for (name, text) in &self.labels {
            if name.starts_with("__") && !["__type__", "__unit__"].contains(&name.as_str()) {
                findings.push(format!("the label {name} begins with __, which is reserved"));
            }
            match self.alerting() {
                None if text.contains("{{") => {
                    findings.push(format!("the label {name} is a template, which recording rules do not expand"));
                }
                Some(_) if name == ALERTNAME => {
                    findings.push(format!("the label {name} is replaced by the name of the rule"));
                }
                Some(_) if is_unconditional(text) && (text.contains("$value") || text.contains(".Value")) => {
                    findings.push(contains_value(name));
                }
                _ => {}
            }
        }
        let used = self.alerting().map(|alerting| self.labels_in_templates(alerting)).unwrap_or_default();
        let removed = used.into_iter().filter(|name| !expression::may_have(&self.expr, name));
        findings.extend(removed.map(|name| format!("a template uses the label {name}, which the expression removes")));
        findings
    }

    /// The labels that templates expect results to have.
    fn labels_in_templates<'a>(&'a self, alerting: &'a AlertingRule) -> BTreeSet<&'a str> {
        // Templates with conditions may expect that a label is missing.
        let texts = self.labels.values().chain(alerting.annotations.values()).filter(|text| is_unconditional(text));
        let uses = texts.flat_map(|text| text.split("$labels.").skip(1));
        uses.filter_map(|rest| rest.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next()).collect()
    }

    /// The selectors that are expected to match series: not those of alerts, nor those in `absent`. A rule about Ringwood has none,
    /// since many of its metrics exist only with a feature or after a failure.
    pub fn expected_selectors(&self) -> Vec<&[Matcher]> {
        let is_absent = |expr: &&Expr| matches!(expr, Expr::Call(call) if call.function.name.starts_with("absent"));
        let mut selectors = Vec::new();
        self.expr.walk(&mut |expr, parents| {
            if let Some(selector) = expr.selector()
                && ![ALERTS, ALERTS_FOR_STATE].contains(&selector.name())
                && !parents.iter().any(is_absent)
                && !selectors.contains(&&selector.matchers[..])
            {
                selectors.push(&selector.matchers[..]);
            }
            Descend::Into
        });
        let is_own = |matcher: &Matcher| matcher.name() == METRIC_NAME && matcher.value().starts_with("ringwood_");
        if selectors.iter().copied().flatten().any(is_own) { Vec::new() } else { selectors }
    }

    /// What is wrong with the templates of an alert, if they are expanded for a series that could fire it.
    ///
    /// # Errors
    /// If the query for such series fails.
    pub async fn lint_templates(
        &self,
        at: At,
        context: &Context,
        queries: &dyn Queries,
    ) -> Result<Vec<String>, QueryFailure> {
        let Some(alerting) = self.alerting() else { return Ok(Vec::new()) };
        if !self.labels.values().chain(alerting.annotations.values()).any(|text| text.contains("{{")) {
            return Ok(Vec::new());
        }
        let candidates = queries.query(&left_side(&self.expr).unwrap_or(&self.expr).to_string(), at.time_ms).await?;
        let Some(sample) = candidates.first() else { return Ok(Vec::new()) };
        let mut expander = Expander::new(at, context, queries);
        let mut findings = Vec::new();
        for (name, template) in alerting.label_templates.iter().chain(&alerting.annotation_templates) {
            if let Err(error) = expander.try_expand(template, sample).await {
                findings.push(format!("the template of {name} fails for {}: {error}", sample.labels));
            }
        }
        // Close values, so that a label which is chosen by a threshold is rarely reported.
        let [low, high] =
            [123_456.0, 124_567.0].map(|value| Sample { labels: sample.labels.clone(), value: Value::Float(value) });
        for (name, template) in &alerting.label_templates {
            if expander.try_expand(template, &low).await.ok() != expander.try_expand(template, &high).await.ok() {
                findings.push(contains_value(name));
            }
        }
        for name in self.labels_in_templates(alerting) {
            if candidates.iter().all(|candidate| candidate.labels.get(name).is_none()) {
                findings.push(format!("a template uses the label {name}, which no series of the expression has"));
            }
        }
        findings.sort_unstable();
        findings.dedup();
        Ok(findings)
    }
}

/// Whether a text is a template without conditions and loops.
fn is_unconditional(text: &str) -> bool {
    text.contains("{{") && !["end }}", "end -}}", "end}}"].iter().any(|end| text.contains(end))
}

fn contains_value(label: &str) -> String {
    format!("the label {label} contains the value, so each new value begins a new alert")
}

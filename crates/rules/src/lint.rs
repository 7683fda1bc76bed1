//! Mistakes that only show with real series.

use model::{Matcher, Value};
use promql::{Descend, Expr};
use template::Sample;

use crate::alerts::{ALERTS, ALERTS_FOR_STATE};
use crate::comparison::left_side;
use crate::evaluate::{At, Context, Expander, Queries};
use crate::group::Rule;

impl Rule {
    /// The selectors that are expected to match series: not those of alerts, nor those in `absent`.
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
        selectors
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
    ) -> Result<Vec<String>, String> {
        let Some(alerting) = self.alerting() else { return Ok(Vec::new()) };
        let texts = || self.labels.values().chain(alerting.annotations.values()).filter(|text| text.contains("{{"));
        if texts().next().is_none() {
            return Ok(Vec::new());
        }
        let candidates = queries.query(&left_side(&self.expr).unwrap_or(&self.expr).to_string(), at.time_ms).await?;
        let Some(sample) = candidates.first() else { return Ok(Vec::new()) };
        let (mut expander, mut findings) = (Expander::new(at, context, queries), Vec::new());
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
                findings.push(format!("the label {name} contains the value, so each new value begins a new alert"));
            }
        }
        // Templates with conditions may expect that a label is missing.
        for rest in texts()
            .filter(|text| !text.contains("end }}") && !text.contains("end -}}"))
            .flat_map(|text| text.split("$labels.").skip(1))
        {
            let name = rest.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next().unwrap_or_default();
            if candidates.iter().all(|candidate| candidate.labels.get(name).is_none()) {
                findings.push(format!("a template uses the label {name}, which no series of the expression has"));
            }
        }
        findings.sort_unstable();
        findings.dedup();
        Ok(findings)
    }
}

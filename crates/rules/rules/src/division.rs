//! Whether a group can be evaluated for some sites at a time: docs/adr/0023-rules-by-site.md.

use promql::{has_selector, mixing_part};

use crate::group::{Group, Rule};

/// Why the results for one site may depend on the series of another.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Undivided {
    /// The group has a limit.
    #[error("its limit counts for all sites together")]
    Limit,
    /// A rule sets the label of the site.
    #[error("rule {rule} sets the label {label}")]
    SetsLabel {
        /// The name of the rule.
        rule: String,
        /// The label.
        label: String,
    },
    /// A part of an expression mixes sites, or has results of no site.
    #[error("in rule {rule}, {part} does not preserve the label {label}")]
    Expression {
        /// The name of the rule.
        rule: String,
        /// The beginning of that part.
        part: String,
        /// The label.
        label: String,
    },
}

/// How much of an expression is quoted.
const PART_CHARS: usize = 80;

impl Group {
    /// Checks that the results with a value of `label` depend only on the series with that value, and that each result has the value
    /// of its series.
    ///
    /// # Errors
    /// The first reason why that is not certain.
    pub fn check_divisible(&self, label: &str) -> Result<(), Undivided> {
        if self.limit > 0 {
            return Err(Undivided::Limit);
        }
        self.rules.iter().try_for_each(|rule| check_rule(rule, label))
    }
}

fn check_rule(rule: &Rule, label: &str) -> Result<(), Undivided> {
    let copies = |text: &String| {
        rule.alerting().is_some() && text.split_whitespace().collect::<String>() == format!("{{{{$labels.{label}}}}}")
    };
    if rule.labels.get(label).is_some_and(|text| !copies(text)) {
        return Err(Undivided::SetsLabel { rule: rule.name.clone(), label: label.to_owned() });
    }
    let mixing = if has_selector(&rule.expr) { mixing_part(&rule.expr, label) } else { Some(&rule.expr) };
    let Some(mixing) = mixing else { return Ok(()) };
    let mut part = mixing.to_string();
    if let Some((end, _)) = part.char_indices().nth(PART_CHARS) {
        part.replace_range(end.., "…");
    }
    Err(Undivided::Expression { rule: rule.name.clone(), part, label: label.to_owned() })
}

//! Which rules of a group can be evaluated for some sites at a time: docs/adr/0023-rules-by-site.md.

use promql::{has_selector, mixing_part};

use crate::graph::{neighbours, reached};
use crate::group::{Group, Rule};
use crate::undivided::Undivided;

/// How much of an expression is quoted.
const PART_CHARS: usize = 80;

impl Group {
    /// Notes in each rule whether the rule is divided by the values of `label`.
    ///
    /// A rule is divided if its results with a value of `label` depend only on the series with that value, and each result has the
    /// value of its series.
    #[must_use]
    pub fn divided(mut self, label: &str) -> Self {
        let reasons = self.reasons_against_division(label);
        for (rule, reason) in self.rules.iter_mut().zip(reasons) {
            rule.undivided = reason;
        }
        self
    }

    /// Why no rule of the group is divided; `None` if some rule is.
    pub fn undivided(&self) -> Option<&Undivided> {
        let reasons: Option<Vec<&Undivided>> = self.rules.iter().map(|rule| rule.undivided.as_ref()).collect();
        reasons?.into_iter().find(|reason| !matches!(reason, Undivided::Neighbour { .. }))
    }

    fn reasons_against_division(&self, label: &str) -> Vec<Option<Undivided>> {
        let for_all = |reason| vec![reason; self.rules.len()];
        if !self.scope.is_empty() {
            return for_all(None);
        }
        if self.limit > 0 {
            return for_all(Some(Undivided::Limit));
        }
        let mut reasons: Vec<_> = self.rules.iter().map(|rule| check_rule(rule, label).err()).collect();
        let mixing: Vec<usize> = (0..reasons.len()).filter(|at| reasons[*at].is_some()).collect();
        if mixing.is_empty() {
            return reasons;
        }
        // The sites of a group can have different rulers, and a rule must see what earlier rules of its group have stored in the
        // same tick. So the rules that share results are evaluated by one ruler.
        let neighbours = neighbours(self);
        for at in mixing {
            for neighbour in reached([at], &neighbours) {
                reasons[neighbour].get_or_insert_with(|| Undivided::Neighbour { rule: self.rules[at].name.clone() });
            }
        }
        reasons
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

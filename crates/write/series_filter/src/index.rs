//! Finds the entries that may match a series, without trying each of them.

use std::collections::BTreeMap;

use foldhash::HashMap;
use model::{LabelsRef, METRIC_NAME, MatchOp, Matcher};
use re2::Regex;

use crate::entry::Entry;

/// The positions of some entries, each filed under one matcher of its selector.
#[derive(Debug, Default)]
pub(crate) struct Index {
    by_label: Vec<(Box<str>, LabelIndex)>,
    /// The entries whose matchers all pass a series without their label.
    others: Vec<usize>,
}

/// The entries that are filed under one label.
#[derive(Debug, Default)]
struct LabelIndex {
    by_value: HashMap<Box<str>, Vec<usize>>,
    /// The entries whose matcher has no list of values.
    by_pattern: Vec<usize>,
    /// Matches each value that one of these entries accepts; `None` if their matchers can't be combined.
    any_pattern: Option<Regex>,
}

impl Index {
    pub(crate) fn new(entries: &[Entry]) -> Self {
        let mut by_label: BTreeMap<&str, (LabelIndex, Vec<&Matcher>)> = BTreeMap::new();
        let mut others = Vec::new();
        for (position, entry) in entries.iter().enumerate() {
            let needed = entry.selector.0.iter().filter(|matcher| !matcher.matches_empty());
            // The name of the metric is the label that excludes the most series, and the cheapest to find.
            let Some(matcher) = needed.max_by_key(|it| (it.name() == METRIC_NAME, listed_values(it).is_some())) else {
                others.push(position);
                continue;
            };
            let (index, patterns) = by_label.entry(matcher.name()).or_default();
            match listed_values(matcher) {
                Some(values) => {
                    values.into_iter().for_each(|it| index.by_value.entry(it.into()).or_default().push(position))
                }
                None => {
                    index.by_pattern.push(position);
                    patterns.push(matcher);
                }
            }
        }
        let finish = |(name, (index, patterns)): (&str, (LabelIndex, Vec<&Matcher>))| {
            (name.into(), LabelIndex { any_pattern: combined(&patterns), ..index })
        };
        Self { by_label: by_label.into_iter().map(finish).collect(), others }
    }

    /// Calls `visit` with the position of each entry that matches a series, and of some entries that do not.
    #[inline]
    pub(crate) fn visit_candidates(&self, labels: LabelsRef<'_>, mut visit: impl FnMut(usize)) {
        for (name, index) in &self.by_label {
            let Some(value) = labels.get(name) else { continue };
            index.by_value.get(value).into_iter().flatten().copied().for_each(&mut visit);
            if !index.by_pattern.is_empty() && index.any_pattern.as_ref().is_none_or(|any| any.is_match(value)) {
                index.by_pattern.iter().copied().for_each(&mut visit);
            }
        }
        self.others.iter().copied().for_each(visit);
    }
}

/// All values that a matcher accepts, if these are few.
fn listed_values(matcher: &Matcher) -> Option<Vec<&str>> {
    match matcher.op() {
        MatchOp::Equal => Some(vec![matcher.value()]),
        MatchOp::Regex => Some(matcher.regex()?.set_matches()?.iter().map(String::as_str).collect()),
        MatchOp::NotEqual | MatchOp::NotRegex => None,
    }
}

/// One expression for the values that any of some matchers accepts.
fn combined(matchers: &[&Matcher]) -> Option<Regex> {
    // A literal that begins with \Q may run to the end of its expression, and would swallow the next one.
    let can_be_combined = |matcher: &&Matcher| matcher.op() == MatchOp::Regex && !matcher.value().contains(r"\Q");
    if matchers.len() < 2 || !matchers.iter().all(can_be_combined) {
        return None;
    }
    let alternatives: Vec<String> = matchers.iter().map(|matcher| format!("(?:{})", matcher.value())).collect();
    // The combination may be too large. Each entry is then tried by itself, with the same results.
    Regex::anchored(&alternatives.join("|")).ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use model::Labels;

    use super::*;
    use crate::entry::tests::entry;

    #[test]
    fn no_matching_entry_is_missed() {
        let mut rng = fastrand::Rng::with_seed(1);
        let names = [METRIC_NAME, "job", "user"];
        let patterns = ["", "a", "ab", "a|b", "a.*", ".*b", "(?i)A.", ".+", "a?", r"\\Qa\\E"];
        let mut match_count = 0;
        for _ in 0..300 {
            let matcher = |rng: &mut fastrand::Rng| {
                let op = rng.choice(["=", "=~", "=~", "=~", "!=", "!~"]).unwrap();
                format!("{}{op}\"{}\"", rng.choice(names).unwrap(), rng.choice(patterns).unwrap())
            };
            let mut selector = || Vec::from_iter((0..rng.usize(1..3)).map(|_| matcher(&mut rng))).join(",");
            let entries = Vec::from_iter((0..6).map(|_| entry(&format!("{{{}}}", selector()), &[])));
            let index = Index::new(&entries);
            for _ in 0..20 {
                let values = ["", "a", "b", "ab", "a\nb", "c"];
                let labels = Labels::from_pairs(names.map(|name| (name, rng.choice(values).unwrap())));
                let mut candidates = BTreeSet::new();
                index.visit_candidates(labels.borrowed(), |position| _ = candidates.insert(position));
                for (position, entry) in entries.iter().enumerate().filter(|(_, it)| it.selector.matches(&labels)) {
                    assert!(candidates.contains(&position), "{} for {labels}", entry.selector);
                    match_count += 1;
                }
            }
        }
        assert!(match_count > 5000, "{match_count}");
    }

    #[test]
    fn entries_for_other_metrics_are_not_tried() {
        let texts = (0..50).flat_map(|n| [format!("m{n}{{job=\"a\"}}"), format!("{{__name__=~\"p{n}_.+\"}}")]);
        let index = Index::new(&Vec::from_iter(texts.map(|text| entry(&text, &[]))));
        let labels = Labels::from_pairs([(METRIC_NAME, "other"), ("job", "a")]);
        index.visit_candidates(labels.borrowed(), |position| panic!("entry {position} was tried"));
    }
}

//! The result of an examination.

use std::collections::BTreeMap;

use proto::health::{Check, Problem};

/// For each failed check and the name of each of its causes, a sentence without its subject.
#[derive(Default)]
pub(super) struct Found(BTreeMap<Check, BTreeMap<String, String>>);

impl Found {
    /// The first text about a cause stays.
    pub(super) fn add(&mut self, check: Check, cause: &str, text: String) {
        self.0.entry(check).or_default().entry(cause.to_owned()).or_insert(text);
    }

    pub(super) fn has(&self, check: Check, cause: &str) -> bool {
        self.0.get(&check).is_some_and(|causes| causes.contains_key(cause))
    }

    pub(super) fn has_check(&self, check: Check) -> bool {
        self.0.contains_key(&check)
    }

    /// The first text of a check, unless another examination has found that check, with whatever cause.
    pub(super) fn first_if_missing_in(&self, other: &Self, check: Check) -> Option<&String> {
        if other.has_check(check) { None } else { self.0.get(&check)?.values().next() }
    }

    /// The texts of these checks whose causes another examination has not found.
    pub(super) fn missing_in(&self, other: &Self, checks: &[Check]) -> Vec<&String> {
        let all = self.0.iter().flat_map(|(check, causes)| causes.iter().map(|(cause, text)| (*check, cause, text)));
        all.filter(|(check, cause, _)| checks.contains(check) && !other.has(*check, cause))
            .map(|(.., text)| text)
            .collect()
    }

    /// The first problems of each check, and one that counts its others.
    pub(super) fn problems(&self, most_of_check: usize) -> Vec<Problem> {
        let mut problems = Vec::new();
        for (check, causes) in &self.0 {
            let count =
                (causes.len() > most_of_check).then(|| format!("has {} problems of this kind in all", causes.len()));
            let texts = causes.values().take(most_of_check).cloned().chain(count);
            problems.extend(texts.map(|text| Problem { check: (*check).into(), text }));
        }
        problems
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_problems_of_one_check_are_counted_and_hide_no_other_check() {
        let mut found = Found::default();
        for job in ["a", "b", "c"] {
            found.add(Check::ScrapesMissed, job, format!("misses {job}"));
        }
        found.add(Check::WarningsRepeated, "log", "warns".to_owned());
        let texts = Vec::from_iter(found.problems(2).into_iter().map(|it| it.text));
        assert_eq!(texts, ["misses a", "misses b", "has 3 problems of this kind in all", "warns"]);
    }
}

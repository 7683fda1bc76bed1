//! Selects series by label matchers.

use arcstr::ArcStr;
use model::{MatchOp, Matcher};
use roaring::{MultiOps, RoaringBitmap};

use crate::index::{Index, PairId, Values};
use crate::postings::Postings;

/// The cost of testing a candidate's value, relative to testing a value in the index: the former requires a lookup.
const LOOKUP_COST: u64 = 4;
/// The same relative to adding a series of postings to a set.
const SERIES_PER_LOOKUP: u64 = 32;
/// Testing a candidate against this many postings is cheaper than the lookup of its value.
const FEW_LISTS: usize = 64;

impl Index {
    /// The series that pass all matchers.
    ///
    /// A matcher that accepts the empty string also accepts series without the label, as in Prometheus. `value_of`
    /// returns the value of a series' label: if few candidates remain, testing them is cheaper than testing every value
    /// of the label.
    /// Cost: one lookup for each equality matcher; for a regular expression, one test for each value with its literal
    /// prefix, or for each candidate if there are fewer.
    pub fn select<'a>(
        &'a self,
        matchers: &[Matcher],
        value_of: impl Fn(u32, &str) -> Option<&'a str>,
    ) -> RoaringBitmap {
        let mut matchers: Vec<&Matcher> = matchers.iter().collect();
        // Cheap and selective matchers come first, so that the others have fewer candidates.
        matchers.sort_by_cached_key(|matcher| self.effort(matcher));
        let mut found: Option<RoaringBitmap> = None;
        for matcher in matchers {
            let candidates = found.as_ref().map_or(self.all.len(), RoaringBitmap::len);
            if candidates == 0 {
                return RoaringBitmap::new();
            }
            let values = self.labels.get(matcher.name());
            let scanned = values.map_or(0, |values| scanned(values, matcher));
            // The series without the label pass or fail like the empty value, so the postings of the others decide.
            let keeps = !matcher.matches_empty();
            let lists = || values.map(|values| self.postings_of(values, matcher, keeps)).unwrap_or_default();
            let Some(found) = &mut found else {
                found = Some(if keeps { union(&lists()) } else { self.all.to_set() - union(&lists()) });
                continue;
            };
            match (candidates * LOOKUP_COST >= scanned).then(lists).as_deref() {
                Some([Postings::Many(only)]) => restrict(found, only, keeps),
                Some(lists) if lists.iter().map(|list| list.len()).sum::<u64>() <= candidates * SERIES_PER_LOOKUP => {
                    restrict(found, &union(lists), keeps);
                }
                Some(lists) if lists.len() <= FEW_LISTS => restrict(found, &union_near(lists, found), keeps),
                _ => retain(found, |series| matcher.matches(value_of(series, matcher.name()).unwrap_or(""))),
            }
        }
        found.unwrap_or_else(|| self.all.to_set())
    }

    /// The label names with at least one wanted series, ascending. `wants` is called with the postings of one value at
    /// a time.
    pub fn names(&self, mut wants: impl FnMut(&Postings) -> bool) -> impl Iterator<Item = &ArcStr> {
        let mut has = move |values: &Values| values.values().any(|id| wants(self.postings(*id)));
        self.labels.iter().filter(move |(_, values)| has(values)).map(|(name, _)| name)
    }

    /// The values of a label with at least one wanted series, ascending. `wants` is called with the postings of one
    /// value at a time.
    pub fn values(&self, name: &str, mut wants: impl FnMut(&Postings) -> bool) -> impl Iterator<Item = &ArcStr> {
        let values = self.labels.get(name).into_iter().flatten();
        values.filter(move |(_, id)| wants(self.postings(**id))).map(|(text, _)| text)
    }

    /// The series with a label pair.
    pub fn series_with(&self, name: &str, value: &str) -> &Postings {
        self.find(name, value).map_or(&Postings::None, |id| self.postings(id))
    }

    /// Whether the equality matchers show within microseconds that at most `limit` series pass.
    pub fn has_at_most(&self, matchers: &[Matcher], limit: u64) -> bool {
        let mut lists: Vec<_> = required(matchers).map(|it| self.series_with(it.name(), it.value())).collect();
        lists.sort_unstable_by_key(|list| list.len());
        match lists[..] {
            [] => self.len() <= limit,
            [shortest, ..] if shortest.len() <= limit => true,
            [Postings::Many(one), Postings::Many(other), ..] if one.len() <= limit * SERIES_PER_LOOKUP => {
                one.intersection_len(other) <= limit
            }
            _ => false,
        }
    }

    /// Whether the index has all label pairs that equality matchers require.
    pub fn has_all_pairs(&self, matchers: &[Matcher]) -> bool {
        required(matchers).all(|matcher| self.find(matcher.name(), matcher.value()).is_some())
    }

    /// The order in which matchers are evaluated: lower is earlier.
    fn effort(&self, matcher: &Matcher) -> (u8, u64) {
        let scanned = self.labels.get(matcher.name()).map_or(0, |values| scanned(values, matcher));
        match (matcher.op(), matcher.matches_empty()) {
            (MatchOp::Equal, false) => (0, self.count(matcher)),
            (_, false) if scanned == 0 => (1, 0),
            (_, false) => (2, scanned),
            (_, true) => (3, scanned),
        }
    }

    fn count(&self, matcher: &Matcher) -> u64 {
        self.series_with(matcher.name(), matcher.value()).len()
    }

    /// The postings of the values that pass the matcher (or fail it).
    fn postings_of(&self, values: &Values, matcher: &Matcher, passing: bool) -> Vec<&Postings> {
        let mut lists = Vec::new();
        let mut add = |id: &PairId| lists.push(self.postings(*id));
        // Whether the listed values are the passing ones.
        let lists_passing = matches!(matcher.op(), MatchOp::Equal | MatchOp::Regex);
        match (listed(matcher), matcher.regex()) {
            (Some(listed), _) if lists_passing == passing => {
                listed.iter().filter_map(|text| self.find(matcher.name(), text)).for_each(|id| add(&id));
            }
            (None, Some(regex)) if regex.matches_all_nonempty() => {
                if lists_passing == passing {
                    values.values().for_each(add);
                }
            }
            (None, Some(regex)) if lists_passing == passing && !regex.prefix().is_empty() => {
                let prefix = regex.prefix();
                let from = values.range(ArcStr::from(prefix)..).take_while(|(text, _)| text.starts_with(prefix));
                from.filter(|(text, _)| regex.is_match(text)).for_each(|(_, id)| add(id));
            }
            _ => values.iter().filter(|(text, _)| matcher.matches(text) == passing).for_each(|(_, id)| add(id)),
        }
        lists
    }
}

fn union(lists: &[&Postings]) -> RoaringBitmap {
    // Merging many sorted lists one by one would copy the result again and again.
    let sets = lists.iter().filter_map(|list| if let Postings::Many(set) = list { Some(&**set) } else { None });
    let mut set = sets.union();
    lists.iter().filter(|list| !matches!(list, Postings::Many(_))).for_each(|list| list.add_to(&mut set));
    set
}

/// A part of the union of postings that has all its candidates. Long postings are not copied.
fn union_near(lists: &[&Postings], candidates: &RoaringBitmap) -> RoaringBitmap {
    let mut set = RoaringBitmap::new();
    for list in lists {
        match list {
            Postings::Many(many) => set |= candidates & &**many,
            few => few.add_to(&mut set),
        }
    }
    set
}

/// Keeps the series that are in `other`, or those that are not.
fn restrict(found: &mut RoaringBitmap, other: &RoaringBitmap, keeps: bool) {
    if found.len() * SERIES_PER_LOOKUP < other.len() {
        retain(found, |series| other.contains(series) == keeps);
    } else if keeps {
        *found &= other;
    } else {
        *found -= other;
    }
}

fn retain(found: &mut RoaringBitmap, is_kept: impl Fn(u32) -> bool) {
    let others: RoaringBitmap = found.iter().filter(|series| !is_kept(*series)).collect();
    *found -= others;
}

/// The matchers that only series with a certain label pair pass.
fn required(matchers: &[Matcher]) -> impl Iterator<Item = &Matcher> {
    matchers.iter().filter(|matcher| matcher.op() == MatchOp::Equal && !matcher.value().is_empty())
}

/// The number of values that must be visited one by one to evaluate a matcher.
fn scanned(values: &Values, matcher: &Matcher) -> u64 {
    let is_list = matcher.regex().is_none_or(|regex| regex.set_matches().is_some());
    // `a=""` and `a!=""` need the series of all values that are not listed.
    let lists_empty = matcher.matches_empty() == matches!(matcher.op(), MatchOp::Equal | MatchOp::Regex);
    let is_constant = matcher.regex().is_some_and(|regex| regex.matches_everything());
    if is_constant || is_list && !lists_empty { 0 } else { values.len() as u64 }
}

/// The values of a matcher that only tests for equality with them.
fn listed(matcher: &Matcher) -> Option<Vec<&str>> {
    match matcher.regex() {
        None => Some(vec![matcher.value()]),
        Some(regex) => regex.set_matches().map(|texts| texts.iter().map(String::as_str).collect()),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use model::Labels;
    use proptest::prelude::*;

    use super::*;

    /// A reference implementation with plain maps.
    #[derive(Clone, Default)]
    struct Model {
        index: Index,
        series: BTreeMap<u32, (Labels, Vec<PairId>)>,
    }

    impl Model {
        fn add(&mut self, series: u32, labels: Labels) {
            self.remove(series);
            let pairs: Vec<_> = labels.iter().map(|(name, value)| self.index.intern(name, value)).collect();
            self.index.add(series, pairs.iter().copied());
            self.series.insert(series, (labels, pairs));
        }

        fn remove(&mut self, series: u32) {
            if let Some((_, pairs)) = self.series.remove(&series) {
                self.index.remove(series, pairs);
            }
        }

        fn select(&self, matchers: &[Matcher]) -> Vec<u32> {
            let value_of = |series: u32, name: &str| self.series[&series].0.get(name);
            self.index.select(matchers, value_of).iter().collect()
        }
    }

    fn labels() -> impl Strategy<Value = Labels> {
        prop::collection::btree_map("[abc]", "[xyz]{1,2}", 0..4)
            .prop_map(|map| map.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect())
    }

    fn matcher() -> impl Strategy<Value = Matcher> {
        let ops = prop::sample::select(vec![MatchOp::Equal, MatchOp::NotEqual, MatchOp::Regex, MatchOp::NotRegex]);
        let values =
            prop::sample::select(vec!["", "x", "xy", "x|yz", "x.*", ".*", ".+", "[xy]+", ".*z", "()|x", "x.?y?"]);
        (ops, "[abcd]", values).prop_map(|(op, name, value)| Matcher::new(op, &name, value).unwrap())
    }

    #[test]
    fn few_candidates_are_tested_against_the_long_postings_of_some_values_without_lookups() {
        let mut model = Model::default();
        for series in 0..3_000 {
            let site = if series == 500 { "alone".to_owned() } else { format!("s{}", series % 3) };
            model.add(
                series,
                Labels::from_pairs([("rare", if series % 500 == 0 { "yes" } else { "" }), ("site", &site)]),
            );
        }
        let select = |op| {
            let matchers = [Matcher::equal("rare", "yes"), Matcher::new(op, "site", "s0|s1|alone").unwrap()];
            model.index.select(&matchers, |_, _| panic!("a value was looked up")).iter().collect::<Vec<_>>()
        };
        assert_eq!(select(MatchOp::Regex), [0, 500, 1_000, 1_500, 2_500]);
        assert_eq!(select(MatchOp::NotRegex), [2_000]);
    }

    proptest! {
        #[test]
        fn selection_matches_the_model(
            changes in prop::collection::vec((0u32..40, prop::option::of(labels())), 0..120),
            matchers in prop::collection::vec(matcher(), 0..4),
        ) {
            let mut model = Model::default();
            let half = changes.len() / 2;
            let mut frozen = model.clone();
            for (at, (series, labels)) in changes.into_iter().enumerate() {
                match labels {
                    Some(labels) => model.add(series, labels),
                    None => model.remove(series),
                }
                if at == half {
                    frozen = model.clone();
                }
            }
            for model in [model, frozen] {
                let passing = |labels: &Labels| matchers.iter().all(|matcher| matcher.matches_labels(labels));
                let expected = model.series.iter().filter(|(_, (labels, _))| passing(labels));
                let expected: Vec<u32> = expected.map(|(series, _)| *series).collect();
                prop_assert_eq!(model.select(&matchers), expected.clone());

                let set: RoaringBitmap = expected.iter().copied().collect();
                let mut names = BTreeSet::new();
                let mut values = BTreeSet::new();
                for series in &expected {
                    names.extend(model.series[series].0.iter().map(|(name, _)| name.to_owned()));
                    values.extend(model.series[series].0.get("a").map(str::to_owned));
                }
                let found: Vec<String> = model.index.names(|series| series.meets(&set)).map(|name| name.to_string()).collect();
                prop_assert_eq!(found, names.into_iter().collect::<Vec<_>>());
                let found: Vec<String> = model.index.values("a", |series| series.any(|one| set.contains(one))).map(|value| value.to_string()).collect();
                prop_assert_eq!(found, values.into_iter().collect::<Vec<_>>());

                prop_assert_eq!(model.index.len(), model.series.len() as u64);
                let pairs: BTreeSet<_> = model.series.values().flat_map(|(labels, _)| {
                    labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect::<Vec<_>>()
                }).collect();
                prop_assert_eq!(model.index.pair_count(), pairs.len(), "pairs without series are removed");
                for (labels, pairs) in model.series.values() {
                    let named: Labels = pairs.iter().map(|id| model.index.pair(*id)).map(|pair| (&*pair.name, &*pair.value)).collect();
                    prop_assert_eq!(&named, labels);
                }
            }
        }
    }
}

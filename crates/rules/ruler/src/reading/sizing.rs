//! Evaluates the expression of a rule for sets of subgroups, so that a hundred sites do not take a hundred queries.

use std::collections::{BTreeMap, BTreeSet};

use rules::{At, Group, Rule};

use super::pushed_results::Results;
use super::rule_queries::RuleQueries;
use super::sets::{Found, SetQueries};
use crate::groups::division::Subgroup;

/// After this many evaluations, sets that were too large are tried again at twice their present size.
const GROW_AFTER: u32 = 120;

/// What the earlier evaluations of a rule have shown about its sets.
#[derive(Debug, Default)]
pub(crate) struct Sizing {
    /// The most subgroups in a set; `None`: no set has been too large.
    most: Option<usize>,
    evaluations_since: u32,
    /// The subgroups for which the rule has failed. Each is a set of its own.
    failing: BTreeSet<Subgroup>,
}

impl Sizing {
    /// The result of a rule's expression for each of some subgroups, which are sorted.
    ///
    /// A set that fails is halved until the halves succeed or are single subgroups. So a rule fails only for the sites that cause that,
    /// and the limits of a query bound a set, and not the fleet.
    pub(crate) async fn evaluate(
        &mut self,
        queries: &SetQueries,
        rule: &Rule,
        group: &Group,
        at: At,
        subgroups: &[Subgroup],
    ) -> BTreeMap<Subgroup, Found> {
        let mut sets = Vec::new();
        for set in self.sets_of(subgroups) {
            let (spared, others): (Vec<Subgroup>, Vec<Subgroup>) =
                set.into_iter().partition(|subgroup| queries.whole.outage.spares(subgroup.site()));
            sets.extend([spared, others].into_iter().filter(|set| !set.is_empty()));
        }
        let mut results = BTreeMap::new();
        let mut failed_sets = Vec::new();
        while let Some(set) = sets.pop() {
            match RuleQueries::for_set(queries, &set, rule, &group.scope).samples(&rule.query, at.time_ms).await {
                Ok(Results { samples, omitted }) => {
                    let mut by_subgroup: BTreeMap<_, _> =
                        set.iter().map(|subgroup| (subgroup.clone(), Results::default())).collect();
                    for sample in samples {
                        by_subgroup
                            .entry(queries.division.subgroup_of(&sample.labels))
                            .or_default()
                            .samples
                            .push(sample);
                    }
                    for (site, count) in omitted {
                        by_subgroup
                            .entry(queries.division.subgroup_named(&site))
                            .or_default()
                            .omitted
                            .insert(site, count);
                    }
                    debug_assert_eq!(by_subgroup.len(), set.len(), "{} preserves the label of the site", rule.query);
                    self.failing.retain(|subgroup| !by_subgroup.contains_key(subgroup));
                    results.extend(by_subgroup.into_iter().map(|(subgroup, found)| (subgroup, Ok(found))));
                }
                Err(failure) if failure.is_temporary || set.len() == 1 => {
                    if !failure.is_temporary {
                        self.failing.extend(set.first().cloned());
                    }
                    results.extend(set.into_iter().map(|subgroup| (subgroup, Err(failure.clone()))));
                }
                Err(_) => {
                    let (first, second) = set.split_at(set.len() / 2);
                    sets.extend([first.to_vec(), second.to_vec()]);
                    failed_sets.push(set);
                }
            }
        }
        self.learn(&failed_sets);
        results
    }

    fn sets_of(&mut self, subgroups: &[Subgroup]) -> Vec<Vec<Subgroup>> {
        self.evaluations_since += 1;
        if self.evaluations_since >= GROW_AFTER {
            self.most = self.most.map(|most| 2 * most).filter(|most| *most < subgroups.len());
            self.evaluations_since = 0;
        }
        let (alone, together): (Vec<Subgroup>, Vec<Subgroup>) =
            subgroups.iter().cloned().partition(|subgroup| self.failing.contains(subgroup));
        let sets = together.chunks(self.most.unwrap_or(usize::MAX)).map(<[Subgroup]>::to_vec);
        sets.chain(alone.into_iter().map(|subgroup| vec![subgroup])).collect()
    }

    /// A set that has failed although each of its subgroups succeeds was too large.
    fn learn(&mut self, failed_sets: &[Vec<Subgroup>]) {
        let too_large = failed_sets.iter().filter(|set| !set.iter().any(|subgroup| self.failing.contains(subgroup)));
        if let Some(least) = too_large.map(Vec::len).min() {
            self.most = Some(least.div_ceil(2));
            self.evaluations_since = 0;
        }
    }
}

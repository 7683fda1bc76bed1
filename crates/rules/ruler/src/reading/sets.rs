//! The storage with the series of a set of subgroups.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::Repeated;
use parking_lot::Mutex;
use rules::Rule;
use series::Restricted;

use super::pushed_results::Results;
use super::queries::EngineQueries;
use crate::failure::Failure;
use crate::groups::division::{Division, Subgroup};

/// How many sets of a tick keep the operands that rules repeat.
const SHARING_SETS: usize = 4;

/// The result of an expression for one subgroup.
pub(crate) type Found = Result<Results, Failure>;

/// The storage for the rules of a group at one tick.
pub(crate) struct SetQueries {
    /// Over the series of all sites, which templates see.
    pub(crate) whole: EngineQueries,
    pub(crate) division: Arc<Division>,
    repeated: Option<Arc<Repeated>>,
    /// The key `None` stands for the series of all sites, which undivided rules read.
    by_set: Mutex<BTreeMap<Option<Vec<Subgroup>>, EngineQueries>>,
}

impl SetQueries {
    /// With `repeated` operands, the rules evaluate these only once for each set.
    pub(crate) fn new(whole: EngineQueries, division: &Arc<Division>, repeated: Option<&Arc<Repeated>>) -> Self {
        Self { whole, division: division.clone(), repeated: repeated.cloned(), by_set: Mutex::default() }
    }

    /// The storage with the series that a rule reads in some subgroups, which are sorted.
    pub(crate) fn for_subgroups(&self, rule: &Rule, subgroups: &[Subgroup]) -> Result<EngineQueries, Failure> {
        let set = rule.undivided.is_none().then(|| subgroups.to_vec());
        let mut by_set = self.by_set.lock();
        if let Some(known) = by_set.get(&set) {
            return Ok(known.clone());
        }
        let mut queries = self.whole.clone();
        if let Some(set) = &set {
            queries.is_spared |= set.iter().all(|subgroup| queries.outage.spares(subgroup.site()));
            if let Some(matcher) = self.division.matcher(set)? {
                queries.storage = Arc::new(Restricted::new(queries.storage, [matcher].into()));
            }
        }
        if by_set.len() < SHARING_SETS {
            queries = self.repeated.iter().fold(queries, EngineQueries::sharing);
            by_set.insert(set, queries.clone());
        }
        Ok(queries)
    }
}

//! The changes of the last versions. They are not part of the replicated state: they only make watches cheaper.

use std::mem::discriminant;
use std::sync::Arc;

use crate::state::Change;

/// How many versions with changes that no later one replaces are kept.
const VERSIONS: usize = 1024;

/// The changes of the last versions.
#[derive(Clone, Debug, Default)]
pub struct Recent {
    /// All changes after this version are kept, or replaced.
    after: u64,
    /// By version, oldest first.
    changes: imbl::Vector<(u64, Arc<[Change]>)>,
}

impl Recent {
    /// No changes after a version.
    pub fn after(version: u64) -> Self {
        Self { after: version, changes: imbl::Vector::new() }
    }

    /// Adds the changes that lead to a version.
    pub fn push(&mut self, version: u64, changes: Arc<[Change]>) {
        changes.iter().for_each(|change| self.forget_replaced(change));
        self.changes.push_back((version, changes));
        if self.changes.len() > VERSIONS
            && let Some((oldest, _)) = self.changes.pop_front()
        {
            self.after = oldest;
        }
    }

    /// The changes of each version after this one, without those that a later one replaces; `None` if some of them are not kept.
    pub fn since(&self, version: u64) -> Option<Vec<Arc<[Change]>>> {
        if version < self.after {
            return None;
        }
        let later = self.changes.iter().rev().take_while(|(of, _)| *of > version);
        let mut later: Vec<_> = later.map(|(_, changes)| changes.clone()).collect();
        later.reverse();
        Some(later)
    }

    /// Removes the earlier map or membership. These are large, and a watcher that is behind needs only the newest one.
    fn forget_replaced(&mut self, new: &Change) {
        if !matches!(new, Change::ShardMap(_) | Change::Scrapers(_) | Change::EdgeRings(_)) {
            return;
        }
        let is_replaced = |old: &Change| discriminant(old) == discriminant(new);
        let Some(at) = self.changes.iter().rposition(|(_, changes)| changes.iter().any(is_replaced)) else { return };
        let others: Arc<[Change]> = self.changes[at].1.iter().filter(|old| !is_replaced(old)).cloned().collect();
        match others.is_empty() {
            true => drop(self.changes.remove(at)),
            false => self.changes[at].1 = others,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_that_stay_push_out_older_ones() {
        let mut recent = Recent::after(5);
        let count = VERSIONS as u64;
        recent.push(6, [Change::Adopted(6)].into());
        (7..7 + 2 * count).for_each(|version| recent.push(version, [Change::Scrapers(Arc::default())].into()));
        assert_eq!([4, 5, 6].map(|version| recent.since(version).map(|all| all.len())), [None, Some(2), Some(1)]);
        (1..count).for_each(|later| recent.push(3 * count + later, [Change::Adopted(0)].into()));
        assert_eq!([5, 6].map(|version| recent.since(version).map(|all| all.len())), [None, Some(VERSIONS)]);
    }
}

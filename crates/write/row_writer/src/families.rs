//! The metadata of metric families, which most targets of a job have in common.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use model::Metadata;

/// The metadata of metric families, in the order of their result: their names as written there, types, help texts and units.
pub type Families = Arc<[Family]>;

type Family = (Box<str>, Metadata);

/// The families that targets have, by their hashes. A copy for each target would be larger than all its other state.
#[derive(Debug, Default)]
pub struct KnownFamilies {
    by_hash: BTreeMap<u128, Weak<[Family]>>,
    /// How many entries were in use when the others were last removed.
    used: usize,
}

impl KnownFamilies {
    /// Replaces `families` by an equal list that another target has, or else keeps them for the next target.
    pub(crate) fn share(&mut self, hash: u128, families: &mut Families) {
        if let Some(known) = self.by_hash.get(&hash).and_then(Weak::upgrade).filter(|known| known == families) {
            *families = known;
            return;
        }
        if self.by_hash.len() > 2 * self.used {
            self.by_hash.retain(|_, families| families.strong_count() > 0);
            self.used = self.by_hash.len();
        }
        self.by_hash.insert(hash, Arc::downgrade(families));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_families_are_shared_and_unused_ones_forgotten() {
        let mut known = KnownFamilies::default();
        let mut shared = |hash: u128, name: &str| {
            let mut families: Families = [(name.into(), Metadata::default())].into();
            known.share(hash, &mut families);
            families
        };
        let first = shared(0, "a");
        let second = shared(0, "a");
        let colliding = shared(0, "b");
        assert!(Arc::ptr_eq(&first, &second));
        assert_eq!(&*colliding[0].0, "b");
        (1..100).for_each(|hash| drop(shared(hash, "c")));
        assert!(known.by_hash.len() <= 3);
    }
}

//! The targets of a user with matchers.

use model::{Labels, Matcher};

use super::{covers, hide_growth};
use crate::backend::Targets;

pub(crate) fn is_visible(matchers: &[Matcher], target: &Labels, of_ring: &Labels) -> bool {
    covers(matchers, |name| target.get(name).or_else(|| of_ring.get(name)))
}

/// Dropped targets have no labels to decide by, and the warnings name the monitors of all teams.
pub(crate) fn visible(matchers: &[Matcher], mut all: Targets) -> Targets {
    if matchers.is_empty() {
        return all;
    }
    all.active.retain(|target| is_visible(matchers, &target.labels, &target.ring_labels));
    all.active.iter_mut().for_each(|target| hide_growth(matchers, &mut target.last_error));
    // The selector of an entry may name the series of other teams.
    all.active.iter_mut().flat_map(|target| &mut target.drops).for_each(|it| it.description.clear());
    Targets { active: all.active, silent_scrapers: all.silent_scrapers, ..Targets::default() }
}

//! The subgroups in which a group is evaluated: one for each known site, and one for all other series.
//!
//! The undivided rules of a group exist only in the subgroup for all other series, where they read the series of all sites.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use model::{Labels, MatchOp, Matcher, TargetId};
use rules::Rule;
use simd::xxhash::xxh3_64;

use super::ids::derived_id;
use crate::failure::Failure;

/// A ruler owns a group for between this many sites and twice as many, or for all if there are fewer. Its queries then cost the same
/// with any number of rulers.
const SLICE_SITES: usize = 32;

/// The unit of stored rows, saved alerts and catching up.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Subgroup {
    /// The series of no known site. For a rule that is not divided, these are all series.
    #[default]
    Rest,
    Site(Arc<str>),
}

impl Subgroup {
    /// The id of something of a group within this subgroup.
    pub(crate) fn id(&self, of_group: TargetId) -> TargetId {
        self.site().map_or(of_group, |site| derived_id(of_group, &format!("site {site}")))
    }

    /// Whether a rule of a group is evaluated for this subgroup.
    pub(crate) fn evaluates(&self, rule: &Rule) -> bool {
        *self == Self::Rest || rule.undivided.is_none()
    }

    /// The site whose series it has in a group with a scope: its own, or that of the group's ring.
    pub(crate) fn site_within<'a>(&'a self, scope: &'a Labels, label: &str) -> Option<&'a str> {
        self.site().or(scope.get(label))
    }

    pub(crate) fn site(&self) -> Option<&str> {
        match self {
            Self::Rest => None,
            Self::Site(site) => Some(site),
        }
    }
}

/// The name of its site; nothing for the rest.
impl fmt::Display for Subgroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.site().unwrap_or_default())
    }
}

/// How a group is divided. The default has no sites.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Division {
    /// The label that names the site of a series.
    pub(crate) label: String,
    pub(crate) sites: BTreeSet<Arc<str>>,
}

impl Division {
    pub(crate) fn subgroups(&self) -> impl Iterator<Item = Subgroup> {
        [Subgroup::Rest].into_iter().chain(self.sites.iter().cloned().map(Subgroup::Site))
    }

    /// The item in the ring of rulers whose owner evaluates a subgroup of a group.
    pub(crate) fn item_of(&self, subgroup: &Subgroup, group: TargetId) -> TargetId {
        // With a power of two, a site keeps its slice or gets a new one.
        let slices = 1 << (self.sites.len() / SLICE_SITES).max(1).ilog2();
        match subgroup.site().map_or(0, |site| xxh3_64(site.as_bytes()) % slices) {
            0 => group,
            slice => derived_id(group, &format!("slice {slice}")),
        }
    }

    pub(crate) fn has(&self, subgroup: &Subgroup) -> bool {
        subgroup.site().is_none_or(|site| self.sites.contains(site))
    }

    pub(crate) fn subgroup_of(&self, labels: &Labels) -> Subgroup {
        self.subgroup_named(labels.value(&self.label))
    }

    /// The subgroup that has an alert of a rule.
    pub(crate) fn subgroup_of_alert(&self, rule: &Rule, labels: &Labels) -> Subgroup {
        if rule.undivided.is_some() { Subgroup::Rest } else { self.subgroup_of(labels) }
    }

    pub(crate) fn subgroup_named(&self, site: &str) -> Subgroup {
        self.sites.get(site).cloned().map_or(Subgroup::Rest, Subgroup::Site)
    }

    /// The matcher for the series of some subgroups, which are sorted; `None`: these are all series.
    pub(crate) fn matcher(&self, set: &[Subgroup]) -> Result<Option<Matcher>, Failure> {
        let (op, named): (_, Vec<&str>) = match set {
            [Subgroup::Site(site)] => return Ok(Some(Matcher::equal(&self.label, site))),
            [Subgroup::Rest, sites @ ..] => {
                let is_other = |site: &&Arc<str>| sites.binary_search(&Subgroup::Site(Arc::clone(site))).is_err();
                (MatchOp::NotRegex, self.sites.iter().filter(is_other).map(|site| &**site).collect())
            }
            sites => (MatchOp::Regex, sites.iter().filter_map(Subgroup::site).collect()),
        };
        if named.is_empty() && op == MatchOp::NotRegex {
            return Ok(None);
        }
        let pattern = named.into_iter().map(regex_syntax::escape).collect::<Vec<_>>().join("|");
        let matcher = Matcher::new(op, &self.label, &pattern);
        matcher.map(Some).map_err(|error| Failure::permanent(format!("select the series of the sites: {error}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_has_an_item_for_every_few_dozen_sites() {
        let items = |sites: u32| {
            let division =
                Division { label: String::new(), sites: (0..sites).map(|it| it.to_string().into()).collect() };
            let items = division.subgroups().map(|subgroup| division.item_of(&subgroup, TargetId(1)));
            items.collect::<BTreeSet<_>>().len()
        };
        assert_eq!([0, 63, 64, 127, 1000].map(items), [1, 1, 2, 2, 16]);
    }
}

//! The parts in which a group is evaluated: one for each known site, and one for all other series.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use model::{Labels, MatchOp, Matcher, TargetId};

use crate::failure::Failure;
use crate::ids::derived_id;

/// The unit of ownership, stored rows, saved alerts and catching up.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Part {
    /// The series of no known site. If a group is not divided, these are all series.
    #[default]
    Rest,
    Site(Arc<str>),
}

impl Part {
    /// The id of something of a group within this part.
    pub(crate) fn id(&self, of_group: TargetId) -> TargetId {
        self.site().map_or(of_group, |site| derived_id(of_group, &format!("site {site}")))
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
impl fmt::Display for Part {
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
    pub(crate) fn parts(&self) -> impl Iterator<Item = Part> {
        [Part::Rest].into_iter().chain(self.sites.iter().cloned().map(Part::Site))
    }

    pub(crate) fn has(&self, part: &Part) -> bool {
        part.site().is_none_or(|site| self.sites.contains(site))
    }

    pub(crate) fn part_of(&self, labels: &Labels) -> Part {
        self.part_named(labels.value(&self.label))
    }

    pub(crate) fn part_named(&self, site: &str) -> Part {
        self.sites.get(site).cloned().map_or(Part::Rest, Part::Site)
    }

    /// The matcher for the series of some parts, which are sorted; `None`: these are all series.
    pub(crate) fn matcher(&self, set: &[Part]) -> Result<Option<Matcher>, Failure> {
        let (op, named): (_, Vec<&str>) = match set {
            [Part::Site(site)] => return Ok(Some(Matcher::equal(&self.label, site))),
            [Part::Rest, sites @ ..] => {
                let is_other = |site: &&Arc<str>| sites.binary_search(&Part::Site(Arc::clone(site))).is_err();
                (MatchOp::NotRegex, self.sites.iter().filter(is_other).map(|site| &**site).collect())
            }
            sites => (MatchOp::Regex, sites.iter().filter_map(Part::site).collect()),
        };
        if named.is_empty() && op == MatchOp::NotRegex {
            return Ok(None);
        }
        let pattern = named.into_iter().map(regex_syntax::escape).collect::<Vec<_>>().join("|");
        let matcher = Matcher::new(op, &self.label, &pattern);
        matcher.map(Some).map_err(|error| Failure::permanent(format!("select the series of the sites: {error}")))
    }
}

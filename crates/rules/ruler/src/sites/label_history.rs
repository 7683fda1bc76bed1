//! The labels that the recorded series of each site get at a tick.
//!
//! A change applies from a time on. Otherwise a tick that is filled in or repeated would be stored with other labels than the same
//! tick of another rule or ruler, and both series would have it.

use std::collections::{BTreeMap, BTreeSet};

use model::Labels;

/// How long after this ruler others may learn of a change, in ms.
const SPREADING_MS: i64 = 2_000;
/// How many former label sets of a site are kept.
const FORMER_SETS: usize = 4;

/// The present labels of sites, and those that this process has seen before.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct LabelHistory(BTreeMap<String, Site>);

#[derive(Clone, Debug, Default, PartialEq)]
struct Site {
    /// Each with the time before which it applies, in ms. The oldest comes first.
    former: Vec<(i64, Labels)>,
    present: Labels,
}

impl LabelHistory {
    /// Labels that have always applied.
    pub(crate) fn new(present: &BTreeMap<String, Labels>) -> Self {
        let site = |labels: &Labels| Site { former: Vec::new(), present: labels.clone() };
        Self(present.iter().map(|(name, labels)| (name.clone(), site(labels))).collect())
    }

    /// The history after a report. It forgets the sites that are not in it.
    pub(crate) fn followed_by(&self, present: &BTreeMap<String, Labels>, now_ms: i64) -> Self {
        let next = |(name, labels): (&String, &Labels)| {
            let mut site = self.0.get(name).cloned().unwrap_or_default();
            if site.present != *labels {
                site.former.push((now_ms + SPREADING_MS, std::mem::replace(&mut site.present, labels.clone())));
                site.former.drain(..site.former.len().saturating_sub(FORMER_SETS));
            }
            (name.clone(), site)
        };
        Self(present.iter().map(next).collect())
    }

    /// The labels of a site at a time in ms.
    pub(crate) fn at(&self, site: &str, time_ms: i64) -> Option<&Labels> {
        let Site { former, present } = self.0.get(site)?;
        Some(former.iter().find(|(until_ms, _)| time_ms < *until_ms).map_or(present, |(_, labels)| labels))
    }

    /// The names of all labels at any time.
    pub(crate) fn names(&self) -> BTreeSet<&str> {
        let sets = self.0.values().flat_map(|site| site.former.iter().map(|(_, labels)| labels).chain([&site.present]));
        sets.flat_map(|labels| labels.iter().map(|(name, _)| name)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_applies_to_later_ticks_only() {
        let sites = |name, value| BTreeMap::from([("a".to_owned(), Labels::from_pairs([(name, value)]))]);
        let history = LabelHistory::new(&BTreeMap::new())
            .followed_by(&sites("env", "prod"), 10_000)
            .followed_by(&sites("env", "prod"), 20_000)
            .followed_by(&sites("stage", "live"), 30_000);
        let shown = [11_999, 12_000, 31_999, 32_000].map(|time_ms| history.at("a", time_ms).unwrap().to_string());
        assert_eq!(shown, ["{}", r#"{env="prod"}"#, r#"{env="prod"}"#, r#"{stage="live"}"#]);
        assert_eq!(history.names(), ["env", "stage"].into());
    }
}

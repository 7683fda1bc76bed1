//! One entry of the setting `drop_series`.

use std::collections::BTreeMap;
use std::fmt;
use std::num::ParseIntError;
use std::str::FromStr;

use model::{METRIC_NAME, MatchOp, Matcher, Selector, TenantId, Timestamp};

use crate::operation::Operation;

/// The labels that no entry may sum away, beside the label of sites. Without them, different services would be mixed, or a histogram
/// would lose its buckets.
pub const UNREMOVABLE_LABELS: [&str; 3] = [METRIC_NAME, "job", "le"];
/// An entry that sums this label away adds up the series of different targets.
pub const INSTANCE: &str = "instance";

/// Identifies an entry in commands, reports and pages. Users see 16 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EntryId(pub u64);

/// Drops the series that match a selector, or sums some of their labels away.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The id of the entry.
    pub id: EntryId,
    /// The series to which the entry applies, by the labels with which they would be stored.
    pub selector: Selector,
    /// The labels to sum away. If there are none, the series are dropped.
    pub without: Vec<String>,
    /// The operations that the entry chooses, by the name of a metric. Those of other metrics follow from their types.
    pub operations: BTreeMap<String, Operation>,
    /// Why the entry was added.
    pub reason: String,
    /// When the entry expires; `None`: never.
    pub until: Option<Timestamp>,
}

impl EntryId {
    /// Stands for the tenant's `metric_relabel_configs` where dropped series are counted by entry.
    pub const RELABELLING: Self = Self(0);

    /// The id of the entry with a selector and with labels to sum away, for a tenant or else for all tenants. The order of the
    /// matchers and of the labels does not matter.
    pub fn new(tenant: Option<&TenantId>, selector: &Selector, without: &[String]) -> Self {
        let mut words: Vec<String> = selector.0.iter().map(Matcher::to_string).collect();
        words.extend(without.iter().map(|label| format!("without {label}")));
        words.sort_unstable();
        words.dedup();
        words.push(tenant.map_or("", TenantId::as_str).to_owned());
        Self(simd::xxhash::xxh3_64(words.join("\0").as_bytes()))
    }
}

impl fmt::Display for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for EntryId {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        u64::from_str_radix(text, 16).map(Self)
    }
}

impl Entry {
    /// Whether the entry has not expired at a time.
    pub fn is_active(&self, now: Timestamp) -> bool {
        self.until.is_none_or(|until| now < until)
    }

    /// Whether the entry sums labels away, and drops no series.
    pub fn is_sum(&self) -> bool {
        !self.without.is_empty()
    }

    /// Whether the entry adds up the series of different targets.
    pub fn spans_targets(&self) -> bool {
        self.without.iter().any(|label| label == INSTANCE)
    }

    /// Whether the entry can keep a query's selector from finding series. A sum does that only if the selector needs a label
    /// that is summed away.
    pub fn may_hide(&self, matchers: &[Matcher]) -> bool {
        let needs_removed = |it: &Matcher| !it.matches_empty() && self.without.iter().any(|label| label == it.name());
        self.selector.may_overlap(matchers) && (!self.is_sum() || matchers.iter().any(needs_removed))
    }

    /// What the entry does and why, as in `drops {job="app"} (reason: a test)`.
    pub fn description(&self) -> String {
        let what = match self.is_sum() {
            true => format!("sums {} without ({})", self.selector, self.without.join(", ")),
            false => format!("drops {}", self.selector),
        };
        if self.reason.is_empty() { what } else { format!("{what} (reason: {})", self.reason) }
    }
}

/// Whether a selector may match all series, as `{__name__=~".+"}` and `{job!="api"}` do. `site_label` names the sites, and
/// is on nearly all series.
pub fn matches_everything(selector: &Selector, site_label: &str) -> bool {
    let passes_all = |matcher: &Matcher| {
        let takes_any_value = match matcher.op() {
            MatchOp::Equal => false,
            // A few unrelated values tell `.+` and its many spellings from a pattern that selects something.
            MatchOp::NotEqual | MatchOp::Regex | MatchOp::NotRegex => {
                ["q", "zq_x9"].iter().all(|value| matcher.matches(value))
            }
        };
        matcher.matches_empty()
            || takes_any_value && [METRIC_NAME, "job", INSTANCE, site_label].contains(&matcher.name())
    };
    selector.0.iter().all(passes_all)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn selector(text: &str) -> Selector {
        promql::parse_selector(text, &promql::ParseOptions::default()).unwrap().into()
    }

    pub(crate) fn entry(text: &str, without: &[&str]) -> Entry {
        let without = Vec::from_iter(without.iter().map(|label| (*label).to_owned()));
        let selector = selector(text);
        let id = EntryId::new(None, &selector, &without);
        Entry { id, selector, without, operations: BTreeMap::new(), reason: String::new(), until: None }
    }

    #[test]
    fn an_id_depends_on_the_meaning_of_an_entry_and_on_its_tenant() {
        let one = entry(r#"a{b="c"}"#, &["x", "y"]);
        assert_eq!(one.id, entry(r#"{b='c', __name__="a"}"#, &["y", "x"]).id);
        assert_ne!(one.id, entry(r#"a{b="c"}"#, &["x"]).id);
        assert_ne!(one.id, EntryId::new(Some(&TenantId::default()), &one.selector, &one.without));
        assert_eq!(one.id.to_string().parse(), Ok(one.id));
    }

    #[test]
    fn broad_selectors_match_everything() {
        for text in [
            r#"{__name__=~".+"}"#,
            r#"{job!=""}"#,
            r#"{job!="api"}"#,
            r#"{cluster!=""}"#,
            r#"{__name__=~"..*",a=~".*"}"#,
        ] {
            assert!(matches_everything(&selector(text), "cluster"), "{text}");
        }
        for text in ["up", r#"{user=~".+"}"#, r#"{__name__=~"go_.+"}"#, r#"{__name__=~".+",cluster="eu"}"#] {
            assert!(!matches_everything(&selector(text), "cluster"), "{text}");
        }
    }

    #[test]
    fn a_sum_hides_series_only_from_selectors_that_need_its_labels() {
        let hides = |entry: &Entry, text| entry.may_hide(&selector(text).0);
        let (dropping, summing) = (entry(r#"a{site="eu"}"#, &[]), entry("a", &["user"]));
        assert_eq!(["a", r#"a{site="us"}"#, "b"].map(|text| hides(&dropping, text)), [true, false, false]);
        assert_eq!([r#"a{user="x"}"#, "a", r#"b{user="x"}"#].map(|text| hides(&summing, text)), [true, false, false]);
    }
}

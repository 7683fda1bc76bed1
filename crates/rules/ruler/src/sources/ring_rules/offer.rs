//! What the scrapers of a ring offer.

use std::collections::{BTreeMap, BTreeSet};

use model::{Labels, RingName};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use simd::xxhash::xxh3_128;

/// The file with the changes to alerts. No object has this name, which lacks a namespace.
pub(super) const ALERT_CHANGES: &str = "alert-changes";
/// The file that a ring has if it enforces its labels. It has no groups, and is hashed and saved like an object.
const ENFORCED_LABELS: &str = "enforced-labels";

/// The PrometheusRule objects of a ring.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RingRules {
    /// The external labels that are stored with the ring's series.
    pub labels: BTreeMap<String, String>,
    /// The rule file of each object, by namespace and name, and the one with the [`AlertChanges`](crate::AlertChanges) of the ring.
    pub files: BTreeMap<String, String>,
    /// The objects whose rules see all series.
    pub global: BTreeSet<String>,
}

impl RingRules {
    /// The name and the rule file of each object.
    pub fn objects(&self) -> impl Iterator<Item = (&String, &String)> {
        self.files.iter().filter(|(name, _)| is_object(name))
    }

    /// Notes that the ring stores its labels with all series, and their own values as `exported_NAME`.
    pub fn enforce_labels(&mut self) {
        if self.objects().next().is_some() {
            self.files.insert(ENFORCED_LABELS.to_owned(), "groups: []\n".to_owned());
        }
    }

    /// See [`Self::enforce_labels`].
    pub fn enforces_labels(&self) -> bool {
        self.files.contains_key(ENFORCED_LABELS)
    }

    /// Returns whether it had any.
    pub(super) fn remove_objects(&mut self) -> bool {
        self.files.extract_if(.., |name, _| is_object(name)).count() > 0
    }

    /// The labels of the series that the rules of an object see.
    pub fn scope_of(&self, object: &str) -> Labels {
        let labels = self.labels.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        if self.global.contains(object) { Labels::empty() } else { Labels::from_pairs(labels) }
    }

    /// Removes the objects whose rules would see the series of other rings, and returns their names. A ring chooses its labels, so
    /// these must name it.
    pub(super) fn remove_global(&mut self, ring: &RingName) -> Vec<String> {
        let has_own_label = self.labels.get("cluster").is_some_and(|cluster| cluster == ring.as_str());
        self.files
            .extract_if(.., |name, _| is_object(name) && (!has_own_label || self.global.contains(name)))
            .map(|(name, _)| name)
            .collect()
    }

    pub(super) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("maps of strings are valid JSON")
    }

    pub(super) fn hash(&self) -> String {
        format!("{:032x}", xxh3_128(self.to_json().as_bytes()))
    }
}

fn is_object(file: &str) -> bool {
    ![ALERT_CHANGES, ENFORCED_LABELS].contains(&file)
}

/// The answer of a scraper to a ruler.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "lowercase")]
pub enum Offer {
    /// The scraper does not follow PrometheusRule objects.
    #[default]
    Off,
    /// The scraper has not read the objects yet.
    Loading,
    /// The rules are those that the ruler has.
    Unchanged,
    /// The objects, which differ from those that the ruler has.
    Loaded(RingRules),
}

/// What a scraper offers.
#[derive(Default)]
pub struct Offering(Mutex<Offered>);

#[derive(Default)]
struct Offered {
    offer: Offer,
    labels: Labels,
    has_final_labels: bool,
    version: u64,
}

impl Offering {
    /// Sets its objects, without the labels.
    pub fn set_offer(&self, offer: Offer) {
        let offered = &mut *self.0.lock();
        offered.version += u64::from(offered.offer != offer);
        offered.offer = offer;
    }

    /// Sets the external labels of its ring.
    pub fn set_labels(&self, labels: Labels) {
        let offered = &mut *self.0.lock();
        offered.version += u64::from(offered.labels != labels);
        offered.labels = labels;
    }

    /// Notes that no Prometheus resource, which may change the labels, remains to be read. Until then, no object is offered.
    pub fn confirm_labels(&self) {
        let offered = &mut *self.0.lock();
        offered.version += u64::from(!offered.has_final_labels);
        offered.has_final_labels = true;
    }

    /// A number that changes with the offer. Rulers ask again only then.
    pub fn version(&self) -> u64 {
        self.0.lock().version
    }

    /// The offer for a ruler that has the rules with the hash `known`.
    pub fn offer_for(&self, known: &str) -> Offer {
        let offered = self.0.lock();
        let offer = offered.offer.clone();
        let labels = offered.has_final_labels.then(|| offered.labels.clone());
        drop(offered);
        match (offer, labels) {
            (Offer::Loaded(_), None) => Offer::Loading,
            (Offer::Loaded(mut rules), Some(labels)) => {
                rules.labels = labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
                if rules.hash() == known { Offer::Unchanged } else { Offer::Loaded(rules) }
            }
            (other, _) => other,
        }
    }

    /// The offer as JSON, for a ruler that has the version `known`.
    pub fn answer(&self, known: &str) -> String {
        serde_json::to_string(&self.offer_for(known)).expect("maps of strings are valid JSON")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_are_global_unless_their_labels_name_their_ring() {
        for (labels, removed) in
            [(r#"{"cluster":"east"}"#, "a"), (r#"{"cluster":"west"}"#, "ab"), (r#"{"env":"prod"}"#, "ab"), ("{}", "ab")]
        {
            let json = format!(r#"{{"labels":{labels},"files":{{"a":"","b":""}},"global":["a"]}}"#);
            let mut rules: RingRules = serde_json::from_str(&json).unwrap();
            assert_eq!(rules.remove_global(&RingName::new("east").unwrap()).concat(), removed);
            assert_eq!(rules.files.len(), 2 - removed.len());
        }
    }

    #[test]
    fn enforced_labels_are_a_file_without_groups() {
        let mut rules = RingRules { files: [("shop/a".to_owned(), String::new())].into(), ..RingRules::default() };
        rules.enforce_labels();
        assert_eq!(
            rules.to_json(),
            r#"{"labels":{},"files":{"enforced-labels":"groups: []\n","shop/a":""},"global":[]}"#
        );
        assert!(rules.enforces_labels() && rules.objects().count() == 1);
    }

    #[test]
    fn the_format_is_stable_and_known_rules_are_not_sent_again() {
        let golden = r#"{"labels":{"cluster":"east"},"files":{"shop/a":"{}"},"global":["shop/a"]}"#;
        let rules: RingRules = serde_json::from_str(golden).unwrap();
        assert_eq!(rules.to_json(), golden);
        let offering = Offering::default();
        assert_eq!(offering.answer(""), r#"{"state":"off"}"#);
        offering.set_offer(Offer::Loaded(rules.clone()));
        assert_eq!(offering.answer(""), r#"{"state":"loading"}"#);
        for _ in 0..2 {
            offering.set_offer(Offer::Loaded(rules.clone()));
            offering.set_labels(rules.scope_of("shop/b"));
            offering.confirm_labels();
            assert_eq!(offering.version(), 3, "each change counts once");
        }
        assert_eq!(offering.answer(""), golden.replacen('{', r#"{"state":"loaded","#, 1));
        assert_eq!(offering.answer(&rules.hash()), r#"{"state":"unchanged"}"#);
    }
}

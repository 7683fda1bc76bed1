//! The identity of a series in an intermediate result.

use std::hash::{BuildHasher, Hasher};
use std::sync::LazyLock;

use foldhash::fast::FixedState;
use go_compat::quote;
use model::{LabelFilter, Labels, LabelsRef, METRIC_NAME, is_legacy_label_name};
use series::PartialName;

/// The labels that describe the metric. They are dropped when an operation changes what the series means.
pub(crate) const METADATA_LABELS: [&str; 3] = [METRIC_NAME, TYPE_LABEL, UNIT_LABEL];
/// The label that holds the type of a metric.
pub(crate) const TYPE_LABEL: &str = "__type__";
const UNIT_LABEL: &str = "__unit__";

static WITHOUT_METADATA: LazyLock<LabelFilter> = LazyLock::new(|| LabelFilter::without(METADATA_LABELS));

/// When the metric name is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Naming {
    /// As soon as a function changes what the series means.
    Eager,
    /// At the end of the query, so that enclosing expressions can still use it.
    Delayed,
}

/// The state of the metric name, which stands for all of [`METADATA_LABELS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Name {
    Kept,
    /// It is dropped at the end.
    ToDrop,
    /// It is dropped, though the labels still contain it: a set without it is built lazily.
    Gone,
}

/// The labels of a series, and whether its metric name is dropped.
#[derive(Clone, Debug)]
pub(crate) struct Identity {
    labels: Labels,
    name: Name,
}

impl Identity {
    pub(crate) fn new(labels: Labels) -> Self {
        Self { labels, name: Name::Kept }
    }

    /// A series whose name is dropped at the end if `is_to_drop`.
    pub(crate) fn marked(labels: Labels, is_to_drop: bool) -> Self {
        Self { labels, name: if is_to_drop { Name::ToDrop } else { Name::Kept } }
    }

    /// The identity of a series in a partial aggregate.
    pub(crate) fn of_partial(labels: Labels, name: PartialName) -> Self {
        let name = match name {
            PartialName::Kept => Name::Kept,
            PartialName::ToDrop => Name::ToDrop,
            PartialName::Gone => Name::Gone,
        };
        Self { labels, name }
    }

    /// The identity in the form of a partial aggregate.
    pub(crate) fn to_partial(&self) -> (Labels, PartialName) {
        let name = match self.name {
            Name::Kept => PartialName::Kept,
            Name::ToDrop => PartialName::ToDrop,
            Name::Gone => PartialName::Gone,
        };
        (self.labels.clone(), name)
    }

    /// Drops the name, if it is not dropped already.
    pub(crate) fn drop_name(&mut self, naming: Naming) {
        self.name = match (self.name, naming) {
            (Name::Gone, _) | (_, Naming::Eager) => Name::Gone,
            (_, Naming::Delayed) => Name::ToDrop,
        };
    }

    /// Whether the name is dropped at the end.
    pub(crate) fn is_to_drop(&self) -> bool {
        self.name == Name::ToDrop
    }

    /// Whether the name is dropped already.
    pub(crate) fn is_gone(&self) -> bool {
        self.name == Name::Gone
    }

    /// The labels, in order of their names.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let is_gone = self.name == Name::Gone;
        self.labels.iter().filter(move |(name, _)| !is_gone || !METADATA_LABELS.contains(name))
    }

    /// The value of a label, empty if there is none.
    pub(crate) fn value(&self, name: &str) -> &str {
        if self.name == Name::Gone && METADATA_LABELS.contains(&name) { "" } else { self.labels.value(name) }
    }

    /// The metric name, empty if there is none.
    pub(crate) fn metric(&self) -> &str {
        self.value(METRIC_NAME)
    }

    /// The current labels, including a name that is dropped only at the end.
    pub(crate) fn labels(&self) -> Labels {
        match self.name {
            Name::Kept | Name::ToDrop => self.labels.clone(),
            Name::Gone => WITHOUT_METADATA.copy(&self.labels),
        }
    }

    /// The labels at the end of the query.
    pub(crate) fn into_labels(self) -> Labels {
        match self.name {
            Name::Kept => self.labels,
            Name::ToDrop | Name::Gone => WITHOUT_METADATA.copy(&self.labels),
        }
    }

    /// The values of [`METADATA_LABELS`], which distinguish series that are equal without them.
    pub(crate) fn metadata(&self) -> [&str; 3] {
        let mut values = [""; 3];
        for (name, value) in self.labels.borrowed().split_after(b'_')[0].iter() {
            match name {
                METRIC_NAME => values[0] = value,
                TYPE_LABEL => values[1] = value,
                UNIT_LABEL => values[2] = value,
                _ => {}
            }
        }
        values
    }

    /// See [`Labels::shared_id`]. Identities with the same one are equal, except for when their name is dropped.
    pub(crate) fn shared_id(&self) -> Option<(usize, bool)> {
        Some((self.labels.shared_id()?, self.is_gone()))
    }

    /// A hash of [`Self::iter`].
    pub(crate) fn hash(&self) -> u64 {
        let mut hasher = FixedState::default().build_hasher();
        let [first, rest] = self.labels.borrowed().split_after(b'_');
        for (name, value) in first.iter().filter(|(name, _)| self.name != Name::Gone || !METADATA_LABELS.contains(name))
        {
            hasher.write(name.as_bytes());
            hasher.write_u8(0xff);
            hasher.write(value.as_bytes());
            hasher.write_u8(0xfe);
        }
        hasher.write(rest.canonical_bytes());
        hasher.finish()
    }

    /// The current labels as a new series, whose name is dropped at the end if `is_to_drop`.
    pub(crate) fn remarked(&self, is_to_drop: bool) -> Self {
        if self.name == Name::Gone && !is_to_drop { self.clone() } else { Self::marked(self.labels(), is_to_drop) }
    }

    /// The approximate size in memory.
    pub(crate) fn size_bytes(&self) -> usize {
        self.labels.size_bytes()
    }
}

/// The labels that the series of a group have in common, in an aggregation or a join.
#[derive(Debug)]
pub(crate) struct GroupLabels {
    filter: LabelFilter,
    /// For series whose name is gone, if `filter` would keep it.
    unnamed: Option<LabelFilter>,
}

impl GroupLabels {
    /// These labels, or all others but the name.
    pub(crate) fn new(names: &[String], are_kept: bool) -> Self {
        let names = names.iter().map(String::as_str);
        if !are_kept {
            return Self { filter: LabelFilter::without(names.chain(METADATA_LABELS)), unnamed: None };
        }
        let is_other = |name: &&str| !METADATA_LABELS.contains(name);
        let keeps_name = !names.clone().all(|name| is_other(&name));
        let unnamed = keeps_name.then(|| LabelFilter::only(names.clone().filter(is_other)));
        Self { filter: LabelFilter::only(names), unnamed }
    }

    /// The labels of a series' group, built in `scratch`.
    pub(crate) fn in_scratch<'a>(&self, id: &Identity, scratch: &'a mut String) -> LabelsRef<'a> {
        self.unnamed.as_ref().filter(|_| id.name == Name::Gone).unwrap_or(&self.filter).apply(&id.labels, scratch)
    }

    /// The labels of a series' group.
    pub(crate) fn of(&self, id: &Identity) -> Labels {
        self.in_scratch(id, &mut String::with_capacity(id.size_bytes())).to_labels()
    }
}

/// Labels as Prometheus shows them in some messages: `{__name__="up", job="a"}`.
pub(crate) fn in_braces(labels: &Labels) -> String {
    let show = |(name, value)| {
        let name = if is_legacy_label_name(name) { name.to_owned() } else { quote(name) };
        format!("{name}={}", quote(value))
    };
    format!("{{{}}}", labels.iter().map(show).collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_dropped_at_once_or_at_the_end() {
        let labels = Labels::from_pairs([("__name__", "up"), ("__unit__", "s"), ("job", "a")]);
        let mut eager = Identity::new(labels.clone());
        eager.drop_name(Naming::Eager);
        assert_eq!(
            (eager.metric(), eager.value("job"), eager.labels().to_string().as_str()),
            ("", "a", r#"{job="a"}"#)
        );
        assert_eq!(eager.iter().collect::<Vec<_>>(), [("job", "a")]);
        let mut delayed = Identity::new(labels.clone());
        delayed.drop_name(Naming::Delayed);
        assert!(delayed.is_to_drop());
        assert_eq!((delayed.metric(), delayed.labels()), ("up", labels));
        assert_eq!(delayed.into_labels().to_string(), r#"{job="a"}"#);
        eager.drop_name(Naming::Delayed);
        assert_eq!(eager.metric(), "");
    }
}

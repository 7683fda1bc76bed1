//! Subsets of label sets, for paths that need one for each series.

use super::{Labels, LabelsRef, PairBounds};

/// Keeps or removes the labels of some names.
#[derive(Clone, Debug)]
pub struct LabelFilter {
    /// Ascending.
    names: Vec<Box<str>>,
    /// The [`bit_of`] each name. Most other names have another one.
    bits: u128,
    keeps: bool,
}

impl LabelFilter {
    /// Keeps only the labels of these names.
    pub fn only<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let mut names: Vec<Box<str>> = names.into_iter().map(Box::from).collect();
        names.sort_unstable();
        names.dedup();
        let bits = names.iter().fold(0, |bits, name| bits | bit_of(name.as_bytes()));
        Self { names, bits, keeps: true }
    }

    /// Removes the labels of these names.
    pub fn without<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        Self { keeps: false, ..Self::only(names) }
    }

    /// The labels that pass, built in `scratch`.
    pub fn apply<'a>(&self, labels: &Labels, scratch: &'a mut String) -> LabelsRef<'a> {
        scratch.clear();
        let text = &*labels.0;
        let last_initial = self.names.last().and_then(|name| name.as_bytes().first());
        let mut names = &self.names[..];
        // The start of the next pair, and that of the pairs before it that are not named.
        let mut at = 0;
        let mut unnamed = 0;
        while let Some(pair) = PairBounds::at(text, at).filter(|_| !names.is_empty()) {
            let name = &text.as_bytes()[pair.name..pair.value];
            if name.first() > last_initial {
                break;
            }
            if self.bits & bit_of(name) != 0
                && let Some(found) = position(names, name)
            {
                names = &names[found + 1..];
                scratch.push_str(if self.keeps { &text[at..pair.end] } else { &text[unnamed..at] });
                unnamed = pair.end;
            }
            at = pair.end;
        }
        if !self.keeps {
            scratch.push_str(&text[unnamed..]);
        }
        LabelsRef(scratch)
    }

    /// A copy of the labels that pass.
    pub fn copy(&self, labels: &Labels) -> Labels {
        self.apply(labels, &mut String::with_capacity(labels.size_bytes())).to_labels()
    }
}

/// It is usually the first one.
fn position(names: &[Box<str>], name: &[u8]) -> Option<usize> {
    if names.first()?.as_bytes() == name {
        return Some(0);
    }
    names.binary_search_by(|other| other.as_bytes().cmp(name)).ok()
}

fn bit_of(name: &[u8]) -> u128 {
    1 << ((usize::from(name.first().copied().unwrap_or_default()) + 29 * name.len()) % 128)
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_filter_equals_a_test_of_each_name(
            pairs in vec(("[A_abé]{0,2}|a{130}", "[xé]{1,3}|x{120,135}|x{2040,2050}"), 0..8),
            names in vec("[A_abé]{0,2}|a{130}", 0..6),
        ) {
            let labels = Labels::from_pairs(pairs.iter().map(|(name, value)| (&**name, &**value)));
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            prop_assert_eq!(LabelFilter::only(names.clone()).copy(&labels), labels.only(&names));
            prop_assert_eq!(LabelFilter::without(names.clone()).copy(&labels), labels.without(&names));
        }
    }
}

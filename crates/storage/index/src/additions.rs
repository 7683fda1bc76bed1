//! Adds many series to an index at once.

use model::LabelsRef;

use crate::{Index, PairId};

/// How many label names have a run at the same time, at best.
const RUNS: usize = 32;

/// Series whose postings are complete only after [`Self::finish`].
///
/// Consecutive series share most of their labels. A run of series with the same pair costs one lookup and one change of postings.
#[derive(Debug, Default)]
pub struct Additions<'a> {
    series: Vec<u32>,
    /// By a hash of the label name.
    runs: [Run<'a>; RUNS],
    scratch: Vec<PairId>,
}

#[derive(Debug, Default)]
struct Run<'a> {
    pair: Option<(&'a str, &'a str, PairId)>,
    series: Vec<u32>,
}

impl<'a> Additions<'a> {
    /// Adds a series with these labels. Returns their pairs in order.
    pub fn add(&mut self, index: &mut Index, series: u32, labels: LabelsRef<'a>) -> &[PairId] {
        self.series.push(series);
        self.scratch.clear();
        for (name, value) in labels.iter() {
            let hash = name.bytes().take(2).fold(name.len(), |hash, byte| hash * 3 + usize::from(byte));
            let run = &mut self.runs[hash % RUNS];
            let id = match run.pair {
                Some((its_name, its_value, id)) if its_value == value && its_name == name => id,
                _ => {
                    run.end(index);
                    run.pair.insert((name, value, index.intern(name, value))).2
                }
            };
            run.series.push(series);
            self.scratch.push(id);
        }
        &self.scratch
    }

    /// Completes the postings.
    pub fn finish(mut self, index: &mut Index) {
        index.all.insert_all(&self.series);
        self.runs.iter_mut().for_each(|run| run.end(index));
    }
}

impl Run<'_> {
    fn end(&mut self, index: &mut Index) {
        if let Some((_, _, id)) = self.pair.take() {
            index.change_postings(id, |postings| postings.insert_all(&self.series));
            self.series.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use model::Labels;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_index_equals_one_of_single_additions(
            all in prop::collection::vec(prop::collection::btree_map("a|b|ab[cd]", "[xy]", 0..4), 0..80),
            step in 1u32..4,
        ) {
            let all: Vec<Labels> =
                all.iter().map(|pairs| Labels::from_pairs(pairs.iter().map(|(name, value)| (&**name, &**value)))).collect();
            let mut index = Index::new();
            let mut expected = Index::new();
            let mut additions = Additions::default();
            for (at, labels) in (0..).zip(&all) {
                let series = at * step % 83;
                let pairs: Box<[PairId]> = labels.iter().map(|(name, value)| expected.intern(name, value)).collect();
                expected.add(series, pairs.iter().copied());
                prop_assert_eq!(additions.add(&mut index, series, labels.borrowed()), &*pairs);
            }
            additions.finish(&mut index);
            prop_assert_eq!(&index.all, &expected.all);
            prop_assert!(index.labels().flat_map(|(_, values)| values).eq(expected.labels().flat_map(|(_, values)| values)));
        }
    }
}

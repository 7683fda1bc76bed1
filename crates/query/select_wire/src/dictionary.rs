//! The labels of several series, with each of their pairs once.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use model::{Labels, PairDictionary};
use proto::select as wire;

type Pair<'a> = (&'a str, &'a str);

/// The dictionary of some label sets.
pub fn dictionary_of(sets: &[Labels]) -> wire::LabelDictionary {
    let mut dictionary = wire::LabelDictionary::default();
    let mut text = Vec::new();
    let mut numbers: HashMap<Pair<'_>, u32, RandomState> = HashMap::default();
    // Neighbors have most of their pairs in common, at the same positions.
    let mut last: Vec<(Pair<'_>, u32)> = Vec::new();
    for labels in sets {
        let first = dictionary.numbers.len();
        for (at, pair) in labels.iter().enumerate() {
            if last.get(at).is_none_or(|(other, _)| *other != pair) {
                let next = numbers.len() as u32;
                let number = *numbers.entry(pair).or_insert(next);
                if number == next {
                    for part in [pair.0, pair.1] {
                        text.extend_from_slice(part.as_bytes());
                        dictionary.lengths.push(part.len() as u32);
                    }
                }
                last.resize(last.len().max(at + 1), (pair, number));
                last[at] = (pair, number);
            }
            dictionary.numbers.push(last[at].1);
        }
        dictionary.counts.push((dictionary.numbers.len() - first) as u32);
    }
    wire::LabelDictionary { pairs: text.into(), ..dictionary }
}

/// The label sets of a valid dictionary, which are built one by one.
#[derive(Debug)]
pub struct ReceivedLabels<'a> {
    pairs: PairDictionary,
    numbers: &'a [u32],
    counts: std::slice::Iter<'a, u32>,
}

impl<'a> ReceivedLabels<'a> {
    /// `None` if the dictionary is malformed.
    pub fn new(dictionary: &'a wire::LabelDictionary) -> Option<Self> {
        let pairs = pairs_of(dictionary)?;
        let mut names: Vec<&str> = pairs.iter().map(|(name, _)| *name).collect();
        names.sort_unstable();
        names.dedup();
        let ranks: Vec<usize> = pairs.iter().map(|(name, _)| names.partition_point(|other| other < name)).collect();
        if dictionary.numbers.iter().any(|number| *number as usize >= pairs.len()) {
            return None;
        }
        let mut rest = &dictionary.numbers[..];
        for count in &dictionary.counts {
            let set = rest.split_off(..*count as usize)?;
            if !set.is_sorted_by(|one, next| ranks[*one as usize] < ranks[*next as usize]) {
                return None;
            }
        }
        let pairs = PairDictionary::new(pairs.iter().copied());
        rest.is_empty().then(|| Self { pairs, numbers: &dictionary.numbers, counts: dictionary.counts.iter() })
    }

    /// About the size in memory of the sets of a dictionary, which may be many times its own.
    pub fn size_bytes(dictionary: &wire::LabelDictionary) -> usize {
        let (lengths, _) = dictionary.lengths.as_chunks::<2>();
        let pairs = dictionary.numbers.iter().filter_map(|number| lengths.get(*number as usize));
        pairs.map(|[name, value]| 2 + *name as usize + *value as usize).sum()
    }
}

impl Iterator for ReceivedLabels<'_> {
    type Item = Labels;

    fn next(&mut self) -> Option<Labels> {
        let set = self.numbers.split_off(..*self.counts.next()? as usize)?;
        Some(self.pairs.labels(set))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.counts.size_hint()
    }
}

impl ExactSizeIterator for ReceivedLabels<'_> {}

fn pairs_of(dictionary: &wire::LabelDictionary) -> Option<Vec<Pair<'_>>> {
    let (lengths, []) = dictionary.lengths.as_chunks::<2>() else { return None };
    let mut rest = std::str::from_utf8(&dictionary.pairs).ok()?;
    let mut pairs = Vec::with_capacity(lengths.len());
    for [name_length, value_length] in lengths {
        let (name, value);
        (name, rest) = rest.split_at_checked(*name_length as usize)?;
        (value, rest) = rest.split_at_checked(*value_length as usize)?;
        if value.is_empty() {
            return None;
        }
        pairs.push((name, value));
    }
    rest.is_empty().then_some(pairs)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sets() -> Vec<Labels> {
        let long = "ü".repeat(300);
        let pairs: [&[Pair<'_>]; 5] = [
            &[("__name__", "up"), ("job", "a"), ("pod", "1")],
            &[("__name__", "up"), ("id", &long), ("job", "a"), ("pod", "2")],
            &[],
            &[("__name__", "up"), ("job", "b")],
            &[("job", "a"), ("pod", "1")],
        ];
        pairs.map(|pairs| Labels::from_pairs(pairs.iter().copied())).into()
    }

    #[test]
    fn sets_are_read_as_they_were_and_each_pair_is_sent_once() {
        let dictionary = dictionary_of(&sets());
        assert_eq!(ReceivedLabels::new(&dictionary).unwrap().collect::<Vec<_>>(), sets());
        assert_eq!(dictionary.lengths.len(), 2 * 6);
        let bytes: usize = sets().iter().map(Labels::size_bytes).sum();
        assert!(ReceivedLabels::size_bytes(&dictionary).abs_diff(bytes) <= 1);
    }

    #[test]
    fn malformed_dictionaries_are_rejected() {
        let changes: [fn(&mut wire::LabelDictionary); 9] = [
            |it| it.numbers.swap(0, 1),
            |it| it.numbers[1] = it.numbers[0],
            |it| it.numbers[0] = 6,
            |it| it.numbers.push(0),
            |it| it.counts.push(1),
            |it| it.lengths.push(0),
            |it| it.lengths[..2].copy_from_slice(&[10, 0]),
            |it| it.lengths[6..8].copy_from_slice(&[3, 599]),
            |it| it.pairs.truncate(20),
        ];
        for (number, change) in changes.into_iter().enumerate() {
            let mut dictionary = dictionary_of(&sets());
            change(&mut dictionary);
            assert!(ReceivedLabels::new(&dictionary).is_none(), "{number}");
        }
    }
}

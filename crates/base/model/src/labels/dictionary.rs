//! Builds many label sets from the pairs that they share.

use super::{Labels, push_pair};

/// Label pairs, numbered from 0.
#[derive(Clone, Debug, Default)]
pub struct PairDictionary {
    /// The pairs, encoded as in a set.
    text: String,
    ends: Vec<usize>,
    /// The last set that was built, and the numbers of its pairs. The next one usually differs in few of them.
    last: String,
    last_pairs: Vec<u32>,
}

impl PairDictionary {
    /// A dictionary of names and values. No value may be empty.
    pub fn new<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)> + Clone) -> Self {
        let mut text = String::with_capacity(pairs.clone().map(|(name, value)| name.len() + value.len() + 3).sum());
        let add = |(name, value)| {
            push_pair(&mut text, name, value);
            text.len()
        };
        let ends = pairs.map(add).collect();
        Self { text, ends, ..Self::default() }
    }

    /// The set of the pairs with these numbers, whose names must ascend.
    pub fn labels(&mut self, numbers: &[u32]) -> Labels {
        let pair = |number: &u32| {
            let start = number.checked_sub(1).map_or(0, |before| self.ends[before as usize]);
            start..self.ends[*number as usize]
        };
        let same = numbers.iter().zip(&self.last_pairs).take_while(|(new, old)| new == old).count();
        self.last.truncate(numbers[..same].iter().map(|number| pair(number).len()).sum());
        numbers[same..].iter().for_each(|number| self.last.push_str(&self.text[pair(number)]));
        numbers.clone_into(&mut self.last_pairs);
        debug_assert!(Labels::from_canonical_bytes(self.last.as_bytes()).is_some(), "{:?} is no set", self.last);
        Labels(self.last.as_str().into())
    }

    /// Its size in memory.
    pub fn size_bytes(&self) -> usize {
        self.text.len() + size_of_val(&self.ends[..])
    }
}

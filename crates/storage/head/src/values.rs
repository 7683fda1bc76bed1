//! The floats of a row.

use std::sync::Arc;

/// The floats of a row by column. Most series never change, so a row has only those that differ from an earlier row.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Values {
    /// All values of this row, or of the earlier one.
    base: Arc<[f64]>,
    /// One for every 64 columns; none if `base` is this row.
    words: Box<[Word]>,
    /// The values that `base` does not have.
    own: Box<[f64]>,
    len: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Word {
    /// A bit for each column with a value of its own.
    changed: u64,
    /// The number of such columns in the words before.
    before: usize,
}

impl Values {
    /// The values of the row after `previous`.
    pub(crate) fn new(values: &[f64], previous: Option<&Self>) -> Self {
        let whole = || Self { base: values.into(), words: Box::default(), own: Box::default(), len: values.len() };
        previous.and_then(|previous| Self::difference(values, &previous.base)).unwrap_or_else(whole)
    }

    /// `None` if too many values differ.
    fn difference(values: &[f64], base: &Arc<[f64]>) -> Option<Self> {
        let mut count = 0;
        let word = |(at, some): (usize, &[f64])| {
            let earlier = base.get(64 * at..).unwrap_or_default();
            let bits = some.iter().zip(earlier).map(|(new, old)| u64::from(new.to_bits() == old.to_bits()));
            let same = bits.enumerate().fold(0, |same, (place, bit)| same | bit << place);
            let word = Word { changed: !same & u64::MAX >> (64 - some.len()), before: count };
            count += word.changed.count_ones() as usize;
            word
        };
        let words: Box<[Word]> = values.chunks(64).enumerate().map(word).collect();
        if 3 * count >= 2 * values.len() {
            return None;
        }
        let mut own = Vec::with_capacity(count);
        for (word, some) in words.iter().zip(values.chunks(64)) {
            let mut rest = word.changed;
            while rest != 0 {
                own.push(some[rest.trailing_zeros() as usize]);
                rest &= rest - 1;
            }
        }
        Some(Self { base: base.clone(), words, own: own.into(), len: values.len() })
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The value of a column below [`Self::len`].
    #[inline]
    pub(crate) fn get(&self, column: usize) -> f64 {
        let bit = 1u64 << (column % 64);
        match self.words.get(column / 64).filter(|word| word.changed & bit != 0) {
            Some(word) => self.own[word.before + (word.changed & (bit - 1)).count_ones() as usize],
            None => self.base[column],
        }
    }

    pub(crate) fn to_vec(&self) -> Vec<f64> {
        (0..self.len).map(|column| self.get(column)).collect()
    }

    /// Its memory, without what it shares with an earlier row.
    pub(crate) fn size_bytes(&self) -> usize {
        if self.words.is_empty() {
            size_of_val(&*self.base)
        } else {
            size_of_val(&*self.words) + size_of_val(&*self.own)
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_constant_takes_two_bits() {
        let first = Values::new(&[1.5; 6400], None);
        assert_eq!(Values::new(&[1.5; 6400], Some(&first)).size_bytes(), 6400 / 4);
    }

    proptest! {
        #[test]
        fn rows_of_any_lengths_keep_their_bits(
            rows in prop::collection::vec(prop::collection::vec(prop_oneof![6 => Just(0), 1 => Just(1 << 63), 1 => any::<u64>()], 0..200), 1..5),
        ) {
            let mut previous = None;
            for bits in rows {
                let row = Values::new(&bits.iter().copied().map(f64::from_bits).collect::<Vec<_>>(), previous.as_ref());
                prop_assert_eq!(row.to_vec().into_iter().map(f64::to_bits).collect::<Vec<_>>(), bits);
                previous = Some(row);
            }
        }
    }
}

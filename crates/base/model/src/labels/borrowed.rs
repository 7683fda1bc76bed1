//! Label sets without an allocation of their own, for paths that handle one set per sample.

use std::cmp::Ordering;
use std::fmt;

use super::{Iter, Labels, PairBounds, take_pair};
use crate::SeriesHash;

/// A borrowed [`Labels`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct LabelsRef<'a>(pub(super) &'a str);

impl Labels {
    /// Borrows the set.
    #[inline]
    pub fn borrowed(&self) -> LabelsRef<'_> {
        LabelsRef(&self.0)
    }
}

impl<'a> LabelsRef<'a> {
    /// The set without labels.
    pub const EMPTY: Self = Self("");

    /// The set whose canonical bytes these are; `None` if they are invalid.
    pub fn from_canonical_bytes(bytes: &'a [u8]) -> Option<Self> {
        let text = simdutf8::basic::from_utf8(bytes).ok()?;
        let mut rest = text;
        let mut last = None;
        while !rest.is_empty() {
            let (name, value) = take_pair(&mut rest)?;
            if value.is_empty() || last.is_some_and(|last| !is_before(last, name)) {
                return None;
            }
            last = Some(name);
        }
        Some(Self(text))
    }

    /// Builds a set of names and values in `scratch`. `None` unless they are as senders usually have them: valid UTF-8, sorted by
    /// name, with names of 1 to 127 bytes and values of 1 to 2,047.
    pub fn from_usual_pairs(pairs: &[[&[u8]; 2]], scratch: &'a mut Vec<u8>) -> Option<Self> {
        scratch.clear();
        let mut last: &[u8] = &[];
        for &[name, value] in pairs {
            let is_sorted = last.first() < name.first() || last < name;
            // All other texts begin behind a length, which is a whole character.
            let begins_character = !(0x80..0xc0).contains(value.first()?);
            if !is_sorted || !begins_character {
                return None;
            }
            match (name.len(), value.len()) {
                (name @ ..0x80, value @ ..0x80) => scratch.extend_from_slice(&[name as u8, value as u8]),
                (name @ ..0x80, value @ ..0x800) => {
                    scratch.extend_from_slice(&[name as u8, 0xc0 | (value >> 6) as u8, 0x80 | (value & 0x3f) as u8]);
                }
                _ => return None,
            }
            scratch.extend_from_slice(name);
            scratch.extend_from_slice(value);
            last = name;
        }
        simdutf8::basic::from_utf8(scratch).ok().map(Self)
    }

    /// The pairs, in order of their names.
    #[inline]
    pub fn iter(self) -> Iter<'a> {
        Iter { rest: self.0 }
    }

    /// See [`Labels::get`].
    #[inline]
    pub fn get(self, name: &str) -> Option<&'a str> {
        let mut at = 0;
        loop {
            let pair = PairBounds::at(self.0, at)?;
            let other = &self.0.as_bytes()[pair.name..pair.value];
            match other.first().cmp(&name.as_bytes().first()) {
                Ordering::Equal if other == name.as_bytes() => return Some(&self.0[pair.value..pair.end]),
                Ordering::Greater => return None,
                _ => at = pair.end,
            }
        }
    }

    /// Whether there are no labels.
    #[inline]
    pub fn is_empty(self) -> bool {
        self.0.is_empty()
    }

    /// See [`Labels::series_hash`].
    pub fn series_hash(self) -> SeriesHash {
        SeriesHash(simd::xxhash::xxh3_64(self.0.as_bytes()))
    }

    /// See [`Labels::canonical_bytes`].
    #[inline]
    pub fn canonical_bytes(self) -> &'a [u8] {
        self.0.as_bytes()
    }

    /// The labels whose names begin with a byte up to `initial`, and the others.
    #[inline]
    pub fn split_after(self, initial: u8) -> [Self; 2] {
        let mut at = 0;
        while let Some(pair) = PairBounds::at(self.0, at)
            && self.0.as_bytes()[pair.name..pair.value].first() <= Some(&initial)
        {
            at = pair.end;
        }
        [Self(&self.0[..at]), Self(&self.0[at..])]
    }

    /// Copies the set.
    pub fn to_labels(self) -> Labels {
        Labels(self.0.into())
    }
}

/// `one < other`. The first bytes of label names usually decide, which saves a call of `memcmp`.
#[inline]
pub(super) fn is_before(one: &str, other: &str) -> bool {
    one.as_bytes().first() < other.as_bytes().first() || one < other
}

impl fmt::Display for LabelsRef<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.to_labels(), f)
    }
}

impl fmt::Debug for LabelsRef<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Label sets in one buffer.
#[derive(Clone, Debug, Default)]
pub struct LabelsList {
    text: String,
    ends: Vec<usize>,
}

impl LabelsList {
    /// Makes room for `count` more sets with `bytes` in all.
    pub fn reserve(&mut self, count: usize, bytes: usize) {
        self.ends.reserve(count);
        self.text.reserve(bytes);
    }

    /// The size of all sets, in bytes.
    pub fn text_bytes(&self) -> usize {
        self.text.len()
    }

    /// Adds a set.
    #[inline]
    pub fn push(&mut self, labels: LabelsRef<'_>) {
        self.text.push_str(labels.0);
        self.ends.push(self.text.len());
    }

    /// Adds a set without its label of this name.
    #[inline]
    pub fn push_without(&mut self, labels: LabelsRef<'_>, name: &str) {
        let mut at = 0;
        while let Some(pair) = PairBounds::at(labels.0, at) {
            if labels.0.as_bytes()[pair.name..pair.value] == *name.as_bytes() {
                self.text.push_str(&labels.0[..at]);
                return self.push(LabelsRef(&labels.0[pair.end..]));
            }
            at = pair.end;
        }
        self.push(labels);
    }

    /// The set at a position.
    ///
    /// # Panics
    /// If there are fewer sets.
    #[inline]
    pub fn get(&self, at: usize) -> LabelsRef<'_> {
        let start = at.checked_sub(1).map_or(0, |before| self.ends[before]);
        LabelsRef(&self.text[start..self.ends[at]])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_is_left_out_at_any_position() {
        let labels = Labels::from_pairs([("a", "1"), ("b", &*"é".repeat(200)), ("c", "3")]);
        let mut list = LabelsList::default();
        for (at, name) in ["a", "b", "c", "d"].into_iter().enumerate() {
            list.push_without(labels.borrowed(), name);
            assert_eq!(list.get(at).to_labels(), labels.without(&[name]));
        }
    }

    #[test]
    fn unusual_pairs_are_left_to_the_caller() {
        let read = |pairs: &[[&[u8]; 2]]| LabelsRef::from_usual_pairs(pairs, &mut Vec::new()).map(LabelsRef::to_labels);
        let expected = Labels::from_pairs([("a", "é"), ("ab", "1")]);
        assert_eq!(read(&[[b"a", "é".as_bytes()], [b"ab", b"1"]]), Some(expected));
        assert_eq!(read(&[[b"ab", b"1"], [b"aa", b"1"]]), None);
        assert_eq!(read(&[[b"a", b"1"], [b"a", b"2"]]), None);
        assert_eq!(read(&[[b"", b"1"]]), None);
        assert_eq!(read(&[[b"a", b""]]), None);
        for length in [127, 128, 191, 2047] {
            let value = "x".repeat(length);
            assert_eq!(read(&[[b"a", value.as_bytes()]]), Some(Labels::from_pairs([("a", &*value)])));
        }
        assert_eq!(read(&[[b"a", &[b'x'; 2048]]]), None);
        assert_eq!(read(&[[&[b'x'; 128], b"1"]]), None);
        assert_eq!(read(&[[b"a", b"\xc3"], [b"\xa9", b"1"]]), None);
        assert_eq!(read(&[[b"a\xc3", b"\xa9"]]), None, "a character must not span name and value");
    }
}

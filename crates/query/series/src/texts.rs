//! Label names and values in query results.

use std::ops::Range;

/// Ascending, distinct strings in one allocation, with a flag for whether the list is truncated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Texts {
    /// The concatenated strings.
    joined: String,
    /// The end of each string.
    ends: Vec<usize>,
    is_cut: bool,
}

impl Texts {
    /// Splits `joined` into strings of these lengths in bytes. `None` if the lengths do not fit.
    pub fn from_joined(joined: String, lengths: impl IntoIterator<Item = u32>) -> Option<Self> {
        let mut end = 0;
        let ends = lengths.into_iter().map(|length| {
            end += length as usize;
            joined.is_char_boundary(end).then_some(end)
        });
        let ends: Vec<usize> = ends.collect::<Option<_>>()?;
        (end == joined.len()).then_some(Self { joined, ends, is_cut: false })
    }

    /// The union of several lists, truncated to `limit` strings (0 means no limit). Allocates memory for both.
    pub fn union(mut all: Vec<Self>, limit: usize) -> Self {
        let is_cut = all.iter().any(|one| one.is_cut);
        all.retain(|one| !one.is_empty());
        // Shards and blocks often have the same names.
        all.dedup();
        let mut united = match all.len() {
            0 | 1 => all.pop().unwrap_or_default(),
            _ => {
                let mut texts: Vec<&str> = all.iter().flat_map(Self::iter).collect();
                // The lists are ascending runs, which the stable sort detects and merges.
                texts.sort();
                texts.dedup();
                texts.into_iter().collect()
            }
        };
        united.is_cut = is_cut;
        united.cut(limit)
    }

    /// Truncates the list to `limit` strings (0 means no limit).
    #[must_use]
    pub fn cut(mut self, limit: usize) -> Self {
        if limit > 0 && limit < self.len() {
            self.joined.truncate(self.ends[limit - 1]);
            self.ends.truncate(limit);
            self.is_cut = true;
        }
        self
    }

    /// As [`Self::cut`], for a list that is already truncated if `is_cut`.
    #[must_use]
    pub fn cut_before(mut self, is_cut: bool) -> Self {
        self.is_cut |= is_cut;
        self
    }

    /// Whether the list is truncated.
    pub fn is_cut(&self) -> bool {
        self.is_cut
    }

    /// The number of strings.
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    /// Whether there are no strings.
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// The concatenated strings and the length of each in bytes: the inverse of [`Self::from_joined`].
    pub fn into_joined(self) -> (String, impl Iterator<Item = usize>) {
        let mut start = 0;
        let lengths = self.ends.into_iter().map(move |end| end - std::mem::replace(&mut start, end));
        (self.joined, lengths)
    }

    /// The string at a position.
    pub fn get(&self, at: usize) -> Option<&str> {
        Some(&self.joined[self.range(at)?])
    }

    /// All strings, ascending.
    pub fn iter(&self) -> impl Iterator<Item = &str> {
        (0..self.len()).filter_map(|at| self.get(at))
    }

    /// The size in memory.
    pub fn size_bytes(&self) -> usize {
        self.joined.len() + self.ends.len() * size_of::<usize>()
    }

    fn range(&self, at: usize) -> Option<Range<usize>> {
        let end = *self.ends.get(at)?;
        let start = if at == 0 { 0 } else { self.ends[at - 1] };
        Some(start..end)
    }
}

/// The strings must be ascending and distinct.
impl<T: AsRef<str>> FromIterator<T> for Texts {
    fn from_iter<I: IntoIterator<Item = T>>(texts: I) -> Self {
        let mut collected = Self::default();
        collected.extend(texts);
        collected
    }
}

/// The strings must be ascending, distinct, and greater than the existing ones.
impl<T: AsRef<str>> Extend<T> for Texts {
    fn extend<I: IntoIterator<Item = T>>(&mut self, texts: I) {
        for text in texts {
            self.joined.push_str(text.as_ref());
            self.ends.push(self.joined.len());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(texts: &Texts) -> (Vec<&str>, bool) {
        (texts.iter().collect(), texts.is_cut())
    }

    #[test]
    fn unions_are_distinct_and_truncated_to_the_limit() {
        let all = || vec![["a", "c", "é"].into_iter().collect(), Texts::default(), ["b", "c"].into_iter().collect()];
        assert_eq!(shown(&Texts::union(all(), 0)), (vec!["a", "b", "c", "é"], false));
        assert_eq!(shown(&Texts::union(all(), 4)), (vec!["a", "b", "c", "é"], false));
        assert_eq!(shown(&Texts::union(all(), 2)), (vec!["a", "b"], true));
        let one = || [""].into_iter().collect::<Texts>();
        assert_eq!(shown(&Texts::union(vec![one()], 1)), (vec![""], false));
        // A union with a truncated list is truncated.
        assert_eq!(shown(&Texts::union(vec![one(), one().cut_before(true)], 0)), (vec![""], true));
        assert_eq!(shown(&Texts::union(Vec::new(), 3)), (vec![], false));
    }

    #[test]
    fn joined_strings_are_split_if_their_lengths_fit() {
        let taken = |lengths: &[u32]| Texts::from_joined("aéb".to_owned(), lengths.iter().copied());
        let whole = taken(&[1, 2, 0, 1]).unwrap();
        assert_eq!(whole.iter().collect::<Vec<_>>(), ["a", "é", "", "b"]);
        let (joined, lengths) = whole.into_joined();
        assert_eq!((&*joined, lengths.collect::<Vec<_>>()), ("aéb", vec![1, 2, 0, 1]));
        for wrong in [&[1, 2][..], &[], &[1, 1, 2], &[1, 2, 1, 1], &[u32::MAX, u32::MAX]] {
            assert_eq!(taken(wrong), None, "{wrong:?}");
        }
    }
}

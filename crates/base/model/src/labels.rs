//! Label sets.

mod borrowed;
mod dictionary;
mod filter;

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use crate::{NameScheme, SeriesHash};

pub use borrowed::{LabelsList, LabelsRef};
pub use dictionary::PairDictionary;
pub use filter::LabelFilter;

/// The label that holds the metric name.
pub const METRIC_NAME: &str = "__name__";
/// The label that holds the upper bound of a classic histogram's bucket.
pub const BUCKET_LABEL: &str = "le";
/// The label that holds the quantile of a summary.
pub const QUANTILE_LABEL: &str = "quantile";

/// A label set: sorted by name bytewise, no name twice, no empty value; `__name__` is a label like any other.
///
/// One allocation, shared by clones. Sets compare pair by pair, name before value, the shorter first when one is a prefix
/// of the other: the order in which Prometheus sorts series.
#[derive(Clone, PartialEq, Eq)]
pub struct Labels(
    // For each label: the length of the name, the length of the value, the name, the value. Lengths are written as
    // characters (see `push_length`), so that all of it is one valid string and no slice is ever validated again.
    Arc<str>,
);

impl Labels {
    /// The set without labels.
    pub fn empty() -> Self {
        Self(Arc::from(""))
    }

    /// A set of these pairs, in any order. A pair with an empty value is left out; of equal names the last one wins.
    pub fn from_pairs<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut sorted = Vec::with_capacity(USUAL_LABELS);
        sorted.extend(pairs);
        sorted.sort_by(|a, b| a.0.cmp(b.0));
        let mut text = String::with_capacity(USUAL_BYTES);
        for (at, (name, value)) in sorted.iter().enumerate() {
            let overridden = sorted.get(at + 1).is_some_and(|next| next.0 == *name);
            if !overridden && !value.is_empty() {
                push_pair(&mut text, name, value);
            }
        }
        Self(text.into())
    }

    /// A set of these pairs, which must be sorted by name, without equal names and without empty values.
    pub fn from_sorted<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut text = String::with_capacity(USUAL_BYTES);
        let mut last: Option<&str> = None;
        for (name, value) in pairs {
            debug_assert!(last.is_none_or(|last| last < name), "{name:?} after {last:?}");
            debug_assert!(!value.is_empty(), "{name:?} has no value");
            push_pair(&mut text, name, value);
            last = Some(name);
        }
        Self(text.into())
    }

    /// The pairs, in order of their names.
    pub fn iter(&self) -> Iter<'_> {
        Iter { rest: &self.0 }
    }

    /// The value of the label `name`; `None` if there is none. Reads from the front: O(number of labels).
    pub fn get(&self, name: &str) -> Option<&str> {
        self.borrowed().get(name)
    }

    /// The value of the label `name`, empty if there is none: matchers treat both alike.
    pub fn value(&self, name: &str) -> &str {
        self.get(name).unwrap_or_default()
    }

    /// The metric name, empty if there is none.
    pub fn metric(&self) -> &str {
        self.value(METRIC_NAME)
    }

    /// How many labels there are. O(that number).
    pub fn len(&self) -> usize {
        self.iter().count()
    }

    /// Whether there are no labels.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The size of the set's text, in bytes.
    pub fn size_bytes(&self) -> usize {
        self.0.len()
    }

    /// The set without the labels of these names.
    pub fn without(&self, names: &[&str]) -> Self {
        if !self.iter().any(|(name, _)| names.contains(&name)) {
            return self.clone();
        }
        Self::from_sorted(self.iter().filter(|(name, _)| !names.contains(name)))
    }

    /// The set with only the labels of these names.
    pub fn only(&self, names: &[&str]) -> Self {
        Self::from_sorted(self.iter().filter(|(name, _)| names.contains(name)))
    }

    /// A 64-bit hash that is the same in every process and version: durable placement depends on it.
    pub fn series_hash(&self) -> SeriesHash {
        self.borrowed().series_hash()
    }

    /// The canonical bytes of the set: equal sets have equal bytes, in every process and version.
    ///
    /// They do not sort like sets do.
    pub fn canonical_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    /// The set whose canonical bytes these are; `None` if they are invalid.
    pub fn from_canonical_bytes(bytes: &[u8]) -> Option<Self> {
        LabelsRef::from_canonical_bytes(bytes).map(LabelsRef::to_labels)
    }

    /// If the set has clones: a number that only these have, for as long as one of them exists.
    pub fn shared_id(&self) -> Option<usize> {
        (Arc::strong_count(&self.0) > 1).then(|| Arc::as_ptr(&self.0).addr())
    }
}

/// Prometheus' hash of a label set, by which it samples series and orders exemplars: XXH64 over each name and value behind
/// its length, which is one byte, or 255 and three bytes, lowest first. The labels come sorted by name.
pub fn prometheus_hash<'a>(labels: impl IntoIterator<Item = (&'a str, &'a str)>) -> u64 {
    let mut bytes = Vec::new();
    for text in labels.into_iter().flat_map(|(name, value)| [name, value]) {
        match u8::try_from(text.len()) {
            Ok(length) if length < u8::MAX => bytes.push(length),
            _ => {
                bytes.push(u8::MAX);
                bytes.extend_from_slice(&(text.len() as u32).to_le_bytes()[..3]);
            }
        }
        bytes.extend_from_slice(text.as_bytes());
    }
    simd::xxhash::xxh64(&bytes)
}

impl Default for Labels {
    fn default() -> Self {
        Self::empty()
    }
}

impl Hash for Labels {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash(state);
    }
}

impl PartialOrd for Labels {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Labels {
    fn cmp(&self, other: &Self) -> Ordering {
        if Arc::ptr_eq(&self.0, &other.0) {
            return Ordering::Equal;
        }
        // Sets that are compared often have their first labels in common, which are compared as bytes.
        let common = common_prefix(self.0.as_bytes(), other.0.as_bytes());
        let mut start = 0;
        while let Some(pair) = PairBounds::at(&self.0, start).filter(|pair| pair.end <= common) {
            start = pair.end;
        }
        // Where both lengths are equal, the first byte that differs decides.
        if PairBounds::at(&self.0, start).is_some_and(|pair| pair.name <= common) {
            return self.0.as_bytes()[common].cmp(&other.0.as_bytes()[common]);
        }
        take_pair(&mut &self.0[start..]).cmp(&take_pair(&mut &other.0[start..]))
    }
}

/// How many bytes two texts begin with in common.
fn common_prefix(one: &[u8], other: &[u8]) -> usize {
    const WORD: usize = size_of::<u128>();
    let mut start = 0;
    for (one, other) in one.as_chunks::<WORD>().0.iter().zip(other.as_chunks().0) {
        match u128::from_le_bytes(*one) ^ u128::from_le_bytes(*other) {
            0 => start += WORD,
            bits => return start + bits.trailing_zeros() as usize / 8,
        }
    }
    start + one[start..].iter().zip(&other[start..]).take_while(|(one, other)| one == other).count()
}

impl fmt::Display for Labels {
    /// Writes `name{a="b", c="d"}`, as Prometheus does in messages; `{}` for the empty set.
    ///
    /// A name that a bare selector could not hold is written as a quoted string inside the braces.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let metric = self.metric();
        let bare = NameScheme::Legacy.allows_metric(metric);
        if bare {
            f.write_str(metric)?;
        }
        let mut separator = "";
        let quoted_name = (!bare && !metric.is_empty()).then_some(metric);
        if bare && self.len() == 1 {
            return Ok(());
        }
        f.write_str("{")?;
        if let Some(name) = quoted_name {
            write!(f, "{}", Quoted(name))?;
            separator = ", ";
        }
        for (name, value) in self.iter().filter(|(name, _)| *name != METRIC_NAME) {
            f.write_str(separator)?;
            if NameScheme::Legacy.allows_label(name) {
                f.write_str(name)?;
            } else {
                write!(f, "{}", Quoted(name))?;
            }
            write!(f, "={}", Quoted(value))?;
            separator = ", ";
        }
        f.write_str("}")
    }
}

impl fmt::Debug for Labels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl<'a> FromIterator<(&'a str, &'a str)> for Labels {
    fn from_iter<I: IntoIterator<Item = (&'a str, &'a str)>>(pairs: I) -> Self {
        Self::from_pairs(pairs)
    }
}

impl<'a> IntoIterator for &'a Labels {
    type Item = (&'a str, &'a str);
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}

/// Iterates over the pairs of a set.
#[derive(Clone, Debug)]
pub struct Iter<'a> {
    rest: &'a str,
}

impl<'a> Iterator for Iter<'a> {
    type Item = (&'a str, &'a str);

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        take_pair(&mut self.rest)
    }
}

/// A label set being changed.
///
/// Keeps the set it started from and, sorted, only what differs: reading labels costs no allocation, and an unchanged set is
/// returned as it was.
#[derive(Clone, Debug, Default)]
pub struct LabelsBuilder {
    base: Labels,
    /// Changed labels, in order of their names. An empty value means that the label was removed.
    changes: Vec<(Box<str>, Box<str>)>,
}

impl LabelsBuilder {
    /// A builder without labels.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets a label. An empty value removes it.
    pub fn set(&mut self, name: &str, value: &str) -> &mut Self {
        match self.position(name) {
            Ok(at) => self.changes[at].1 = value.into(),
            Err(at) => self.changes.insert(at, (name.into(), value.into())),
        }
        self
    }

    /// Sets several labels, in time that does not grow with the square of their number. Of two with one name, the later one counts.
    pub fn set_all<N: Into<Box<str>>, V: Into<Box<str>>>(
        &mut self,
        pairs: impl IntoIterator<Item = (N, V)>,
    ) -> &mut Self {
        let sorted_count = self.changes.len();
        self.changes.extend(pairs.into_iter().map(|(name, value)| (name.into(), value.into())));
        if self.changes.len() > sorted_count {
            // The sort is stable, so the last of the changes to one name is the newest.
            self.changes.sort_by(|a, b| a.0.cmp(&b.0));
            self.changes.dedup_by(|later, kept| {
                let is_repeated = later.0 == kept.0;
                if is_repeated {
                    std::mem::swap(later, kept);
                }
                is_repeated
            });
        }
        self
    }

    /// Removes a label.
    pub fn remove(&mut self, name: &str) -> &mut Self {
        self.set(name, "")
    }

    /// Keeps only the labels for which `keep` returns true.
    pub fn retain(&mut self, mut keep: impl FnMut(&str, &str) -> bool) -> &mut Self {
        let refused = self.iter().filter(|(name, value)| !keep(name, value));
        let removals: Vec<(Box<str>, &str)> = refused.map(|(name, _)| (name.into(), "")).collect();
        self.set_all(removals)
    }

    /// The value of a label; `None` if there is none.
    pub fn get(&self, name: &str) -> Option<&str> {
        match self.position(name) {
            Ok(at) => Some(&*self.changes[at].1).filter(|value| !value.is_empty()),
            Err(_) => self.base.get(name),
        }
    }

    /// The pairs, in order of their names.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let mut base = self.base.iter().peekable();
        let mut changes = self.changes.iter().map(|(name, value)| (&**name, &**value)).peekable();
        let merged = std::iter::from_fn(move || match (base.peek(), changes.peek()) {
            (Some((old, _)), Some((new, _))) => match old.cmp(new) {
                Ordering::Less => base.next(),
                Ordering::Equal => {
                    base.next();
                    changes.next()
                }
                Ordering::Greater => changes.next(),
            },
            (Some(_), None) => base.next(),
            (None, _) => changes.next(),
        });
        merged.filter(|(_, value)| !value.is_empty())
    }

    /// Whether there are no labels.
    pub fn is_empty(&self) -> bool {
        self.iter().next().is_none()
    }

    /// The set.
    pub fn build(&self) -> Labels {
        if self.changes.is_empty() {
            return self.base.clone();
        }
        let base = &*self.base.0;
        let mut text = String::with_capacity(base.len() + USUAL_BYTES);
        let mut at = 0;
        for (name, value) in &self.changes {
            let start = at;
            let next = |at| PairBounds::at(base, at).map(|pair| (&base[pair.name..pair.value], pair.end));
            while let Some((_, end)) = next(at).filter(|(other, _)| borrowed::is_before(other, name)) {
                at = end;
            }
            text.push_str(&base[start..at]);
            at = next(at).filter(|(other, _)| **other == **name).map_or(at, |(_, end)| end);
            if !value.is_empty() {
                push_pair(&mut text, name, value);
            }
        }
        text.push_str(&base[at..]);
        Labels(text.into())
    }

    fn position(&self, name: &str) -> Result<usize, usize> {
        self.changes.binary_search_by(|(candidate, _)| (**candidate).cmp(name))
    }
}

impl PartialEq for LabelsBuilder {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for LabelsBuilder {}

impl From<&Labels> for LabelsBuilder {
    fn from(labels: &Labels) -> Self {
        labels.clone().into()
    }
}

impl From<Labels> for LabelsBuilder {
    fn from(base: Labels) -> Self {
        Self { base, changes: Vec::new() }
    }
}

/// A text in double quotes, with Go's escapes.
struct Quoted<'a>(&'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&go_compat::quote(self.0))
    }
}

fn push_pair(text: &mut String, name: &str, value: &str) {
    push_length(text, name.len());
    push_length(text, value.len());
    text.push_str(name);
    text.push_str(value);
}

/// The initial capacity in bytes; sufficient for most sets.
const USUAL_BYTES: usize = 256;
/// The initial capacity in labels; sufficient for most sets.
const USUAL_LABELS: usize = 16;

/// Bits of a length that one character carries. With the bit that says "more follows", its code is below the surrogates.
const LENGTH_BITS: u32 = 14;
const MORE: u32 = 1 << LENGTH_BITS;

/// Writes a length as characters, low bits first; one byte for lengths below 128.
fn push_length(text: &mut String, mut length: usize) {
    loop {
        let low = (length as u32) & (MORE - 1);
        length >>= LENGTH_BITS;
        let code = if length == 0 { low } else { low | MORE };
        text.push(char::from_u32(code).expect("codes below 2^15 are characters"));
        if length == 0 {
            return;
        }
    }
}

fn take_length(rest: &mut &str) -> Option<usize> {
    if let Some(length) = rest.as_bytes().first().filter(|length| length.is_ascii()) {
        *rest = &rest[1..];
        return Some(usize::from(*length));
    }
    let mut length = 0usize;
    let mut shift = 0;
    loop {
        let mut chars = rest.chars();
        let code = u32::from(chars.next()?);
        *rest = chars.as_str();
        if code >= 2 * MORE {
            return None;
        }
        length |= ((code & (MORE - 1)) as usize).checked_shl(shift)?;
        if code & MORE == 0 {
            return Some(length);
        }
        shift += LENGTH_BITS;
    }
}

#[inline(always)]
fn take_pair<'a>(rest: &mut &'a str) -> Option<(&'a str, &'a str)> {
    let PairBounds { name, value, end } = PairBounds::at(rest, 0)?;
    let pair = (rest.get(name..value)?, rest.get(value..end)?);
    *rest = &rest[end..];
    Some(pair)
}

/// Where the name and the value of a pair begin, and where it ends, according to its lengths.
#[derive(Clone, Copy)]
struct PairBounds {
    name: usize,
    value: usize,
    end: usize,
}

impl PairBounds {
    #[inline(always)]
    fn at(text: &str, start: usize) -> Option<Self> {
        let of = |name, name_length: u8, value_length: usize| {
            let value = name + usize::from(name_length);
            Some(Self { name, value, end: value + value_length })
        };
        match text.as_bytes()[start..] {
            [] => None,
            [name @ ..0x80, value @ ..0x80, ..] => of(start + 2, name, value.into()),
            // The length of a value such as the path of a cgroup is a character of two bytes.
            [name @ ..0x80, high @ ..0xe0, low, ..] => {
                of(start + 3, name, usize::from(high & 0x1f) << 6 | usize::from(low & 0x3f))
            }
            _ => Self::of_long(text, start),
        }
    }

    #[cold]
    fn of_long(text: &str, start: usize) -> Option<Self> {
        let mut rest = &text[start..];
        let name_length = take_length(&mut rest)?;
        let value_length = take_length(&mut rest)?;
        let name = text.len() - rest.len();
        let value = name.checked_add(name_length)?;
        Some(Self { name, value, end: value.checked_add(value_length)? })
    }
}

#[cfg(test)]
mod tests;

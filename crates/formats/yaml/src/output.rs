//! The output tree.

use std::borrow::Cow;
use std::cmp::Ordering;

use crate::node::{Content, Node};
use crate::scalar::{Scalar, resolve};

/// A value to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// A number, a boolean or `null`, already in its form.
    Plain(String),
    /// A string, which is quoted if it could be read as something else.
    Text(String),
    /// Values, a line each.
    List(Vec<Output>),
    /// Scalars on one line: `[a, b]`.
    FlowList(Vec<Output>),
    /// Keys and values in this order.
    Map(Vec<(Cow<'static, str>, Output)>),
}

impl Output {
    /// A map whose keys are put in order as Go's writer does it: numbers in them are compared as numbers, and other characters
    /// come before letters.
    pub fn map(entries: impl IntoIterator<Item = (String, Output)>) -> Self {
        Self::Map(sorted(entries.into_iter().map(|(key, value)| (Cow::Owned(key), value)).collect()))
    }

    /// Converts any node. Comments, anchors and styles are lost.
    pub fn from_node(node: &Node) -> Self {
        match &node.content {
            Content::Sequence(items) => Self::List(items.iter().map(|item| Self::from_node(item)).collect()),
            Content::Mapping(entries) => {
                let key = |key: &Node| key.text().unwrap_or_default().to_owned();
                Self::map(entries.iter().map(|(name, value)| (key(name), Self::from_node(value))))
            }
            Content::Scalar { text, .. } => match resolve(node) {
                Some(Ok(Scalar::Text(text))) => Self::Text(text.into_owned()),
                Some(Ok(Scalar::Null)) => Self::Plain("null".to_owned()),
                Some(Ok(_)) => Self::Plain(text.to_string()),
                _ => Self::Text(text.to_string()),
            },
        }
    }
}

fn compare_keys(a: &str, b: &str) -> Ordering {
    let a: Vec<char> = a.chars().collect();
    let b: Vec<char> = b.chars().collect();
    let Some(at) = a.iter().zip(&b).position(|(a, b)| a != b) else { return a.len().cmp(&b.len()) };
    match (a[at].is_alphabetic(), b[at].is_alphabetic()) {
        (true, false) => return Ordering::Greater,
        (false, true) => return Ordering::Less,
        (true, true) => return a[at].cmp(&b[at]),
        (false, false) => {}
    }
    // A differing zero is inside a number if a non-zero digit precedes it.
    let is_inside = (a[at] == '0' || b[at] == '0')
        && a[..at].iter().rev().take_while(|c| c.is_ascii_digit()).any(|digit| *digit != '0');
    let number = |text: &[char]| {
        let digits = text[at..].iter().map_while(|c| c.to_digit(10));
        digits.fold((u64::from(is_inside), 0usize), |(number, length), digit| {
            (number.wrapping_mul(10).wrapping_add(u64::from(digit)), length + 1)
        })
    };
    number(&a).cmp(&number(&b)).then(a[at].cmp(&b[at]))
}

/// A stable merge sort by keys. Go's order has cycles, such as `a2`, `a10`, `a1b`, on which the standard library's sort may panic.
fn sorted(mut entries: Vec<(Cow<'static, str>, Output)>) -> Vec<(Cow<'static, str>, Output)> {
    if entries.len() < 2 {
        return entries;
    }
    let mut merged = Vec::with_capacity(entries.len());
    let mut right = sorted(entries.split_off(entries.len() / 2)).into_iter().peekable();
    for left in sorted(entries) {
        merged.extend(std::iter::from_fn(|| right.next_if(|(key, _)| compare_keys(key, &left.0).is_lt())));
        merged.push(left);
    }
    merged.extend(right);
    merged
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys_of_map(keys: impl IntoIterator<Item = String>) -> Vec<String> {
        let Output::Map(entries) = Output::map(keys.into_iter().map(|key| (key, Output::List(Vec::new())))) else {
            panic!("it is no map");
        };
        entries.into_iter().map(|(key, _)| key.into_owned()).collect()
    }

    #[test]
    fn keys_are_in_natural_order() {
        let keys = ["b", "a10", "a9", "a", "a-1", "a_b", "B", "a09", "1", "a100"].map(str::to_owned);
        assert_eq!(keys_of_map(keys), ["1", "B", "a", "a-1", "a_b", "a9", "a09", "a10", "a100", "b"]);
    }

    #[test]
    fn keys_whose_order_has_cycles_are_all_kept() {
        for count in 1..60 {
            let mut keys: Vec<_> = (0..count).flat_map(|at| [format!("a{at}"), format!("a{at}b")]).collect();
            keys.sort_unstable();
            let mut found = keys_of_map(keys.clone());
            found.sort_unstable();
            assert_eq!(found, keys);
        }
    }
}

//! The values of a document, with their positions.

use std::sync::Arc;

/// A value in a document.
///
/// An alias is the node that it refers to, shared. Keys are kept in the order of the document, merges unmerged.
#[derive(Clone, Debug, PartialEq)]
pub struct Node {
    /// The line on which the value begins, from 1.
    pub line: usize,
    /// The column at which it begins, from 1, in characters.
    pub column: usize,
    /// Its explicit tag in the document, in full (`tag:yaml.org,2002:str`).
    pub tag: Option<Box<str>>,
    /// The value.
    pub content: Content,
}

/// The three kinds of values.
#[derive(Clone, Debug, PartialEq)]
pub enum Content {
    /// A scalar, which may be a number, a boolean or null.
    Scalar {
        /// The text without quotes and escapes.
        text: Box<str>,
        /// Whether it is written without quotes: only then can it be something other than a string.
        is_plain: bool,
    },
    /// Values in order.
    Sequence(Vec<Arc<Node>>),
    /// Keys and their values, in the order of the document.
    Mapping(Vec<(Arc<Node>, Arc<Node>)>),
}

impl Node {
    /// The value of a key, if this is a mapping that has it; of several, the last, as in reading.
    pub fn get(&self, key: &str) -> Option<&Node> {
        self.entries().fold(None, |found, (name, value)| match name.text() {
            Some(text) if text == key => Some(value),
            Some(MERGE) if name.is_merge() => value.merged().find_map(|merged| merged.get(key)).or(found),
            _ => found,
        })
    }

    /// The element of a sequence, if this is one that is long enough.
    pub fn item(&self, index: usize) -> Option<&Node> {
        match &self.content {
            Content::Sequence(items) => items.get(index).map(Arc::as_ref),
            _ => None,
        }
    }

    /// The elements of a sequence; none if this is not one.
    pub fn items(&self) -> impl Iterator<Item = &Node> {
        let items = match &self.content {
            Content::Sequence(items) => items.as_slice(),
            _ => &[],
        };
        items.iter().map(Arc::as_ref)
    }

    /// The keys and values of a mapping, merges not resolved; none if this is not one.
    pub fn entries(&self) -> impl Iterator<Item = (&Node, &Node)> {
        let entries = match &self.content {
            Content::Mapping(entries) => entries.as_slice(),
            _ => &[],
        };
        entries.iter().map(|(key, value)| (key.as_ref(), value.as_ref()))
    }

    /// The names of a mapping's keys, each once, in the order of the document. Those of merged mappings are included.
    pub fn keys(&self) -> Vec<&str> {
        let mut names = Vec::new();
        for (key, value) in self.entries() {
            let merged = if key.is_merge() { value.merged().flat_map(Node::keys).collect() } else { Vec::new() };
            let own = key.text().filter(|_| !key.is_merge());
            for name in own.into_iter().chain(merged) {
                if !names.contains(&name) {
                    names.push(name);
                }
            }
        }
        names
    }

    /// The text of a scalar.
    pub fn text(&self) -> Option<&str> {
        match &self.content {
            Content::Scalar { text, .. } => Some(text),
            _ => None,
        }
    }

    /// Whether this is null.
    pub fn is_null(&self) -> bool {
        match (&self.content, self.tag.as_deref()) {
            (Content::Scalar { text, is_plain: true }, None)
            | (Content::Scalar { text, .. }, Some("tag:yaml.org,2002:null")) => {
                matches!(&**text, "" | "~" | "null" | "Null" | "NULL")
            }
            _ => false,
        }
    }

    /// Whether this is the merge key `<<`.
    pub(crate) fn is_merge(&self) -> bool {
        match (&self.content, self.tag.as_deref()) {
            (Content::Scalar { text, is_plain: true }, None | Some("!"))
            | (Content::Scalar { text, .. }, Some("tag:yaml.org,2002:merge")) => &**text == MERGE,
            _ => false,
        }
    }

    /// This key with a mark that its mapping has had the key before, on `first_line`. Reading a marked key is a mistake.
    pub(crate) fn marked_as_repeated(&self, first_line: usize) -> Self {
        Self { tag: Some(format!("{REPEATED_TAG}{first_line}").into()), ..self.clone() }
    }

    /// The line of the first key with this name, if this key is [marked](Self::marked_as_repeated).
    pub(crate) fn repeats_line(&self) -> Option<usize> {
        self.tag.as_deref()?.strip_prefix(REPEATED_TAG)?.parse().ok()
    }

    /// The mappings in the value of a merge key, in order of precedence. In an invalid document, they are other nodes.
    pub(crate) fn merged(&self) -> impl Iterator<Item = &Node> {
        let only = (!matches!(self.content, Content::Sequence(_))).then_some(self);
        only.into_iter().chain(self.items())
    }
}

const MERGE: &str = "<<";
const REPEATED_TAG: &str = "repeats line ";
/// The message of Go's libraries about the value of a merge key.
pub(crate) const INVALID_MERGE: &str = "map merge requires map or sequence of maps as the value";

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use crate::{Library, Reader, parse};

    #[test]
    fn keys_include_those_of_merged_mappings() {
        let node = parse("{c: 1, <<: [{a: 2, b: 3}, {b: 4, d: 5}], a: 6}").unwrap().unwrap();
        assert_eq!(node.keys(), ["c", "a", "b", "d"]);
        assert_eq!(node.get("a").and_then(|value| value.text()), Some("6"));
    }

    #[test]
    fn only_mappings_can_be_merged() {
        crate::record! {
            struct Rule: "Rule" {
                /// Its labels.
                labels: BTreeMap<String, String>,
            }
        }
        let is_valid = |text: &str| {
            let mut reader = Reader::default();
            reader.read(&Library::V3.resolve(&parse(text).unwrap().unwrap()), &mut Rule::default());
            reader.finish(()).is_ok()
        };
        for (value, expected) in [("{}", true), ("[{}]", true), ("1", false), ("~", false), ("[~]", false)] {
            assert_eq!(is_valid(&format!("<<: {value}")), expected, "{value}");
            assert_eq!(is_valid(&format!("labels: {{<<: {value}}}")), expected, "{value} in labels");
        }
    }
}

//! Reads nodes into values and collects mistakes.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use crate::mistake::{Mistake, MistakeKind, Mistakes};
use crate::node::{Content, Node};
use crate::scalar::{self, Scalar};
use crate::{Text, Value, parse, parse_single};

/// The maximum number of collected mistakes. Each new one is compared with all of them, and a generated file may repeat a
/// mistake a million times.
const MAX_MISTAKES: usize = 1000;

/// Reads a value from a text; an empty text gives the default.
///
/// # Errors
/// Everything that is wrong with the text.
pub fn from_text<T: Value + Default>(text: &str) -> Result<T, Mistakes> {
    from_root(parse(text)?.as_deref())
}

/// Like [`from_text`], with [`parse_single`].
///
/// # Errors
/// Everything that is wrong with the text.
pub fn from_single<T: Value + Default>(text: &str) -> Result<T, Mistakes> {
    from_root(parse_single(text)?.as_deref())
}

fn from_root<T: Value + Default>(root: Option<&Node>) -> Result<T, Mistakes> {
    let mut reader = Reader::default();
    let mut value = T::default();
    if let Some(root) = root {
        reader.read(root, &mut value);
    }
    reader.finish(value)
}

/// Reads nodes into values, tracks the path, and collects every mistake.
#[derive(Debug, Default)]
pub struct Reader {
    mistakes: Vec<Mistake>,
    path: String,
    folder: PathBuf,
}

impl Reader {
    /// A reader for a file in `folder`, to which paths in the file are relative.
    pub fn new(folder: &Path) -> Self {
        Self { folder: folder.to_owned(), ..Self::default() }
    }

    /// The folder that paths in the file are relative to.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Reads `node` into `value`. Null empties it, whatever its default is.
    pub fn read(&mut self, node: &Node, value: &mut dyn Value) {
        if node.is_null() { value.clear() } else { value.read(node, self) }
    }

    /// Runs `read` with the path extended by a key.
    pub fn in_key<R>(&mut self, key: &str, read: impl FnOnce(&mut Self) -> R) -> R {
        let length = self.path.len();
        if length > 0 {
            self.path.push('.');
        }
        self.path.push_str(key);
        let result = read(self);
        self.path.truncate(length);
        result
    }

    /// Runs `read` with the path extended by an index.
    pub fn in_item<R>(&mut self, index: usize, read: impl FnOnce(&mut Self) -> R) -> R {
        let length = self.path.len();
        self.path.push_str(&format!("[{index}]"));
        let result = read(self);
        self.path.truncate(length);
        result
    }

    /// The number of mistakes found so far.
    pub fn mistake_count(&self) -> usize {
        self.mistakes.len()
    }

    /// Whether no mistake has been found at the current path and below it.
    pub fn is_clean(&self) -> bool {
        !self.mistakes.iter().any(|mistake| {
            mistake.path.strip_prefix(&self.path).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
        })
    }

    /// Reports that the value of `node` is not allowed.
    pub fn invalid(&mut self, node: &Node, message: impl Display) {
        self.report(node, MistakeKind::Value, message.to_string());
    }

    /// Reports that `node` has the wrong structure.
    pub fn misshapen(&mut self, node: &Node, message: impl Display) {
        self.report(node, MistakeKind::Shape, message.to_string());
    }

    /// Reports that `node` is not a value of the Go type `wanted`.
    pub fn wrong_type(&mut self, node: &Node, wanted: &str) {
        let tag = match (&node.tag, &node.content) {
            (Some(tag), _) => tag.replace("tag:yaml.org,2002:", "!!"),
            (None, Content::Sequence(_)) => "!!seq".to_owned(),
            (None, Content::Mapping(_)) => "!!map".to_owned(),
            (None, Content::Scalar { .. }) => match scalar::resolve(node) {
                Some(Ok(scalar)) => scalar.tag().to_owned(),
                _ => "!!str".to_owned(),
            },
        };
        let shown = node.text().map(|text| format!(" `{}`", shorten(text))).unwrap_or_default();
        self.misshapen(node, format!("cannot unmarshal {tag}{shown} into {wanted}"));
    }

    /// Resolves the scalar `node`. Reports a mistake if it is not a scalar, or does not match its tag.
    pub(crate) fn scalar<'n>(&mut self, node: &'n Node, wanted: &str) -> Option<Scalar<'n>> {
        match scalar::resolve(node) {
            Some(Ok(scalar)) => return Some(scalar),
            Some(Err(error)) => self.invalid(node, format!("yaml: {error}")),
            None => self.wrong_type(node, wanted),
        }
        None
    }

    /// The text of the scalar `node`, whatever its type. Reports a mistake if it is not valid for a `T`.
    pub fn text<T: Text>(&mut self, node: &Node) -> Option<String> {
        if let Some((key, first_line)) = node.text().zip(node.repeats_line()) {
            self.misshapen(node, format!("mapping key {} already defined at line {first_line}", go_compat::quote(key)));
            return None;
        }
        match self.scalar(node, T::GO_TYPE)? {
            Scalar::Text(text) => Some(text.into_owned()),
            Scalar::Bytes(bytes) => {
                self.invalid(node, format!("{} is not a valid {}", go_compat::quote_bytes(&bytes), T::NOUN));
                None
            }
            _ => node.text().map(str::to_owned),
        }
    }

    /// The value that was read, if nothing was wrong.
    ///
    /// # Errors
    /// Everything that was wrong, in the order of the document; the first thousand if it is more.
    pub fn finish<T>(mut self, value: T) -> Result<T, Mistakes> {
        self.mistakes.sort_by_key(|mistake| (mistake.line, mistake.column));
        if self.mistakes.is_empty() { Ok(value) } else { Err(Mistakes(self.mistakes)) }
    }

    pub(crate) fn report(&mut self, node: &Node, kind: MistakeKind, message: String) {
        let mistake = Mistake { line: node.line, column: node.column, path: self.path.clone(), kind, message };
        // An alias can make the same mistake at several places, a merge the same one at one place.
        if self.mistakes.len() < MAX_MISTAKES && !self.mistakes.contains(&mistake) {
            self.mistakes.push(mistake);
        }
    }
}

/// A mapping that was read into a value, while that value is checked.
#[derive(Debug)]
pub struct At<'a> {
    reader: &'a mut Reader,
    node: &'a Node,
}

impl<'a> At<'a> {
    /// A checker for `node`, the current position of `reader`.
    pub fn new(reader: &'a mut Reader, node: &'a Node) -> Self {
        Self { reader, node }
    }

    /// Reports that the mapping as a whole is not allowed.
    pub fn invalid(&mut self, message: impl Display) {
        self.reader.invalid(self.node, message);
    }

    /// Reports that the value of a key is not allowed. If the document lacks that key, the position is that of the mapping.
    pub fn invalid_key(&mut self, key: &str, message: impl Display) {
        let node = self.node.get(key).unwrap_or(self.node);
        self.reader.in_key(key, |reader| reader.invalid(node, message));
    }

    /// Reports that an element of the list under a key is not allowed.
    pub fn invalid_item(&mut self, key: &str, index: usize, message: impl Display) {
        let node = self.node.get(key).and_then(|list| list.item(index)).unwrap_or(self.node);
        self.reader.in_key(key, |reader| reader.in_item(index, |reader| reader.invalid(node, message)));
    }

    /// Checks the value of a key, if the document has it.
    pub fn in_key<R>(&mut self, key: &str, check: impl FnOnce(&mut At<'_>) -> R) -> Option<R> {
        let node = self.node.get(key)?;
        Some(self.reader.in_key(key, |reader| check(&mut At { reader, node })))
    }

    /// Checks an element of this sequence, if there is one.
    pub fn in_item<R>(&mut self, index: usize, check: impl FnOnce(&mut At<'_>) -> R) -> Option<R> {
        let node = self.node.item(index)?;
        Some(self.reader.in_item(index, |reader| check(&mut At { reader, node })))
    }

    /// Whether no mistake has been found here and below.
    pub fn is_clean(&self) -> bool {
        self.reader.is_clean()
    }

    /// The folder that paths in the file are relative to.
    pub fn folder(&self) -> &Path {
        self.reader.folder()
    }

    /// The node at this position.
    pub fn node(&self) -> &'a Node {
        self.node
    }
}

/// The beginning of a long text, as Go shortens values in messages.
fn shorten(text: &str) -> String {
    if text.len() <= 10 {
        return text.to_owned();
    }
    let end = (0..=7).rev().find(|end| text.is_char_boundary(*end)).unwrap_or_default();
    format!("{}...", &text[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistakes_are_counted_up_to_a_limit() {
        let text = "- []\n".repeat(5000);
        let mistakes = from_text::<Vec<String>>(&text).unwrap_err();
        assert_eq!(mistakes.0.len(), MAX_MISTAKES);
    }
}

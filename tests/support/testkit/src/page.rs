//! Pages of the manual whose commands a test runs.

use std::fs;

use crate::workspace_root;

/// The text of a Markdown file.
#[derive(Debug)]
pub struct Page {
    path: &'static str,
    text: String,
}

impl Page {
    /// Reads a page. `path` is relative to the root of the repository.
    ///
    /// # Panics
    /// If it can't be read.
    pub fn read(path: &'static str) -> Self {
        let file = workspace_root().join(path);
        Self { path, text: fs::read_to_string(file).unwrap_or_else(|error| panic!("read {path}: {error}")) }
    }

    /// Replaces something that a test can't use as it is, such as a port.
    ///
    /// # Panics
    /// If the page does not have it.
    #[track_caller]
    pub fn replace(self, from: &str, to: &str) -> Self {
        Self { path: self.path, text: self.text.replace(self.quote(from), to) }
    }

    /// Returns `text`, which the page must have: a command or a promise outside of the code blocks.
    ///
    /// # Panics
    /// If the page does not have it.
    #[track_caller]
    pub fn quote<'a>(&self, text: &'a str) -> &'a str {
        assert!(self.text.contains(text), "{} does not have {text:?}: change its test, too", self.path);
        text
    }

    /// All code blocks, without the indentation that they have in a list.
    ///
    /// # Panics
    /// If the page has another number of them, so that no new block stays untested.
    #[track_caller]
    pub fn blocks<const N: usize>(&self) -> [String; N] {
        let blocks: Vec<String> = self.text.split("```").skip(1).step_by(2).map(contents).collect();
        let count = blocks.len();
        let Ok(blocks) = blocks.try_into() else {
            panic!("{} has {count} code blocks, and its test expects {N}", self.path);
        };
        blocks
    }
}

/// The code between two fences. The first line names the language, and the last one is the indentation of the closing fence.
fn contents(block: &str) -> String {
    let lines: Vec<&str> = block.split('\n').collect();
    let [_, code @ .., indentation] = &lines[..] else { return String::new() };
    code.iter().flat_map(|line| [line.strip_prefix(indentation).unwrap_or(line), "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_lose_the_indentation_of_their_list() {
        let text = "```sh\nrun :1\n```\n\n1. Save `this`:\n\n   ```yaml\n   a:\n     b: 1\n   ```\n".to_owned();
        assert_eq!(Page { path: "page.md", text }.replace(":1", ":2").blocks(), ["run :2\n", "a:\n  b: 1\n"]);
    }
}

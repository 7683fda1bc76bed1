//! Files of the repository that tests generate, such as the pages of the reference.

use std::{env, fs};

use crate::workspace_root;

/// Checks that a file of the repository has the `generated` text. With `UPDATE_EXPECT=1` the file is written instead.
///
/// `path` is relative to the root of the repository.
///
/// # Panics
/// If the file differs, with the first line that does.
#[track_caller]
pub fn check_generated(path: &str, generated: &str) {
    let file = workspace_root().join(path);
    if env::var_os("UPDATE_EXPECT").is_some() {
        return fs::write(&file, generated).unwrap_or_else(|error| panic!("write {path}: {error}"));
    }
    let advice = "run this test with UPDATE_EXPECT=1, and review the change";
    let stored = fs::read_to_string(&file).unwrap_or_else(|error| panic!("read {path}: {error}: {advice}"));
    if let Some(difference) = first_difference(&stored, generated) {
        panic!("{path} is out of date: {advice}\n{difference}");
    }
}

fn first_difference(stored: &str, generated: &str) -> Option<String> {
    let mut stored = stored.split('\n');
    let mut generated = generated.split('\n');
    let pairs = std::iter::repeat_with(|| (stored.next(), generated.next()));
    let mut numbered = (1..).zip(pairs.take_while(|pair| *pair != (None, None)));
    let (number, (stored, generated)) = numbered.find(|(_, (stored, generated))| stored != generated)?;
    let [stored, generated] = [stored, generated].map(|line| line.unwrap_or("(the end of the file)"));
    Some(format!("line {number} is: {stored}\nand should be: {generated}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_that_differs_is_named() {
        assert_eq!(first_difference("a\nb\n", "a\nb\n"), None);
        assert_eq!(first_difference("a\nb\nc", "a\nx\ny").unwrap(), "line 2 is: b\nand should be: x");
        assert_eq!(first_difference("a", "a\nb").unwrap(), "line 2 is: (the end of the file)\nand should be: b");
    }
}

//! Keeps the map of the code short.

use std::fs;
use std::path::Path;

use super::Findings;

const PAGE: &str = "ARCHITECTURE.md";
/// As `wc -w` counts them.
const MOST_WORDS: usize = 3_000;

pub(super) fn check(root: &Path) -> Result<Findings, Findings> {
    let text = fs::read_to_string(root.join(PAGE)).map_err(|error| vec![format!("read {PAGE}: {error}")])?;
    Ok(check_length(&text).into_iter().collect())
}

fn check_length(text: &str) -> Option<String> {
    let words = text.split_whitespace().count();
    (words > MOST_WORDS)
        .then(|| format!("{PAGE}: {words} words, of at most {MOST_WORDS}; move details to the docs of their crates"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_word_above_the_limit_is_reported() {
        let longest = "|  word\n".repeat(MOST_WORDS / 2);
        assert_eq!(check_length(&longest), None);
        assert!(check_length(&format!("{longest}more")).unwrap().contains("3001 words"));
    }
}

//! Go's `unicode.IsLetter`.

use std::sync::LazyLock;

use regex_syntax::hir::ClassUnicode;

use crate::syntax::unicode_table;

/// All letters. Computed once from the tables that `\pL` has, which are constant.
static LETTERS: LazyLock<ClassUnicode> = LazyLock::new(|| unicode_table("L").unwrap_or_else(ClassUnicode::empty));

/// Whether a character is a letter of any script: of Unicode's category L. Marks, digits and symbols are not.
pub fn is_letter(c: char) -> bool {
    let ranges = LETTERS.ranges();
    let next = ranges.partition_point(|range| range.end() < c);
    ranges.get(next).is_some_and(|range| range.start() <= c)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_of_all_scripts_are_recognised() {
        for c in ['a', 'Z', 'ö', '温', 'θ', 'а', 'ح', '𐐀', 'İ', 'ª'] {
            assert!(is_letter(c), "{c}");
        }
        for c in ['_', '0', '.', '١', '²', '·', '\u{308}', 'Ⓐ', 'Ⅷ', '😀', '\u{fffd}', '\u{200d}'] {
            assert!(!is_letter(c), "{c}");
        }
    }
}

//! Upper, lower and title case as in Go.
//!
//! Rust's own mappings to upper and lower case may turn one character into several (`ß` into `SS`) and depend on neighbours
//! (final sigma). Go's do neither.

use std::sync::LazyLock;

use regex_syntax::hir::{Class, ClassUnicode, HirKind};

/// Lower case, character by character: Go's `strings.ToLower`.
pub fn to_lower(text: &str) -> String {
    text.chars().map(lower).collect()
}

/// Upper case, character by character: Go's `strings.ToUpper`.
pub fn to_upper(text: &str) -> String {
    text.chars().map(upper).collect()
}

fn lower(c: char) -> char {
    match c {
        // The only character whose lower case has two characters; the first is the simple mapping.
        'İ' => 'i',
        _ => only(c.to_lowercase()).unwrap_or(c),
    }
}

fn upper(c: char) -> char {
    let shifted = |by: u32| char::from_u32(u32::from(c) + by).unwrap_or(c);
    match c {
        // Greek letters with iota subscript have a single upper-case character, and a full mapping to two.
        '\u{1f80}'..='\u{1f87}' | '\u{1f90}'..='\u{1f97}' | '\u{1fa0}'..='\u{1fa7}' => shifted(8),
        '\u{1fb3}' | '\u{1fc3}' | '\u{1ff3}' => shifted(9),
        _ => only(c.to_uppercase()).unwrap_or(c),
    }
}

fn only(mut mapped: impl Iterator<Item = char>) -> Option<char> {
    let first = mapped.next();
    if mapped.next().is_none() { first } else { None }
}

/// Classes of characters at the ends of words. Computed once from constant tables.
struct Classes {
    cased: ClassUnicode,
    /// Characters inside words: letters, digits, marks and underscores.
    inner: ClassUnicode,
    /// Characters that join words if they are alone: apostrophes, full stops and colons.
    joining: ClassUnicode,
}

static CLASSES: LazyLock<Classes> = LazyLock::new(|| Classes {
    cased: class(r"\p{Cased}"),
    inner: class(
        r"[\p{wb=ALetter}\p{wb=Hebrew_Letter}\p{wb=Numeric}\p{wb=ExtendNumLet}\p{wb=Extend}\p{wb=Format}\p{wb=ZWJ}]",
    ),
    joining: class(r"[\p{wb=MidLetter}\p{wb=MidNumLet}\p{wb=Single_Quote}]"),
});

fn class(expression: &str) -> ClassUnicode {
    match regex_syntax::parse(expression).map(regex_syntax::hir::Hir::into_kind) {
        Ok(HirKind::Class(Class::Unicode(class))) => class,
        _ => ClassUnicode::empty(),
    }
}

fn contains(class: &ClassUnicode, c: char) -> bool {
    let ranges = class.ranges();
    let next = ranges.partition_point(|range| range.end() < c);
    ranges.get(next).is_some_and(|range| range.start() <= c)
}

/// Capitalises the first letter of each word and keeps the others.
pub fn title(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut is_inside_word = false;
    let mut is_after_joining = false;
    for c in text.chars() {
        let is_joining = contains(&CLASSES.joining, c);
        if is_joining && is_after_joining {
            is_inside_word = false;
        }
        if contains(&CLASSES.cased, c) {
            if is_inside_word {
                out.push(c);
            } else {
                push_title(&mut out, c);
            }
            is_inside_word = true;
        } else {
            out.push(c);
            is_inside_word &= is_joining || contains(&CLASSES.inner, c);
        }
        is_after_joining = is_joining;
    }
    out
}

/// Writes the title case of a letter, which is its upper case, except for letters that look like two and Georgian ones.
fn push_title(out: &mut String, c: char) {
    match c {
        'Ǆ'..='ǆ' => out.push('ǅ'),
        'Ǉ'..='ǉ' => out.push('ǈ'),
        'Ǌ'..='ǌ' => out.push('ǋ'),
        'Ǳ'..='ǳ' => out.push('ǲ'),
        '\u{10d0}'..='\u{10ff}' => out.push(c),
        'ŉ' => out.push_str("ʼN"),
        _ if upper(c) != c => out.push(upper(c)),
        _ => {
            let mut mapped = c.to_uppercase();
            out.extend(mapped.next());
            // An iota after another Greek letter is written below it.
            out.extend(mapped.map(|c| if c == 'Ι' { '\u{345}' } else { lower(c) }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_character_is_mapped_to_one() {
        assert_eq!(to_lower("FoO ÄΣ İK"), "foo äσ ik");
        assert_eq!(to_upper("foo äς ßŉ ᾳᾀ ǆ"), "FOO ÄΣ ßŉ ᾼᾈ Ǆ");
    }

    #[test]
    fn words_are_capitalised() {
        for (text, expected) in [
            ("aa bb CC dD", "Aa Bb CC DD"),
            ("it's a.b:c d_e f-g h/i 1j a..b", "It's A.b:c D_e F-G H/I 1J A..B"),
            ("ß ﬁx ǆ éa a日b", "Ss Fix ǅ Éa A日B"),
        ] {
            assert_eq!(title(text), expected);
        }
    }
}

//! Any expression, text and replacement: the shortcuts of matchers agree with matching.
#![no_main]

use re2::{Regex, Template};

libfuzzer_sys::fuzz_target!(|input: (&str, &str, &str)| {
    let (pattern, text, replacement) = input;
    for regex in [Regex::new(pattern), Regex::wrapped(pattern)].into_iter().flatten() {
        assert_eq!(regex.captures(text).is_some(), regex.is_match(text));
        drop(regex.replace_all(text, &Template::new(replacement, &regex)));
    }
    let Ok(regex) = Regex::anchored(pattern) else { return };
    let is_match = regex.is_match(text);
    assert!(!is_match || text.starts_with(regex.prefix()));
    assert!(is_match || !regex.matches_everything());
    if let Some(set) = regex.set_matches() {
        assert_eq!(set.iter().any(|each| each == text), is_match);
    }
});

//! Any text as a rule file, and as a file of tests for rules.
#![no_main]

use rules::FileOptions;

libfuzzer_sys::fuzz_target!(|text: &str| {
    for ignores_unknown_fields in [false, true] {
        drop(rules::read_file(text, &FileOptions { ignores_unknown_fields, ..FileOptions::default() }));
    }
    drop(ruletest::TestFile::parse(text));
});

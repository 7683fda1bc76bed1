//! Any text as a rule file, as a group of the configuration API, and as a file of tests for rules.
#![no_main]

use rules::{FileOptions, SingleGroup};

libfuzzer_sys::fuzz_target!(|text: &str| {
    for ignores_unknown_fields in [false, true] {
        drop(rules::read_file(text, &FileOptions { ignores_unknown_fields, ..FileOptions::default() }));
    }
    if let Ok(group) = SingleGroup::read(text.as_bytes(), &FileOptions::default()) {
        // The ruler stores this text.
        let stored = group.to_yaml();
        assert_eq!(SingleGroup::from_yaml(&stored).expect("what is written can be read").to_yaml(), stored);
    }
    drop(ruletest::TestFile::parse(text));
});

//! Any bytes as the targets of service discovery by file or HTTP.
#![no_main]

use discovery::{groups_from_json, groups_from_yaml};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    for groups in [groups_from_json("a", bytes), groups_from_yaml("a", bytes)].into_iter().flatten() {
        groups.iter().flat_map(|group| group.label_sets()).for_each(drop);
    }
});

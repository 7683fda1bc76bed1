//! Any path and page as the push of a batch job, in both formats. The page is then merged with itself.
#![no_main]

use receiver::{GroupChange, PushedGroup, read_group, read_pushed};

libfuzzer_sys::fuzz_target!(|input: (&str, &[u8])| {
    let (path, page) = input;
    let labels = read_group(path).or_else(|_| read_group("job/a")).expect("the second path is valid");
    for content_type in ["text/plain", "application/vnd.google.protobuf"] {
        let Ok(families) = read_pushed(page, content_type, &labels) else { continue };
        let group = PushedGroup { labels: labels.clone(), families: families.clone(), ..PushedGroup::default() };
        drop(group.series());
        drop(group.changed(&GroupChange::Merge(families), 0).map(|group| group.series()));
    }
});

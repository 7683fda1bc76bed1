//! Any bytes as YAML, in any encoding.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok(text) = yaml::decode(bytes)
        && let Ok(Some(root)) = yaml::parse(&text)
    {
        drop(yaml::Output::from_node(&root).to_text());
    }
});

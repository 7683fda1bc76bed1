//! Any bytes as a row of sixteen values, as labels in canonical form, and as a column of one histogram.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let mut values = [0.0; 16];
    let _ = chunk::row::decode(bytes, None, &mut values);
    let reference = values;
    let _ = chunk::row::decode(bytes, Some(&reference), &mut values);
    if let Some(labels) = model::Labels::from_canonical_bytes(bytes) {
        assert_eq!(model::Labels::from_pairs(labels.iter()).canonical_bytes(), bytes);
    }
    let _ = chunk::histograms::decode(bytes, 1, &mut Vec::new());
});

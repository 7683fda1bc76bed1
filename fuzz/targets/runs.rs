//! Any message in a document about runs. The checksum is valid, or no input would get past it.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let mut document =
        [b"RWRUNS\n\x01", &zstd::bulk::compress(bytes, 1).expect("any bytes can be compressed")[..]].concat();
    document.extend(simd::xxhash::xxh3_64(&document).to_le_bytes());
    if let Ok(manifest) = runs::Manifest::decode(&document) {
        assert_eq!(runs::Manifest::decode(&manifest.encode()), Ok(manifest));
    }
    let _ = runs::SavedCatalog::decode(&document);
    let _ = runs::Removal::decode(&document);
});

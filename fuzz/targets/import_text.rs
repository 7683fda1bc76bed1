//! Any bytes as a file to import: OpenMetrics, and the export of VictoriaMetrics.
#![no_main]

// The modules are private.
#[path = "../../crates/storage/import/src/error.rs"]
#[allow(dead_code, unreachable_pub, reason = "only the errors of the readers are used")]
mod error;

#[path = "../../crates/storage/import/src/unit.rs"]
#[expect(dead_code, reason = "only the readers are used")]
mod unit;

#[path = "../../crates/storage/import/src/text"]
mod text {
    mod json_lines;
    #[expect(dead_code, reason = "only the readers are used")]
    mod lines;
    mod openmetrics;

    use std::io::Cursor;

    pub(crate) use lines::{LineError, Lines};
    use model::{TimeRange, Timestamp};

    use crate::error::SourceError;
    use crate::unit::Reader;

    pub(crate) fn readers(bytes: &[u8]) -> Result<[Box<dyn Reader>; 2], SourceError> {
        let lines = || Lines::new("file", Cursor::new(bytes.to_vec()), bytes.len() as u64);
        let plausible = TimeRange::new(Timestamp(-(1 << 41)), Timestamp(1 << 41));
        Ok([
            Box::new(json_lines::JsonLines::new(lines()?, plausible)),
            Box::new(openmetrics::OpenMetrics::new(lines()?, plausible)),
        ])
    }
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let mut samples = series::Samples::new();
    for mut reader in text::readers(bytes).into_iter().flatten() {
        while let Ok(Some(_)) | Err(unit::ReadError::Damaged(_)) = reader.next(&Some, &mut samples) {}
    }
});

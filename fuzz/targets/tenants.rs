//! Any bytes as the tenants file, which is applied, and as the settings of one tenant.
#![no_main]

use tenant_settings::{Document, Layer, Stored, Tenants};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok(file) = Document::parse(bytes) {
        Tenants::default().set(&Stored { file, ..Stored::default() });
    }
    if let Ok(layer) = Layer::parse(&String::from_utf8_lossy(bytes)) {
        layer.entries().for_each(drop);
    }
});

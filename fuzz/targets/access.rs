//! Any bytes as the access file, and as the credentials in the headers of a request.
#![no_main]

// The modules are private. `Access` itself would read the files and ask the servers that an input names.
#[path = "../../crates/app/access/src/credentials.rs"]
#[expect(dead_code, unreachable_pub, reason = "only the parsers are used")]
mod credentials;
#[path = "../../crates/app/access/src/denial.rs"]
#[expect(dead_code, unreachable_pub, reason = "only the parsers are used")]
mod denial;
#[path = "../../crates/app/access/src/error.rs"]
#[expect(dead_code, unreachable_pub, reason = "only the parsers are used")]
mod error;
#[path = "../../crates/app/access/src/file.rs"]
#[expect(dead_code, reason = "only the parsers are used")]
mod file;
#[path = "../../crates/app/access/src/right.rs"]
#[expect(unreachable_pub, reason = "it is public in its crate")]
mod right;

use credentials::Authorization;
use denial::Denial;
use http::{HeaderMap, HeaderName, HeaderValue};
use right::Right;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    drop(file::File::parse(bytes));
    let Ok(value) = HeaderValue::from_bytes(bytes) else { return };
    let names = ["authorization", "x-id-token", "cookie"].map(HeaderName::from_static);
    let headers: HeaderMap = names.into_iter().map(|name| (name, value.clone())).collect();
    let bearer = match credentials::authorization(&headers) {
        Ok(Some(Authorization::Bearer(token))) => Some(token),
        _ => None,
    };
    let tokens = [bearer, credentials::forwarded_id_token(&headers), credentials::cookie(&headers, "session")];
    for token in tokens.into_iter().flatten() {
        assert!(!token.is_empty());
    }
});

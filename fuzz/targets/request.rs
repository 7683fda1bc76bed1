//! Any method, path, headers and body, written as in HTTP/1 without a version, as a request to the API.
#![no_main]

#[path = "../support/server.rs"]
mod server;

use http::Request;

fn request_of(bytes: &[u8]) -> Option<Request<Vec<u8>>> {
    let head_end = bytes.windows(2).position(|pair| pair == b"\n\n")?;
    let mut lines = bytes[..head_end].split(|byte| *byte == b'\n').map(|line| {
        let mut parts = line.splitn(2, |byte| *byte == b' ');
        parts.next().zip(parts.next())
    });
    let (method, uri) = lines.next()??;
    let mut request = Request::builder().method(method).uri(uri);
    for (name, value) in lines.flatten() {
        request = request.header(name.strip_suffix(b":")?, value);
    }
    request.body(bytes[head_end + 2..].to_vec()).ok()
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Some(request) = request_of(bytes) {
        drop(server::ask(request));
    }
});

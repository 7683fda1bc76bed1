//! Requests that do not pass a link with a wrong MTU.

use tonic::Request;

/// More than a jumbo frame, and less than the limit for headers.
pub const PADDING_BYTES: usize = 12_000;

/// A request with a large header, which all releases ignore.
pub fn padded<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    // HTTP/2 does not compress this letter.
    let padding = "X".repeat(PADDING_BYTES).parse().expect("letters are valid in a header");
    request.metadata_mut().insert("ringwood-padding", padding);
    request
}

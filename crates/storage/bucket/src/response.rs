//! Extracts the response of a store from the errors of `object_store`.
//!
//! `object_store` has the status and body of a failed request only in the text of its errors, after the phrases below.

use std::io;

use cloud_auth::AuthError;
use http_client::{causes, is_tls_refusal};
use object_store::Error;
use object_store::client::HttpError;
use rustix::io::Errno;
use stdx::{Classified, ErrorClass};

/// Precedes the status and the body of a response.
const STATUS: &str = "non-2xx status code: ";
/// Precedes the body of a response that has the status 200 but reports an error.
const BODY: &str = "error response: ";
/// Precedes the code for one object in the response to a bulk deletion, whose own status is a success.
const DELETION_CODE: &str = "(code: ";
/// Those codes for an object that may not be deleted: S3 has names, and Azure has statuses.
const DENIED: [&str; 5] = ["AccessDenied", "AllAccessDisabled", "MethodNotAllowed", "401", "403"];
/// A redirect without a location, which S3 returns for a bucket in another region.
const REDIRECT: &str = "redirect without LOCATION";
/// The maximum length of a body that is not XML, above which it is truncated.
const MAX_CHARS: usize = 300;
/// Codes of responses with a 4xx status after which the same request may succeed.
const TRANSIENT: [&str; 4] = ["RequestTimeout", "BadDigest", "IncompleteBody", "SlowDown"];
/// The endings of the codes of a store without room. Their statuses differ from store to store.
const FULL: [&str; 3] = ["QuotaExceeded", "StorageFull", "InsufficientCapacity"];
/// The message of a full volume, which some stores pass on as an internal error.
const NO_SPACE: &str = "no space left on device";
/// Codes of responses for a missing bucket.
const NO_BUCKET: [&str; 2] = ["NoSuchBucket", "ContainerNotFound"];

/// The error message of the store: status, code and message, or else the cause of the failed request.
pub(crate) fn error_message(error: &Error) -> String {
    let text = error.to_string();
    if text.contains(REDIRECT) {
        return "the store redirects to another place: the region (aws_region) or the endpoint is wrong".to_owned();
    }
    if let Some((status, body)) = status_and_body(&text) {
        let message = message_of(body);
        return if message.is_empty() { status.to_owned() } else { format!("{status}: {message}") };
    }
    if let Some((_, body)) = text.split_once(BODY) {
        return message_of(body);
    }
    let mut deepest: &dyn std::error::Error = error;
    while let Some(source) = deepest.source() {
        deepest = source;
    }
    let cause = deepest.to_string();
    if text.contains(&cause) { text } else { format!("{text}: {cause}") }
}

/// Whether the store rejects the request permanently, so that a retry can't help.
pub(crate) fn is_refusal(error: &Error) -> bool {
    let text = error.to_string();
    if text.contains(REDIRECT) {
        return true;
    }
    let Some((status, body)) = status_and_body(&text) else { return false };
    match status.get(..3).and_then(|code| code.parse::<u16>().ok()) {
        Some(408 | 409 | 425 | 429) => false,
        Some(300..=499) => !element(body, "Code").is_some_and(|code| TRANSIENT.contains(&code)),
        Some(501) => true,
        _ => false,
    }
}

/// Whether the store or a local directory has no room, or has reached its quota.
pub(crate) fn is_full(error: &Error) -> bool {
    let text = error.to_string();
    let Some((status, body)) = status_and_body(&text) else {
        let kinds = [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded];
        return causes(error)
            .any(|cause| cause.downcast_ref::<io::Error>().is_some_and(|it| kinds.contains(&it.kind())));
    };
    status.starts_with("507")
        || element(body, "Code").is_some_and(|code| FULL.iter().any(|ending| code.ends_with(ending)))
        || body.to_lowercase().contains(NO_SPACE)
}

/// Whether the file system of a local directory lacks an operation. A conditional write to a directory is a hard link, which many
/// file shares do not have. Linux reports that as "not supported" or as "not permitted".
pub(crate) fn is_unsupported_by_file_system(error: &Error) -> bool {
    let is_unsupported =
        |cause: &io::Error| matches!(Errno::from_io_error(cause), Some(Errno::OPNOTSUPP | Errno::NOSYS | Errno::PERM));
    !is_lost(error) && causes(error).filter_map(|cause| cause.downcast_ref::<io::Error>()).any(is_unsupported)
}

/// Whether there was no response: the store may have applied the request, or may still be doing so.
pub(crate) fn is_lost(error: &Error) -> bool {
    causes(error).any(|cause| cause.is::<HttpError>())
}

/// Whether the request was not sent, because a certificate or a login was refused.
pub(crate) fn is_misconfigured(error: &Error) -> bool {
    let login = causes(error).find_map(|cause| cause.downcast_ref::<AuthError>());
    is_tls_refusal(error) || login.is_some_and(|login| login.class() == ErrorClass::Setup)
}

/// Whether a store or a local directory does not permit the deletion of an object.
pub(crate) fn is_denied_deletion(error: &Error) -> bool {
    if let Some(cause) = causes(error).find_map(|cause| cause.downcast_ref::<io::Error>()) {
        return !is_lost(error)
            && matches!(cause.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem);
    }
    let text = error.to_string();
    text.rsplit_once(DELETION_CODE).is_some_and(|(_, code)| DENIED.contains(&code.trim_end_matches(')')))
}

/// Whether the bucket is missing, not an object.
pub(crate) fn is_about_bucket(error: &Error) -> bool {
    let text = error.to_string();
    let code = status_and_body(&text).and_then(|(_, body)| element(body, "Code"));
    code.is_some_and(|code| NO_BUCKET.contains(&code))
}

/// The status, such as `501 Not Implemented`, and the body.
fn status_and_body(text: &str) -> Option<(&str, &str)> {
    let (_, rest) = text.split_once(STATUS)?;
    Some(rest.split_once(": ").unwrap_or((rest, "")))
}

/// The code and message of an XML body, or the beginning of another body.
fn message_of(body: &str) -> String {
    match (element(body, "Code"), element(body, "Message")) {
        (Some(code), Some(message)) => format!("{code}: {}", unescape(message)),
        (Some(one), None) | (None, Some(one)) => unescape(one),
        (None, None) => body.trim().chars().take(MAX_CHARS).collect(),
    }
}

/// The text of the first XML element of this name.
fn element<'a>(body: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = body.split_once(&format!("<{name}>"))?;
    rest.split_once("</").map(|(text, _)| text.trim()).filter(|text| !text.is_empty())
}

fn unescape(text: &str) -> String {
    let text = text.replace("&quot;", "\"").replace("&apos;", "'").replace("&#39;", "'");
    text.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")
}

#[cfg(test)]
mod tests {
    use object_store::client::HttpErrorKind;

    use super::*;

    fn answer(text: &str) -> Error {
        Error::Generic { store: "S3", source: format!("Error performing PUT http://x in 1ms - {text}").into() }
    }

    #[test]
    fn a_full_store_is_recognized_by_status_code_or_message() {
        for (response, expected) in [
            ("507 Insufficient Storage: ", true),
            ("403 Forbidden: <Error><Code>QuotaExceeded</Code></Error>", true),
            ("400 Bad Request: <Error><Code>XMinioAdminBucketQuotaExceeded</Code></Error>", true),
            ("500 Internal Server Error: <Error><Message>write: no space left on device</Message></Error>", true),
            ("403 Forbidden: <Error><Code>AccessDenied</Code></Error>", false),
            ("503 Slow Down: ", false),
        ] {
            assert_eq!(is_full(&answer(&format!("{STATUS}{response}"))), expected, "{response}");
        }
    }

    #[test]
    fn errors_have_the_message_of_the_store() {
        let refused = answer(
            "Server returned non-2xx status code: 501 Not Implemented: <?xml version=\"1.0\"?><Error>\
             <Code>NotImplemented</Code><Message>A header &quot;If-None-Match&quot; is not implemented.</Message></Error>",
        );
        let expected = "501 Not Implemented: NotImplemented: A header \"If-None-Match\" is not implemented.";
        assert_eq!((error_message(&refused).as_str(), is_refusal(&refused)), (expected, true));
        let busy = answer("Server returned non-2xx status code: 503 Slow Down: ");
        assert_eq!((error_message(&busy).as_str(), is_refusal(&busy), is_lost(&busy)), ("503 Slow Down", false, false));
        let late =
            answer("Server returned non-2xx status code: 400 Bad Request: <Error><Code>RequestTimeout</Code></Error>");
        assert_eq!((error_message(&late).as_str(), is_refusal(&late)), ("400 Bad Request: RequestTimeout", false));
        let region =
            answer("Received redirect without LOCATION, this normally indicates an incorrectly configured region");
        assert!(is_refusal(&region) && error_message(&region).contains("aws_region"));
        let cause = io::Error::other("connection closed");
        let cause = HttpError::new(HttpErrorKind::Interrupted, cause);
        let lost = Error::Generic { store: "S3", source: cause.into() };
        assert!(
            is_lost(&lost) && !is_refusal(&lost) && error_message(&lost).ends_with("connection closed"),
            "{}",
            error_message(&lost)
        );
    }
}

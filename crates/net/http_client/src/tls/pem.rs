//! Certificates and keys in PEM files, which may have text around them and damaged sections.

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::error::HttpError;

const BEGIN: &[u8] = b"-----BEGIN ";

/// The certificates in a text. Sections that cannot be read are skipped, as in Go. `what` names their purpose in errors.
///
/// # Errors
/// If there is none.
pub(super) fn certificates(text: &[u8], what: &str) -> Result<Vec<CertificateDer<'static>>, HttpError> {
    let found: Vec<_> = sections(text).filter_map(|section| CertificateDer::from_pem_slice(section).ok()).collect();
    if found.is_empty() {
        return Err(HttpError::TlsSettings(format!("unable to use specified {what}: no certificate in it")));
    }
    Ok(found)
}

/// The first private key in a text.
pub(super) fn private_key(text: &[u8]) -> Result<PrivateKeyDer<'static>, HttpError> {
    let found = sections(text).find_map(|section| PrivateKeyDer::from_pem_slice(section).ok());
    found.ok_or_else(|| HttpError::TlsSettings("unable to use client key: no private key in it".to_owned()))
}

/// The sections of a text, each up to the beginning of the next one: a section without an end does not affect others.
fn sections(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut starts = memchr::memmem::find_iter(text, BEGIN).peekable();
    std::iter::from_fn(move || {
        let start = starts.next()?;
        Some(&text[start..starts.peek().copied().unwrap_or(text.len())])
    })
}

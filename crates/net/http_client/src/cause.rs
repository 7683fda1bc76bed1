//! The errors of libraries that cause a request to fail.

use std::error::Error;
use std::sync::Arc;
use std::{fmt, io};

use rustls::AlertDescription;

/// The error of a library, in shared ownership. It prints itself and its sources in one line, in the style of Go.
///
/// It has no [`Error::source`], because a reporter would print the reworded messages again: use [`Self::get_ref`].
#[derive(Clone, Debug)]
pub struct Cause(Arc<dyn Error + Send + Sync>);

impl Cause {
    pub(crate) fn new(error: impl Error + Send + Sync + 'static) -> Self {
        Self(Arc::new(error))
    }

    /// The original error.
    pub fn get_ref(&self) -> &(dyn Error + 'static) {
        &*self.0
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts: Vec<String> = Vec::new();
        for cause in std::iter::successors(Some(self.get_ref()), |&error| error.source()) {
            let text = cause.to_string();
            // The operating system's error number adds nothing to the text before it.
            let text = text.split_once(" (os error").map_or(text.as_str(), |(words, _)| words);
            // Some libraries repeat their cause.
            if !parts.iter().any(|part| part.contains(text)) {
                parts.push(lower_first(text));
            }
        }
        f.write_str(&parts.join(": "))
    }
}

impl Error for Cause {}

/// An error and all errors below it, also those inside an [`io::Error`] or a [`Cause`], which [`Error::source`] skips.
pub fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| below(error))
}

fn below<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    if let Some(inner) = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        return Some(inner);
    }
    error.downcast_ref::<Cause>().map(Cause::get_ref).or_else(|| error.source())
}

/// Whether one side of a TLS connection has refused the certificate or the parameters of the other side.
pub fn is_tls_refusal(error: &(dyn Error + 'static)) -> bool {
    match causes(error).find_map(|cause| cause.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::AlertReceived(alert)) => !matches!(
            alert,
            AlertDescription::CloseNotify
                | AlertDescription::UserCanceled
                | AlertDescription::InternalError
                | AlertDescription::BadRecordMac
        ),
        Some(
            rustls::Error::InvalidCertificate(_)
            | rustls::Error::NoCertificatesPresented
            | rustls::Error::PeerIncompatible(_),
        ) => true,
        _ => false,
    }
}

fn lower_first(text: &str) -> String {
    let mut characters = text.chars();
    let first = characters.next().map(|first| first.to_ascii_lowercase());
    first.into_iter().chain(characters).collect()
}

//! Explains why a handshake has failed.

use std::error::Error;
use std::io;

use rustls::{AlertDescription, CertificateError, InvalidMessage};

/// The error of TLS among an error and its causes.
pub(crate) fn cause<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    let mut causes = std::iter::successors(Some(error), |&cause| cause.source());
    // An `io::Error` does not return the error that it wraps as its source.
    causes.find_map(|cause| cause.downcast_ref::<io::Error>()?.get_ref()?.downcast_ref())
}

/// Says which side does not trust the other, if that is the cause. An authority with the name of a trusted one shows only as a
/// wrong signature.
pub(crate) fn distrust(error: &(dyn Error + 'static)) -> Option<&'static str> {
    match cause(error)? {
        rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
            Some("the peer's certificate is from an authority that this process does not trust")
        }
        rustls::Error::AlertReceived(AlertDescription::UnknownCA | AlertDescription::DecryptError) => {
            Some("the certificate of this process is from an authority that the peer does not trust")
        }
        rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType) => Some(
            "the peer answers in plain text: give it a certificate, and until then set --cluster.tls=optional here",
        ),
        _ => None,
    }
}

/// Whether a handshake failed because the server expects plain text.
pub(crate) fn speaks_no_tls(error: &io::Error) -> bool {
    let is_closed = matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset);
    is_closed || matches!(cause(error), Some(rustls::Error::InvalidMessage(_)))
}

//! The content of new certificates.

use std::time::{Duration, SystemTime};

use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, SanType};

/// A certificate is valid for this long before it is made, because clocks may differ.
const BACKDATING: Duration = Duration::from_secs(3600);

/// A certificate with a name and a lifetime, and without a purpose.
pub fn certificate_params(name: &str, now_ms: i64, lifetime: Duration) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    let now = SystemTime::UNIX_EPOCH + Duration::from_millis(now_ms.unsigned_abs());
    params.not_before = (now - BACKDATING).into();
    params.not_after = (now + lifetime).into();
    params
}

/// Makes it the certificate of a process, which may do what the URIs say.
///
/// # Errors
/// If a URI is not ASCII.
pub fn process_params(mut params: CertificateParams, uris: &[String]) -> Result<CertificateParams, rcgen::Error> {
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    for uri in uris {
        params.subject_alt_names.push(SanType::URI(uri.as_str().try_into()?));
    }
    Ok(params)
}

//! Certificates and keys in Secrets and ConfigMaps.

use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::parse_x509_certificate;
use x509_parser::pem::parse_x509_pem;

use crate::invalid::Invalid;

/// Checks that a text begins with a certificate in PEM format. What follows it is not checked.
pub(super) fn check_authority(text: &str) -> Result<(), Invalid> {
    let (_, pem) = parse_x509_pem(text.as_bytes()).map_err(|_| Invalid::new("is not in PEM format"))?;
    pem.parse_x509().map(|_| ()).map_err(|error| Invalid::new(format!("is no certificate: {error}")))
}

/// Checks that a key belongs to the first of some certificates.
pub(super) fn check_pair(certificates: &str, key: &str) -> Result<(), Invalid> {
    let first = CertificateDer::pem_slice_iter(certificates.as_bytes()).find_map(Result::ok);
    let first = first.ok_or_else(|| Invalid::new("has no certificate in PEM format"))?;
    let key = PrivateKeyDer::from_pem_slice(key.as_bytes())
        .map_err(|error| Invalid::new(format!("its key can't be read: {error}")))?;
    let key = any_supported_type(&key).map_err(|error| Invalid::new(format!("its key can't be used: {error}")))?;
    // The comparison of rustls refuses certificates of X.509 version 1, which clients may have.
    let (_, parsed) =
        parse_x509_certificate(&first).map_err(|error| Invalid::new(format!("is no certificate: {error}")))?;
    if key.public_key().is_some_and(|public| *public != *parsed.public_key().raw) {
        return Err(Invalid::new("does not fit its key: their public keys differ"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    #[test]
    fn certificates_need_their_own_keys() {
        let key = KeyPair::generate().unwrap();
        let other = KeyPair::generate().unwrap();
        let cert = CertificateParams::default().self_signed(&key).unwrap().pem();
        assert_eq!(check_authority(&cert), Ok(()));
        assert_eq!(check_pair(&cert, &key.serialize_pem()), Ok(()));
        let reason = |result: Result<(), Invalid>| result.unwrap_err().reason;
        assert!(reason(check_pair(&cert, &other.serialize_pem())).starts_with("does not fit its key"));
        assert!(reason(check_pair(&cert, &cert)).starts_with("its key can't be read"));
        assert_eq!(reason(check_pair("", &cert)), "has no certificate in PEM format");
        assert_eq!(reason(check_authority("x")), "is not in PEM format");
        assert!(reason(check_authority(&key.serialize_pem())).starts_with("is no certificate"));
    }
}

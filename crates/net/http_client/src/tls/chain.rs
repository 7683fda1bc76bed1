//! Checks the chain from a server's certificate to an authority.
//!
//! Go accepts a server's certificate that has the CA flag; `openssl req -x509` sets it by default. The library refuses it, and has
//! no setting for that. So it gets a copy without the flag, for which the signature is checked against the original bytes. All
//! its other checks apply unchanged: dates, key usages, name constraints, path lengths, and the flags of intermediates.

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm, UnixTime,
};
use rustls::server::ParsedCertificate;
use rustls::{Error, RootCertStore};
use x509_parser::certificate::X509Certificate;
use x509_parser::oid_registry::OID_X509_EXT_BASIC_CONSTRAINTS;
use x509_parser::prelude::FromDer;

/// Checks that a server's certificate is signed by one of `roots`. Its names are not checked.
pub(super) fn verify(
    server: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    roots: &RootCertStore,
    now: UnixTime,
    algorithms: &[&dyn SignatureVerificationAlgorithm],
) -> Result<(), Error> {
    let verify = |server: &CertificateDer<'_>, algorithms: &[&dyn SignatureVerificationAlgorithm]| {
        let server = ParsedCertificate::try_from(server)?;
        verify_server_cert_signed_by_trust_anchor(&server, roots, intermediates, now, algorithms)
    };
    let Some(copy) = WithoutCaFlag::of(server) else { return verify(server, algorithms) };
    let restoring: Vec<_> =
        algorithms.iter().map(|algorithm| Restoring { algorithm: *algorithm, copy: &copy }).collect();
    let restoring: Vec<_> = restoring.iter().map(|each| each as &dyn SignatureVerificationAlgorithm).collect();
    verify(&copy.certificate, &restoring)
}

/// A copy of a certificate that differs only in its CA flag.
#[derive(Debug)]
struct WithoutCaFlag<'a> {
    certificate: CertificateDer<'static>,
    /// The signed part of the copy, and that of the original.
    signed: Vec<u8>,
    original_signed: &'a [u8],
}

impl<'a> WithoutCaFlag<'a> {
    /// `None` if the certificate does not have the flag, or is invalid.
    fn of(original: &'a [u8]) -> Option<Self> {
        let (_, parsed) = X509Certificate::from_der(original).ok()?;
        let constraints = parsed.get_extension_unique(&OID_X509_EXT_BASIC_CONSTRAINTS).ok()??.value;
        // RFC 5280, 4.2.1.9: SEQUENCE, its length, and BOOLEAN of one byte, TRUE.
        let [0x30, _, 0x01, 0x01, 0xff, ..] = constraints else { return None };
        // The parser returns parts of its input.
        let start_of = |part: &[u8]| part.as_ptr().addr().checked_sub(original.as_ptr().addr());
        let mut copy = original.to_vec();
        *copy.get_mut(start_of(constraints)? + 4)? = 0x00;
        let signed: &[u8] = parsed.tbs_certificate.as_ref();
        let signed = start_of(signed)?..start_of(signed)? + signed.len();
        Some(Self {
            signed: copy.get(signed.clone())?.to_vec(),
            original_signed: original.get(signed)?,
            certificate: copy.into(),
        })
    }
}

/// An algorithm that checks the signature of the copy against the original.
#[derive(Debug)]
struct Restoring<'a> {
    algorithm: &'a dyn SignatureVerificationAlgorithm,
    copy: &'a WithoutCaFlag<'a>,
}

impl SignatureVerificationAlgorithm for Restoring<'_> {
    fn verify_signature(&self, public_key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let message = if message == self.copy.signed { self.copy.original_signed } else { message };
        self.algorithm.verify_signature(public_key, message, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}

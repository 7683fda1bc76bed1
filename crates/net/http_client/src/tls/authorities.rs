//! Checks of server certificates.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::{ASN1Time, FromDer};

use super::{chain, pem};
use crate::error::HttpError;

/// Trusts certificates signed by an authority, and those that are among the given ones.
///
/// The second is for exporters with a self-signed certificate, which users set as `ca_file`.
#[derive(Debug)]
pub(super) struct Authorities {
    given: Vec<CertificateDer<'static>>,
    signers: Arc<RootCertStore>,
    provider: Arc<CryptoProvider>,
}

impl Authorities {
    /// The authorities in `ca`, or the system's without it.
    pub(super) fn new(ca: Option<&[u8]>, provider: Arc<CryptoProvider>) -> Result<Self, HttpError> {
        let mut given = ca.map(|text| pem::certificates(text, "CA cert")).transpose()?.unwrap_or_default();
        given.retain(|certificate| X509Certificate::from_der(certificate).is_ok());
        let mut store = RootCertStore::empty();
        store.add_parsable_certificates(match ca {
            Some(_) => given.clone(),
            None => rustls_native_certs::load_native_certs().certs,
        });
        if store.is_empty() {
            let why = if ca.is_some() { "no certificate in it can be read" } else { "the system has none" };
            return Err(HttpError::TlsSettings(format!("unable to use specified CA cert: {why}")));
        }
        Ok(Self { given, signers: Arc::new(store), provider })
    }

    /// The authorities that are valid at this time: the library does not check their dates.
    fn signers_at(&self, now: UnixTime) -> Result<Arc<RootCertStore>, Error> {
        if self.given.iter().all(|certificate| check_dates(certificate, now).is_ok()) {
            return Ok(self.signers.clone());
        }
        let mut store = RootCertStore::empty();
        let valid = self.given.iter().filter(|certificate| check_dates(certificate, now).is_ok());
        store.add_parsable_certificates(valid.cloned());
        if store.is_empty() {
            return Err(CertificateError::Expired.into());
        }
        Ok(Arc::new(store))
    }
}

fn check_dates(certificate: &CertificateDer<'_>, now: UnixTime) -> Result<(), CertificateError> {
    let (_, certificate) = X509Certificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding)?;
    let now = i64::try_from(now.as_secs()).ok().and_then(|now| ASN1Time::from_timestamp(now).ok());
    let now = now.ok_or(CertificateError::BadEncoding)?;
    let validity = certificate.validity();
    if now < validity.not_before {
        return Err(CertificateError::NotValidYet);
    }
    if now > validity.not_after { Err(CertificateError::Expired) } else { Ok(()) }
}

impl ServerCertVerifier for Authorities {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.given.contains(end_entity) {
            check_dates(end_entity, now)?;
        } else {
            let algorithms = self.provider.signature_verification_algorithms.all;
            chain::verify(end_entity, intermediates, &*self.signers_at(now)?, now, algorithms)?;
        }
        verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, cert, signed, &self.provider.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, cert, signed, &self.provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

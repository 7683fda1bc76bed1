//! Verifies the certificates of other processes.

use std::fmt;
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{VerifierBuilderError, WebPkiClientVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme};
use sha2::{Digest, Sha256};
use x509_parser::extensions::{GeneralName, ParsedExtension};

use super::revoked::{Revoked, RevokedRings};
use crate::peer::{self, Certified};

/// What a certificate allows.
///
/// # Errors
/// If it can't be parsed, or does not say it.
pub(super) fn certified(certificate: &CertificateDer<'_>) -> Result<Certified, peer::CertificateError> {
    let (_, parsed) = x509_parser::parse_x509_certificate(certificate)
        .map_err(|error| peer::CertificateError::Unreadable(error.into()))?;
    let names = parsed.extensions().iter().filter_map(|extension| match extension.parsed_extension() {
        ParsedExtension::SubjectAlternativeName(names) => Some(&names.general_names),
        _ => None,
    });
    let uris = names.flatten().filter_map(|name| match name {
        GeneralName::URI(uri) => Some(*uri),
        _ => None,
    });
    let name = format!("{}, serial {}", parsed.subject(), parsed.raw_serial_as_string());
    let key_hash = Sha256::digest(parsed.public_key().raw).iter().map(|byte| format!("{byte:02x}")).collect();
    Ok(Certified::from_uris(uris)?.named(name).with_key_hash(key_hash))
}

/// When the first of some certificates expires, in seconds since the epoch.
pub(super) fn expiry_s(chain: &[CertificateDer<'_>]) -> i64 {
    let parsed = chain.iter().filter_map(|certificate| x509_parser::parse_x509_certificate(certificate).ok());
    parsed.map(|(_, certificate)| certificate.validity().not_after.timestamp()).min().unwrap_or(i64::MAX)
}

pub(super) fn refused() -> Error {
    CertificateError::ApplicationVerificationFailure.into()
}

/// The certificates that are refused although their authority is trusted.
pub(super) struct Revocations {
    pub(super) of_file: Revoked,
    pub(super) of_meta: RevokedRings,
}

impl Revocations {
    /// What a certificate allows, unless it is revoked.
    pub(super) fn check(&self, certificate: &CertificateDer<'_>) -> Result<Certified, Error> {
        let owner = self.check_file(certificate)?;
        if self.of_meta.has(&owner) { Err(CertificateError::Revoked.into()) } else { Ok(owner) }
    }

    pub(super) fn check_file(&self, certificate: &CertificateDer<'_>) -> Result<Certified, Error> {
        let owner = certified(certificate).map_err(|_| refused())?;
        let (_, parsed) = x509_parser::parse_x509_certificate(certificate).map_err(|_| refused())?;
        if self.of_file.has(&owner, &parsed.raw_serial_as_string()) {
            return Err(CertificateError::Revoked.into());
        }
        Ok(owner)
    }
}

/// Accepts clients with a certificate of the cluster's authority. The others get an alert with the reason.
pub(super) struct ClientsOfCluster {
    pub(super) chains: Arc<dyn ClientCertVerifier>,
    revocations: Arc<Revocations>,
}

impl ClientsOfCluster {
    pub(super) fn new(
        roots: Arc<RootCertStore>,
        revocations: Arc<Revocations>,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Self, VerifierBuilderError> {
        let chains = WebPkiClientVerifier::builder_with_provider(roots, provider.clone()).build()?;
        Ok(Self { chains, revocations })
    }
}

impl fmt::Debug for ClientsOfCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientsOfCluster")
    }
}

impl ClientCertVerifier for ClientsOfCluster {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.chains.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verify_at = |time| self.chains.verify_client_cert(certificate, intermediates, time);
        match verify_at(now) {
            Ok(verified) => self.revocations.check(certificate).map(|_| verified),
            // A revoked certificate is not renewed. The reason for its refusal stays the same when it expires.
            Err(expired @ Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. }))
                if verify_at(not_after).is_ok() =>
            {
                self.revocations.check(certificate).and(Err(expired))
            }
            Err(error) => Err(error),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chains.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chains.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chains.supported_verify_schemes()
    }
}

/// Accepts servers with a certificate of the cluster's authority, whatever their name. `ClusterTls::connect` checks their role.
pub(super) struct NodesOfCluster(Arc<WebPkiServerVerifier>);

impl NodesOfCluster {
    pub(super) fn new(roots: Arc<RootCertStore>, provider: &Arc<CryptoProvider>) -> Result<Self, VerifierBuilderError> {
        WebPkiServerVerifier::builder_with_provider(roots, provider.clone()).build().map(Self)
    }
}

impl fmt::Debug for NodesOfCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NodesOfCluster")
    }
}

impl ServerCertVerifier for NodesOfCluster {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        // The name is compared last, when the certificate is known to be valid.
        match self.0.verify_server_cert(certificate, intermediates, name, ocsp_response, now) {
            Ok(_)
            | Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) => {}
            Err(error) => return Err(error),
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}

//! Certificates of clients.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use config::web::{ClientAuth, TlsServer};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme};
use x509_parser::extensions::{GeneralName, ParsedExtension};

use crate::error::InvalidWebConfig;

/// Verifies the certificates of clients as `client_auth_type` and `client_allowed_sans` say.
pub(crate) struct ClientCertificates {
    provider: Arc<CryptoProvider>,
    is_mandatory: bool,
    /// `None`: any certificate is accepted.
    authorities: Option<Arc<dyn ClientCertVerifier>>,
    allowed_names: Vec<String>,
}

impl ClientCertificates {
    pub(crate) fn new(
        settings: &TlsServer,
        pem: Option<&[u8]>,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Self, InvalidWebConfig> {
        let (is_mandatory, is_verified) = match settings.client_auth_type {
            ClientAuth::None | ClientAuth::Request => (false, false),
            ClientAuth::RequireAny => (true, false),
            ClientAuth::VerifyIfGiven => (false, true),
            ClientAuth::RequireAndVerify => (true, true),
        };
        if !settings.client_allowed_sans.is_empty() && !is_mandatory {
            return Err(InvalidWebConfig::OptionalCertificates);
        }
        let authorities: Option<Arc<dyn ClientCertVerifier>> = if is_verified {
            let roots = Arc::new(roots(pem));
            let builder = WebPkiClientVerifier::builder_with_provider(roots, provider.clone());
            Some(builder.build()?)
        } else {
            None
        };
        let allowed_names = settings.client_allowed_sans.clone();
        Ok(Self { provider: provider.clone(), is_mandatory, authorities, allowed_names })
    }

    fn check_names(&self, certificate: &CertificateDer<'_>) -> Result<(), Error> {
        if self.allowed_names.is_empty() || names_of(certificate).iter().any(|name| self.allowed_names.contains(name)) {
            return Ok(());
        }
        Err(CertificateError::ApplicationVerificationFailure.into())
    }
}

/// The authorities in a PEM text; those of the system without one, as in Go.
fn roots(pem: Option<&[u8]>) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    match pem {
        Some(pem) => roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem).filter_map(Result::ok)),
        None => roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs),
    };
    roots
}

/// The subject alternative names of a certificate: DNS names, e-mail addresses, IP addresses and URIs.
fn names_of(certificate: &CertificateDer<'_>) -> Vec<String> {
    let Ok((_, parsed)) = x509_parser::parse_x509_certificate(certificate) else { return Vec::new() };
    let extensions = parsed.extensions().iter().map(x509_parser::extensions::X509Extension::parsed_extension);
    let names = extensions.filter_map(|extension| match extension {
        ParsedExtension::SubjectAlternativeName(names) => Some(&names.general_names),
        _ => None,
    });
    let text = |name: &GeneralName<'_>| match name {
        GeneralName::DNSName(name) | GeneralName::RFC822Name(name) | GeneralName::URI(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(bytes) => address(bytes).map(|address| address.to_string()),
        _ => None,
    };
    names.flatten().filter_map(text).collect()
}

/// The names by which the access file knows a certificate: its alternative names, and its common name after `CN=`.
pub(crate) fn user_names_of(certificate: &CertificateDer<'_>) -> Vec<String> {
    let Ok((_, parsed)) = x509_parser::parse_x509_certificate(certificate) else { return Vec::new() };
    let common = parsed.subject().iter_common_name().filter_map(|name| Some(format!("CN={}", name.as_str().ok()?)));
    names_of(certificate).into_iter().filter(|name| !name.starts_with("CN=")).chain(common).collect()
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    let four = <[u8; 4]>::try_from(bytes).ok().map(IpAddr::from);
    four.or_else(|| <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from))
}

impl fmt::Debug for ClientCertificates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientCertificates").field("is_mandatory", &self.is_mandatory).finish_non_exhaustive()
    }
}

impl ClientCertVerifier for ClientCertificates {
    fn client_auth_mandatory(&self) -> bool {
        self.is_mandatory
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.authorities.as_ref().map_or(&[], |authorities| authorities.root_hint_subjects())
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if let Some(authorities) = &self.authorities {
            authorities.verify_client_cert(certificate, intermediates, now)?;
        }
        self.check_names(certificate)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.provider.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

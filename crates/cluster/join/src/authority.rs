//! Issues the certificates of edge clusters.

mod key;

use std::error::Error;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use model::{RingName, TenantId};
use pem::{EncodeConfig, LineEnding, Pem};
use prost::bytes::Bytes;
use proto::join::{CertifyReply, CertifyRequest};
use rcgen::{CertificateSigningRequestParams, Issuer, PublicKey, PublicKeyData};
use rustls::CertificateError;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use transport::{Certified, ClusterTls, Role, certificate_params, process_params};

use self::key::AuthorityKey;
use crate::pattern::edge_ring;
use crate::token::hash_of;
use crate::{JoinError, RingPattern, generate_key};

/// The longest time between two renewals. An edge cluster learns of a new authority within this time.
const LONGEST_RENEWAL: Duration = Duration::from_secs(3600);

/// A well-formed request for a certificate, which the owner of its key has signed.
pub struct Applicant {
    pub(crate) ring: RingName,
    pub(crate) tenant: TenantId,
    pub(crate) token_hash: Option<String>,
    key: PublicKey,
    /// Whether it has shown a certificate of its key, ring and tenant that is not revoked.
    pub(crate) is_certified: bool,
}

impl Applicant {
    /// Checks a request.
    ///
    /// # Errors
    /// What is invalid in it.
    pub fn new(request: &CertifyRequest) -> Result<Self, JoinError> {
        let signed = CertificateSigningRequestParams::from_der(&request.signing_request[..].into());
        Ok(Self {
            ring: edge_ring(&request.ring)?,
            tenant: TenantId::new(&request.tenant).ok_or_else(|| JoinError::InvalidTenant(request.tenant.clone()))?,
            token_hash: (!request.secret.is_empty()).then(|| hash_of(&request.secret)),
            key: signed.map_err(JoinError::InvalidRequest)?.public_key,
            is_certified: false,
        })
    }

    pub(crate) fn key_hash(&self) -> String {
        hash_of(&self.key.subject_public_key_info())
    }
}

/// The authority that signs for edge clusters. Its files are read for each certificate, so they can be replaced at any time.
#[derive(Clone)]
pub struct Authority {
    /// Its certificate, as PEM.
    pub certificate: PathBuf,
    /// Its key, as PEM.
    pub key: PathBuf,
    /// How long an issued certificate is valid.
    pub lifetime: Duration,
    /// The TLS settings of this process. No certificate is issued that they refuse.
    pub tls: Arc<ClusterTls>,
}

impl Authority {
    /// The authorities that a join token pins, as DER.
    ///
    /// # Errors
    /// If no ring could join with the token, because the files can't be used, or its only ring is revoked.
    pub fn pins_for(&self, rings: &RingPattern, now_ms: i64) -> Result<Vec<Bytes>, JoinError> {
        let key = generate_key().map_err(JoinError::Key)?;
        self.sign(&rings.only_ring().unwrap_or_default(), &TenantId::default(), &key, now_ms)?;
        Ok(self.tls.authorities().iter().map(|authority| Bytes::copy_from_slice(authority)).collect())
    }

    /// Notes whether `certificate`, as PEM, shows that the applicant's key belongs to its ring. It may have expired.
    pub fn examine(&self, applicant: Applicant, certificate: &str) -> Applicant {
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(certificate.as_bytes()).collect();
        let owner = chain.ok().and_then(|chain| self.tls.check_former_client(&chain).ok());
        let is_certified = owner.is_some_and(|owner| {
            owner.key_hash() == applicant.key_hash()
                && owner.is_member(applicant.ring.as_str(), applicant.tenant.as_str())
        });
        Applicant { is_certified, ..applicant }
    }

    /// Issues the certificate of a scraper. Its serial number follows from its key, so a revoked number stays revoked.
    ///
    /// # Errors
    /// If the files can't be used, or the certificate is revoked.
    pub fn issue(&self, applicant: &Applicant, now_ms: i64) -> Result<CertifyReply, JoinError> {
        Ok(CertifyReply {
            certificate: to_pem(&self.sign(&applicant.ring, &applicant.tenant, &applicant.key, now_ms)?),
            authorities: to_pem(&self.tls.authorities()),
            renew_after_ms: (self.lifetime / 3).min(LONGEST_RENEWAL).as_millis() as u64,
        })
    }

    fn sign(
        &self,
        ring: &RingName,
        tenant: &TenantId,
        key: &impl PublicKeyData,
        now_ms: i64,
    ) -> Result<Vec<CertificateDer<'static>>, JoinError> {
        let own_key = AuthorityKey::read(&self.key)?;
        let own = CertificateDer::from_pem_file(&self.certificate).map_err(in_file(&self.certificate))?;
        let issuer = Issuer::from_ca_cert_der(&own, own_key).map_err(in_file(&self.certificate))?;
        let uris = Certified::uris(&[Role::Scraper], ring.as_str(), &[tenant.to_string()]);
        let params = process_params(certificate_params(ring.as_str(), now_ms, self.lifetime), &uris);
        let issued = params.and_then(|params| params.signed_by(key, &issuer)).map_err(in_file(&self.key))?;
        let chain = vec![issued.into(), own];
        match self.tls.check_issued(&chain) {
            Ok(()) => Ok(chain),
            Err(rustls::Error::InvalidCertificate(CertificateError::Revoked)) => Err(JoinError::Revoked(ring.clone())),
            Err(source) => Err(JoinError::UntrustedAuthority { file: self.key.clone(), source }),
        }
    }
}

impl fmt::Debug for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authority").field("certificate", &self.certificate).finish_non_exhaustive()
    }
}

fn in_file<E: Error + Send + Sync + 'static>(file: &Path) -> impl FnOnce(E) -> JoinError {
    move |source| JoinError::Authority { file: file.to_owned(), source: source.into() }
}

fn to_pem(certificates: &[CertificateDer<'_>]) -> String {
    let config = EncodeConfig::new().set_line_ending(LineEnding::LF);
    certificates.iter().map(|der| pem::encode_config(&Pem::new("CERTIFICATE", der.to_vec()), config)).collect()
}

//! The key of an authority in any usual encoding. rcgen reads only PKCS #8, and cert-manager writes PKCS #1.

use std::path::Path;

use rcgen::{PublicKeyData, SignatureAlgorithm, SigningKey, SubjectPublicKeyInfo};
use rustls::SignatureScheme;
use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use rustls::sign::Signer;

use super::in_file;
use crate::JoinError;

static ALGORITHMS: [(SignatureScheme, &SignatureAlgorithm); 4] = [
    (SignatureScheme::ECDSA_NISTP256_SHA256, &rcgen::PKCS_ECDSA_P256_SHA256),
    (SignatureScheme::ECDSA_NISTP384_SHA384, &rcgen::PKCS_ECDSA_P384_SHA384),
    (SignatureScheme::ED25519, &rcgen::PKCS_ED25519),
    (SignatureScheme::RSA_PKCS1_SHA256, &rcgen::PKCS_RSA_SHA256),
];

pub(super) struct AuthorityKey {
    signer: Box<dyn Signer>,
    algorithm: &'static SignatureAlgorithm,
    public: SubjectPublicKeyInfo,
}

impl AuthorityKey {
    pub(super) fn read(file: &Path) -> Result<Self, JoinError> {
        let key = PrivateKeyDer::from_pem_file(file).map_err(in_file(file))?;
        let key = any_supported_type(&key).map_err(in_file(file))?;
        let unsupported = || in_file(file)(rcgen::Error::UnsupportedSignatureAlgorithm);
        let chosen =
            ALGORITHMS.iter().find_map(|(scheme, algorithm)| Some((key.choose_scheme(&[*scheme])?, *algorithm)));
        let (signer, algorithm) = chosen.ok_or_else(unsupported)?;
        let public =
            SubjectPublicKeyInfo::from_der(&key.public_key().ok_or_else(unsupported)?).map_err(in_file(file))?;
        Ok(Self { signer, algorithm, public })
    }
}

impl PublicKeyData for AuthorityKey {
    fn der_bytes(&self) -> &[u8] {
        self.public.der_bytes()
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        self.algorithm
    }
}

impl SigningKey for AuthorityKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        self.signer.sign(message).map_err(|_| rcgen::Error::RemoteKeyError)
    }
}

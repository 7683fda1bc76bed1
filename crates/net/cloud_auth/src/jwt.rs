//! The signed assertions of RFC 7523, which token services exchange for access tokens.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rustls::SignatureScheme;
use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::Signer;
use serde_json::Value;

use crate::AuthError;

/// `None` if the key is not one for this scheme.
pub(crate) fn signer(key: &PrivateKeyDer<'_>, scheme: SignatureScheme) -> Option<Box<dyn Signer>> {
    any_supported_type(key).ok()?.choose_scheme(&[scheme])
}

pub(crate) fn sign(signer: &dyn Signer, header: &Value, claims: &Value) -> Result<String, AuthError> {
    let signed = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let signature = signer.sign(signed.as_bytes())?;
    Ok(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

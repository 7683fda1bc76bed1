//! The JWT by which an application proves to Microsoft Entra ID that it has the key of its certificate.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use rustls::SignatureScheme;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::json;
use sha2::{Digest, Sha256};

use crate::environment::{given, read_file};
use crate::{AuthError, Variables, jwt};

const LIFETIME_SECONDS: i64 = 600;

/// The certificate of an application and its unencrypted RSA key, in PEM files.
pub struct Certificate {
    /// The file with the certificate and its chain.
    pub path: String,
    /// The file with the key; empty if the key is in the same file.
    pub key_path: String,
    /// Whether the chain is sent, for authentication by subject name and issuer.
    pub sends_chain: bool,
}

impl Certificate {
    /// A certificate whose key is in the same file.
    pub(crate) fn in_file(path: &str, variables: &Variables) -> Self {
        let chain = variables.get("AZURE_CLIENT_SEND_CERTIFICATE_CHAIN").unwrap_or_default();
        Self {
            path: path.to_owned(),
            key_path: String::new(),
            sends_chain: chain == "1" || chain.eq_ignore_ascii_case("true"),
        }
    }

    /// Signs an assertion for the token service at `url`. `now` is in seconds.
    pub(super) async fn assertion(&self, client_id: &str, url: &str, now: i64) -> Result<String, AuthError> {
        let key_path = given(&self.key_path).unwrap_or(&self.path);
        let chain: Vec<CertificateDer<'_>> = read_pem(&self.path, "certificate").await?;
        let keys: Vec<PrivateKeyDer<'_>> = read_pem(key_path, "unencrypted key").await?;
        let signer = jwt::signer(&keys[0], SignatureScheme::RSA_PSS_SHA256);
        let signer = signer.ok_or_else(|| AuthError::NoRsaKey(key_path.to_owned()))?;

        let mut header =
            json!({"alg": "PS256", "typ": "JWT", "x5t#S256": URL_SAFE_NO_PAD.encode(Sha256::digest(&chain[0]))});
        if self.sends_chain {
            header["x5c"] = chain.iter().map(|certificate| STANDARD.encode(certificate)).collect();
        }
        let mut id = [0; 16];
        default_provider().secure_random.fill(&mut id).map_err(rustls::Error::from)?;
        let id = format!("{:032x}", u128::from_be_bytes(id));
        let end = now + LIFETIME_SECONDS;
        let claims = json!({"aud": url, "iss": client_id, "sub": client_id, "jti": id, "nbf": now, "exp": end});
        jwt::sign(&*signer, &header, &claims)
    }
}

/// At least one object.
async fn read_pem<T: PemObject>(path: &str, what: &'static str) -> Result<Vec<T>, AuthError> {
    let file = read_file(path).await?;
    match T::pem_slice_iter(file.as_bytes()).collect::<Result<Vec<T>, _>>() {
        Ok(found) if found.is_empty() => Err(AuthError::NoPem(path.to_owned(), what)),
        found => found.map_err(|error| AuthError::Malformed(path.to_owned(), error.into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn openssl_verifies_an_assertion() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name).display().to_string();
        let openssl = |line: &str| {
            let run =
                std::process::Command::new("openssl").args(line.split(' ')).current_dir(&folder).output().unwrap();
            assert!(run.status.success(), "{run:?}");
        };
        openssl("req -x509 -newkey rsa:2048 -nodes -subj /CN=a -keyout key -out certificate");
        let mut settings = Certificate::in_file(&path("certificate"), &Variables::default());
        assert!(settings.assertion("app", "url", 0).await.unwrap_err().to_string().contains("has no unencrypted key"));

        settings.key_path = path("key");
        let token = settings.assertion("app", "url", 0).await.unwrap();
        let (signed, signature) = token.rsplit_once('.').unwrap();
        std::fs::write(path("signed"), signed).unwrap();
        std::fs::write(path("signature"), URL_SAFE_NO_PAD.decode(signature).unwrap()).unwrap();
        openssl("dgst -sha256 -sigopt rsa_padding_mode:pss -prverify key -signature signature signed");
    }
}

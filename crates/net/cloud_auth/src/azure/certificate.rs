//! The JWT by which an application proves to Microsoft Entra ID that it has the key of its certificate.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use pem::Pem;
use rustls::crypto::aws_lc_rs::default_provider;
use serde_json::json;
use sha2::{Digest, Sha256};

use crate::environment::{given, read_file};
use crate::{AuthError, Variables};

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
        let chain = read_pem(&self.path, &["CERTIFICATE"], "certificate").await?;
        let keys = read_pem(key_path, &["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY"], "unencrypted key").await?;
        let header = Header {
            x5t_s256: Some(URL_SAFE_NO_PAD.encode(Sha256::digest(chain[0].contents()))),
            x5c: self
                .sends_chain
                .then(|| chain.iter().map(|certificate| STANDARD.encode(certificate.contents())).collect()),
            ..Header::new(Algorithm::PS256)
        };
        let mut id = [0; 16];
        default_provider().secure_random.fill(&mut id).map_err(rustls::Error::from)?;
        let id = format!("{:032x}", u128::from_be_bytes(id));
        let end = now + LIFETIME_SECONDS;
        let claims = json!({"aud": url, "iss": client_id, "sub": client_id, "jti": id, "nbf": now, "exp": end});
        EncodingKey::from_rsa_pem(pem::encode(&keys[0]).as_bytes())
            .and_then(|key| jsonwebtoken::encode(&header, &claims, &key))
            .map_err(|error| AuthError::NoRsaKey(key_path.to_owned(), error))
    }
}

/// The objects of a file that have one of these tags. There is at least one.
async fn read_pem(path: &str, tags: &[&str], what: &'static str) -> Result<Vec<Pem>, AuthError> {
    let objects = pem::parse_many(read_file(path).await?);
    let mut objects = objects.map_err(|error| AuthError::Malformed(path.to_owned(), error.to_string().into()))?;
    objects.retain(|object| tags.contains(&object.tag()));
    if objects.is_empty() { Err(AuthError::NoPem(path.to_owned(), what)) } else { Ok(objects) }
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
        let header = jsonwebtoken::decode_header(&token).unwrap();
        openssl("x509 -in certificate -outform der -out der");
        let thumbprint = URL_SAFE_NO_PAD.encode(Sha256::digest(std::fs::read(path("der")).unwrap()));
        assert_eq!((header.alg, header.x5t_s256, header.x5c), (Algorithm::PS256, Some(thumbprint), None));

        openssl("rsa -in key -traditional -out pkcs1");
        settings.key_path = path("pkcs1");
        settings.assertion("app", "url", 0).await.unwrap();
        openssl("genrsa -out short 1024");
        settings.key_path = path("short");
        assert!(settings.assertion("app", "url", 0).await.unwrap_err().to_string().contains("at least 2048 bits"));
    }
}

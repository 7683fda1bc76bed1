//! The JWT by which an application proves to Microsoft Entra ID that it has the key of its certificate.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use config::azure_ad::Certificate;
use rustls::SignatureScheme;
use rustls::crypto::ring::{default_provider, sign::any_supported_type};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::json;
use sha2::{Digest, Sha256};

const LIFETIME_SECONDS: i64 = 600;

/// Signs an assertion for the token service at `url`. `now` is in seconds. The files are read each time, so they may be rotated.
pub(super) async fn sign(settings: &Certificate, url: &str, now: i64) -> Result<String, String> {
    let Certificate { client_id, certificate_path, certificate_key_path, .. } = settings;
    let key_path = if certificate_key_path.is_empty() { certificate_path } else { certificate_key_path };
    let chain: Vec<CertificateDer<'_>> = read_pem(certificate_path, "certificate").await?;
    let keys: Vec<PrivateKeyDer<'_>> = read_pem(key_path, "unencrypted key").await?;
    let key = any_supported_type(&keys[0]).map_err(|error| format!("{key_path}: {error}"))?;
    let signer =
        key.choose_scheme(&[SignatureScheme::RSA_PSS_SHA256]).ok_or_else(|| format!("{key_path} has no RSA key"))?;

    let mut header =
        json!({"alg": "PS256", "typ": "JWT", "x5t#S256": URL_SAFE_NO_PAD.encode(Sha256::digest(&chain[0]))});
    if settings.send_certificate_chain {
        header["x5c"] = chain.iter().map(|certificate| STANDARD.encode(certificate)).collect();
    }
    let mut id = [0; 16];
    default_provider().secure_random.fill(&mut id).map_err(|_| "the system has no random numbers")?;
    let id = format!("{:032x}", u128::from_be_bytes(id));
    let end = now + LIFETIME_SECONDS;
    let claims = json!({"aud": url, "iss": client_id, "sub": client_id, "jti": id, "nbf": now, "exp": end});
    let signed = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let signature = signer.sign(signed.as_bytes()).map_err(|error| format!("sign with {key_path}: {error}"))?;
    Ok(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

/// At least one object.
async fn read_pem<T: PemObject>(path: &str, what: &str) -> Result<Vec<T>, String> {
    let file = tokio::fs::read(path).await.map_err(|error| format!("read {path}: {error}"))?;
    match T::pem_slice_iter(file.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&file)).collect::<Result<Vec<T>, _>>() {
        Ok(found) if found.is_empty() => {
            Err(format!("{path} has no {what} in PEM format: `openssl pkcs12 -nodes` converts a PFX file"))
        }
        found => found.map_err(|error| format!("{path}: {error}")),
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
        let mut settings = Certificate { certificate_path: path("certificate"), ..Certificate::default() };
        assert!(sign(&settings, "url", 0).await.unwrap_err().contains("has no unencrypted key"));

        settings.certificate_key_path = path("key");
        let token = sign(&settings, "url", 0).await.unwrap();
        let (signed, signature) = token.rsplit_once('.').unwrap();
        std::fs::write(path("signed"), signed).unwrap();
        std::fs::write(path("signature"), URL_SAFE_NO_PAD.decode(signature).unwrap()).unwrap();
        openssl("dgst -sha256 -sigopt rsa_padding_mode:pss -prverify key -signature signature signed");
    }
}

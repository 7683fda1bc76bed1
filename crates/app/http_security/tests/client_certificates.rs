//! Handshakes with and without client certificates.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::path::Path;
use std::sync::Arc;

use http_security::{Connection, WebSecurity};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use stdx::Clock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_rustls::TlsConnector;

/// A certificate and its key, as PEM.
type Pair = (String, String);

fn sign(names: &[&str], issuer: &Issuer<'_, KeyPair>) -> Pair {
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let key = KeyPair::generate().unwrap();
    let certificate = CertificateParams::new(names).unwrap().signed_by(&key, issuer).unwrap();
    (certificate.pem(), key.serialize_pem())
}

/// Whether the server answers a client with this certificate, and the first name that the certificate has proved.
/// `meanwhile` runs between the handshake and the request.
async fn connect(
    web: &WebSecurity,
    authority: &str,
    identity: Option<&Pair>,
    meanwhile: impl Future,
) -> (bool, Option<String>) {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(authority.as_bytes()).unwrap()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let builder = builder.with_root_certificates(roots);
    let config = match identity {
        Some((certificate, key)) => {
            let chain = vec![CertificateDer::from_pem_slice(certificate.as_bytes()).unwrap()];
            builder.with_client_auth_cert(chain, PrivateKeyDer::from_pem_slice(key.as_bytes()).unwrap()).unwrap()
        }
        None => builder.with_no_client_auth(),
    };
    let (here, there) = tokio::io::duplex(1 << 16);
    let mut served: Connection<_> = web.accept(there);
    let asking = async {
        let name = ServerName::try_from("server.example").unwrap();
        let mut stream = TlsConnector::from(Arc::new(config)).connect(name, here).await.ok()?;
        meanwhile.await;
        stream.write_all(b"?").await.ok()?;
        stream.read_u8().await.ok()
    };
    let serving = async {
        served.read_u8().await.ok()?;
        served.write_all(b"!").await.ok()?;
        served.flush().await.ok()
    };
    let (answer, _) = tokio::join!(asking, serving);
    (answer == Some(b'!'), served.certificate_names().map(|names| names.0[0].clone()))
}

fn write(folder: &Path, settings: &str) -> WebSecurity {
    let file = folder.join("web.yml");
    std::fs::write(
        &file,
        format!("tls_server_config:\n  cert_file: server.pem\n  key_file: server-key.pem\n{settings}"),
    )
    .unwrap();
    WebSecurity::load(&file, Clock::system()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn client_certificates_are_checked_as_configured() {
    let folder = tempfile::tempdir().unwrap();
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().unwrap();
    let authority = params.self_signed(&key).unwrap().pem();
    let issuer = Issuer::new(params, key);
    let (server, server_key) = sign(&["server.example"], &issuer);
    for (name, text) in [("ca.pem", &authority), ("server.pem", &server), ("server-key.pem", &server_key)] {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let ann = sign(&["ann.example", "10.0.0.1"], &issuer);
    let bob = sign(&["bob.example"], &issuer);
    let other_key = KeyPair::generate().unwrap();
    let stranger = CertificateParams::new(vec!["ann.example".to_owned()]).unwrap().self_signed(&other_key).unwrap();
    let stranger = (stranger.pem(), other_key.serialize_pem());

    // Without a certificate, Ann, Bob, and a stranger who says to be Ann.
    for (settings, expected) in [
        ("", [true, true, true, true]),
        ("  client_auth_type: RequestClientCert\n", [true, true, true, true]),
        ("  client_auth_type: RequireAnyClientCert\n", [false, true, true, true]),
        ("  client_auth_type: VerifyClientCertIfGiven\n  client_ca_file: ca.pem\n", [true, true, true, false]),
        ("  client_auth_type: RequireAndVerifyClientCert\n  client_ca_file: ca.pem\n", [false, true, true, false]),
        (
            "  client_auth_type: RequireAndVerifyClientCert\n  client_ca_file: ca.pem\n  client_allowed_sans: [10.0.0.1]\n",
            [false, true, false, false],
        ),
    ] {
        let web = write(folder.path(), settings);
        for (identity, is_allowed) in [None, Some(&ann), Some(&bob), Some(&stranger)].into_iter().zip(expected) {
            let who = identity.map(|(certificate, _)| certificate.len());
            let name = identity.map(|pair| if *pair == bob { "bob.example" } else { "ann.example" }.to_owned());
            let name = name.filter(|_| is_allowed && settings.contains("Verify"));
            assert_eq!(connect(&web, &authority, identity, async {}).await, (is_allowed, name), "{settings}: {who:?}");
        }
    }

    let web = write(folder.path(), "  client_auth_type: RequireAndVerifyClientCert\n  client_ca_file: ca.pem\n");
    assert_eq!(web.expiry_s().unwrap(), Some(CertificateParams::default().not_after.unix_timestamp()));
    for (trusted, stays_open) in
        [(format!("{authority}{}", stranger.0), true), (stranger.0.clone(), false), (String::new(), false)]
    {
        std::fs::write(folder.path().join("ca.pem"), &authority).unwrap();
        let web = write(folder.path(), "  client_auth_type: RequireAndVerifyClientCert\n  client_ca_file: ca.pem\n");
        let replace = async {
            tokio::time::sleep(std::time::Duration::from_secs(60)).await;
            std::fs::write(folder.path().join("ca.pem"), trusted).unwrap();
        };
        assert_eq!(connect(&web, &authority, Some(&ann), replace).await.0, stays_open);
    }
}

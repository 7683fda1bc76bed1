//! Requests over local sockets.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::convert::Infallible;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_client::{HttpClient, HttpClientConfig, HttpError, Proxy, Request, Source, TlsConfig, TlsVersion};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use rcgen::{CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{RootCertStore, ServerConfig};
use stdx::{Classified, Clock, ErrorClass, Tasks};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, UnixListener};
use tokio_rustls::TlsAcceptor;

/// Answers each request on a connection with its own text, until the client closes the connection.
async fn echo(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let mut received = Vec::new();
    while stream.read_buf(&mut received).await.is_ok_and(|count| count > 0) {
        if received.ends_with(b"\r\n\r\n") {
            let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n", received.len());
            let Ok(()) = stream.write_all(&[head.as_bytes(), &received].concat()).await else { return };
            received.clear();
        }
    }
}

/// A server on a free port; with TLS if `tls` is given.
async fn serve(tasks: &Tasks, tls: Option<Arc<ServerConfig>>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let connections = tasks.clone();
    tasks.spawn_until_stopped("server", async move {
        while let Ok((stream, _)) = listener.accept().await {
            let tls = tls.clone();
            connections.spawn_until_stopped("connection", async move {
                match tls {
                    None => echo(stream).await,
                    Some(tls) => {
                        if let Ok(stream) = TlsAcceptor::from(tls).accept(stream).await {
                            echo(stream).await;
                        }
                    }
                }
            });
        }
    });
    address
}

fn get(url: &str) -> Request {
    Request::get(url.parse().unwrap(), Duration::from_secs(20))
}

fn client(config: HttpClientConfig) -> HttpClient {
    HttpClient::new(config, Clock::system()).unwrap()
}

fn with_tls(tls: TlsConfig) -> HttpClientConfig {
    HttpClientConfig { tls, ..HttpClientConfig::default() }
}

async fn echoed(client: &HttpClient, request: Request) -> Result<String, HttpError> {
    client.send(request).await.map(|response| String::from_utf8(response.body.to_vec()).unwrap())
}

/// An authority, and a certificate that it signed for a server.
struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    pem: String,
    cert: String,
    key: KeyPair,
}

impl Authority {
    fn issue(&self, name: &str) -> (String, KeyPair) {
        issue(&self.issuer, name)
    }

    fn server(&self) -> Arc<ServerConfig> {
        server(&self.cert, &self.key, None)
    }
}

fn issue(issuer: &CertifiedIssuer<'static, KeyPair>, name: &str) -> (String, KeyPair) {
    let key = KeyPair::generate().unwrap();
    let params = CertificateParams::new(vec![name.to_owned()]).unwrap();
    (params.signed_by(&key, issuer).unwrap().pem(), key)
}

fn authority(name: &str) -> Authority {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let (cert, key) = issue(&issuer, name);
    Authority { pem: issuer.pem(), issuer, cert, key }
}

/// A server with this certificate, which wants clients to have one of the authority `clients`.
fn server(cert: &str, key: &KeyPair, clients: Option<&str>) -> Arc<ServerConfig> {
    let certificate = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
    let key = PrivateKeyDer::from_pem_slice(key.serialize_pem().as_bytes()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ServerConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions().unwrap();
    let builder = match clients {
        None => builder.with_no_client_auth(),
        Some(pem) => {
            let mut store = RootCertStore::empty();
            store.add(certificate(pem)).unwrap();
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(store), provider).build().unwrap();
            builder.with_client_cert_verifier(verifier)
        }
    };
    Arc::new(builder.with_single_cert(vec![certificate(cert)], key).unwrap())
}

#[tokio::test]
async fn requests_have_target_and_host() {
    let tasks = Tasks::new();
    let address = serve(&tasks, None).await;
    let client = client(HttpClientConfig::default());
    for _ in 0..2 {
        let head = echoed(&client, get(&format!("http://{address}/m?a=b"))).await.unwrap();
        assert_eq!(head, format!("GET /m?a=b HTTP/1.1\r\nhost: {address}\r\n\r\n"));
    }
}

#[tokio::test]
async fn failures_to_connect_name_the_address() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    drop(listener);
    let error = echoed(&client(HttpClientConfig::default()), get(&format!("http://{address}"))).await.unwrap_err();
    let message = error.to_string();
    assert!(
        message.starts_with(&format!("dial tcp {address}: ")) && message.ends_with("connection refused"),
        "{message}"
    );
}

#[tokio::test]
async fn unix_sockets_are_reached_by_path() {
    let tasks = Tasks::new();
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("socket");
    let listener = UnixListener::bind(&path).unwrap();
    let connections = tasks.clone();
    tasks.spawn_until_stopped("server", async move {
        while let Ok((stream, _)) = listener.accept().await {
            connections.spawn_until_stopped("connection", echo(stream));
        }
    });
    let mut request = get("http://name/x");
    request.unix_socket = Some(path);
    let head = echoed(&client(HttpClientConfig::default()), request.clone()).await.unwrap();
    assert_eq!(head, "GET /x HTTP/1.1\r\nhost: name\r\n\r\n");
    request.unix_socket = Some(folder.path().join("nothing"));
    let error = echoed(&client(HttpClientConfig::default()), request).await.unwrap_err();
    assert!(matches!(error, HttpError::Dial { .. }) && error.is_retryable(), "{error}");
}

#[tokio::test]
async fn certificates_are_checked() {
    let tasks = Tasks::new();
    let authority = authority("name.example");
    let url = format!("https://{}/", serve(&tasks, Some(authority.server())).await);
    let ca = Some(Source::Text(authority.pem));
    let name = Some("name.example".to_owned());

    let trusted = TlsConfig { ca: ca.clone(), server_name: name.clone(), ..TlsConfig::default() };
    echoed(&client(with_tls(trusted)), get(&url)).await.unwrap();
    let careless = TlsConfig { insecure_skip_verify: true, ..TlsConfig::default() };
    echoed(&client(with_tls(careless)), get(&url)).await.unwrap();

    let wrong_name = TlsConfig { ca, ..TlsConfig::default() };
    let error = echoed(&client(with_tls(wrong_name)), get(&url)).await.unwrap_err();
    assert!(error.to_string().contains("not valid for name"), "{error}");
    let unknown = TlsConfig { server_name: name, ..TlsConfig::default() };
    let error = echoed(&client(with_tls(unknown)), get(&url)).await.unwrap_err();
    assert!(error.to_string().contains("UnknownIssuer"), "{error}");
}

#[tokio::test]
async fn self_signed_certificates_can_be_trusted() {
    let tasks = Tasks::new();
    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::new(vec!["self.example".to_owned()]).unwrap();
    params.is_ca = IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let pem = params.self_signed(&key).unwrap().pem();
    let url = format!("https://{}/", serve(&tasks, Some(server(&pem, &key, None))).await);
    let settings = |name: &str| {
        let server_name = Some(name.to_owned());
        with_tls(TlsConfig { ca: Some(Source::Text(pem.clone())), server_name, ..TlsConfig::default() })
    };
    echoed(&client(settings("self.example")), get(&url)).await.unwrap();
    let error = echoed(&client(settings("other.example")), get(&url)).await.unwrap_err();
    assert!(error.to_string().contains("not valid for name"), "{error}");
}

#[tokio::test]
async fn certificates_with_the_ca_flag_are_checked_like_others() {
    let tasks = Tasks::new();
    let trusted = authority("name.example");
    let other = authority("name.example");
    let mut constrained = CertificateParams::new(Vec::new()).unwrap();
    constrained.is_ca = IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let permitted_subtrees = vec![rcgen::GeneralSubtree::DnsName("other.example".to_owned())];
    constrained.name_constraints = Some(rcgen::NameConstraints { permitted_subtrees, excluded_subtrees: Vec::new() });
    let constrained = CertifiedIssuer::self_signed(constrained, KeyPair::generate().unwrap()).unwrap();
    let ask = async |ca: String, issuer: &CertifiedIssuer<'static, KeyPair>, change: fn(&mut CertificateParams)| {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(vec!["name.example".to_owned()]).unwrap();
        params.is_ca = IsCa::Ca(rcgen::BasicConstraints::Constrained(0));
        change(&mut params);
        let pem = params.signed_by(&key, issuer).unwrap().pem();
        let url = format!("https://{}/", serve(&tasks, Some(server(&pem, &key, None))).await);
        let server_name = Some("name.example".to_owned());
        let tls = TlsConfig { ca: Some(Source::Text(ca)), server_name, ..TlsConfig::default() };
        echoed(&client(with_tls(tls)), get(&url)).await.err().map(|error| error.to_string()).unwrap_or_default()
    };
    let ca = || trusted.pem.clone();
    assert_eq!(ask(ca(), &trusted.issuer, |_| ()).await, "");
    let expired = |params: &mut CertificateParams| params.not_after = rcgen::date_time_ymd(2001, 1, 1);
    let renamed = |params: &mut CertificateParams| params.subject_alt_names.clear();
    let for_clients =
        |params: &mut CertificateParams| params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ClientAuth];
    for (error, expected) in [
        (ask(ca(), &other.issuer, |_| ()).await, "BadSignature"),
        (ask(ca(), &trusted.issuer, expired).await, "expired"),
        (ask(ca(), &trusted.issuer, renamed).await, "not valid for"),
        (ask(ca(), &trusted.issuer, for_clients).await, "extended key usage"),
        (ask(constrained.pem(), &constrained, |_| ()).await, "NameConstraintViolation"),
    ] {
        assert!(error.contains(expected), "{expected}: {error}");
    }
}

#[tokio::test]
async fn skipping_verification_accepts_invalid_certificates() {
    let tasks = Tasks::new();
    let key = PrivateKeyDer::from_pem_slice(KeyPair::generate().unwrap().serialize_pem().as_bytes()).unwrap();
    let key = rustls::crypto::aws_lc_rs::sign::any_supported_type(&key).unwrap();
    for versions in [&[&rustls::version::TLS12][..], &[&rustls::version::TLS13]] {
        let certificate = CertificateDer::from(b"this is no certificate".to_vec());
        let chosen = SingleCertAndKey::from(CertifiedKey::new(vec![certificate], key.clone()));
        let builder = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let builder = builder.with_protocol_versions(versions).unwrap().with_no_client_auth();
        let url =
            format!("https://{}/", serve(&tasks, Some(Arc::new(builder.with_cert_resolver(Arc::new(chosen))))).await);
        let careless = TlsConfig { insecure_skip_verify: true, ..TlsConfig::default() };
        echoed(&client(with_tls(careless)), get(&url)).await.unwrap();
    }
}

#[tokio::test]
async fn corrupted_authorities_do_not_affect_others() {
    let tasks = Tasks::new();
    let authority = authority("localhost");
    let port = serve(&tasks, Some(authority.server())).await.rsplit(':').next().unwrap().to_owned();
    let begin = "-----BEGIN CERTIFICATE-----\n";
    let end = "-----END CERTIFICATE-----\n";
    for damaged in [format!("{begin}AAAA\n{end}"), format!("{begin}???\n{end}"), format!("{begin}AAAA\n")] {
        for text in [format!("{damaged}{}", authority.pem), format!("{}{damaged}", authority.pem)] {
            let tls = TlsConfig { ca: Some(Source::Text(text)), ..TlsConfig::default() };
            echoed(&client(with_tls(tls)), get(&format!("https://localhost:{port}/"))).await.unwrap();
        }
    }
}

#[tokio::test]
async fn refused_handshakes_name_the_probable_reason() {
    let tasks = Tasks::new();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}/", listener.local_addr().unwrap());
    tasks.spawn_until_stopped("server", async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let _ = stream.read(&mut [0; 4096]).await;
            // RFC 8446: an alert (21) of two bytes, fatal (2), `handshake_failure` (40).
            stream.write_all(&[21, 3, 3, 0, 2, 2, 40]).await.unwrap();
        }
    });
    let careless = TlsConfig { insecure_skip_verify: true, ..TlsConfig::default() };
    let message = echoed(&client(with_tls(careless)), get(&url)).await.unwrap_err().to_string();
    assert!(message.contains("only cipher suites in CBC mode"), "{message}");
}

#[tokio::test]
async fn the_first_message_of_a_handshake_is_small() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}/", listener.local_addr().unwrap());
    let read_length = async {
        // RFC 8446: a record begins with its type, a version of two bytes, and its length.
        let mut header = [0; 5];
        listener.accept().await.unwrap().0.read_exact(&mut header).await.unwrap();
        u16::from_be_bytes([header[3], header[4]])
    };
    let client = client(with_tls(TlsConfig { insecure_skip_verify: true, ..TlsConfig::default() }));
    let (length, _) = tokio::join!(read_length, echoed(&client, get(&url)));
    assert!(length <= 512, "the ClientHello has {length} bytes");
}

#[tokio::test]
async fn clients_send_their_certificates() {
    let tasks = Tasks::new();
    let authority = authority("localhost");
    let (cert, key) = authority.issue("client");
    let server = server(&authority.cert, &authority.key, Some(&authority.pem));
    let port = serve(&tasks, Some(server)).await.rsplit(':').next().unwrap().to_owned();
    let url = format!("https://localhost:{port}/");
    let ca = Some(Source::Text(authority.pem.clone()));
    let identity = Some((Source::Text(cert), Source::Text(key.serialize_pem())));
    let known = TlsConfig { ca: ca.clone(), identity, ..TlsConfig::default() };
    echoed(&client(with_tls(known)), get(&url)).await.unwrap();
    let unknown = TlsConfig { ca, ..TlsConfig::default() };
    echoed(&client(with_tls(unknown)), get(&url)).await.unwrap_err();
}

#[tokio::test]
async fn a_client_certificate_of_version_1_is_used_with_its_own_key() {
    let tasks = Tasks::new();
    let authority = authority("localhost");
    let (cert, key) = authority.issue("client");
    let mut der = CertificateDer::from_pem_slice(cert.as_bytes()).unwrap().to_vec();
    // RFC 5280, 4.1: the field [0] has an INTEGER of one byte, which is 2 for version 3.
    let version = der.windows(5).position(|bytes| bytes == [0xa0, 3, 2, 1, 2]).unwrap() + 4;
    der[version] = 0;
    let encoded = base64::Engine::encode(&base64::prelude::BASE64_STANDARD, der);
    let cert = format!("-----BEGIN CERTIFICATE-----\n{encoded}\n-----END CERTIFICATE-----\n");
    let url = format!("https://{}/", serve(&tasks, Some(authority.server())).await);
    let settings = |key: &KeyPair| {
        let identity = Some((Source::Text(cert.clone()), Source::Text(key.serialize_pem())));
        with_tls(TlsConfig { insecure_skip_verify: true, identity, ..TlsConfig::default() })
    };
    let ask = async |key| echoed(&HttpClient::new(settings(key), Clock::system())?, get(&url)).await;
    ask(&key).await.unwrap();
    let error = ask(&authority.key).await.unwrap_err().to_string();
    assert!(error.contains("private key does not match public key"), "{error}");
}

/// A server that answers with the HTTP version of the request.
async fn serve_versions(tasks: &Tasks, authority: &Authority) -> String {
    let mut config = ServerConfig::clone(&authority.server());
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let connections = tasks.clone();
    tasks.spawn_until_stopped("server", async move {
        while let Ok((stream, _)) = listener.accept().await {
            let acceptor = acceptor.clone();
            connections.spawn_until_stopped("connection", async move {
                let stream = TokioIo::new(acceptor.accept(stream).await.unwrap());
                let answer = service_fn(|request: hyper::Request<_>| async move {
                    let version = format!("{:?}", request.version());
                    let _: hyper::body::Incoming = request.into_body();
                    Ok::<_, Infallible>(hyper::Response::new(http_body_util::Full::new(Bytes::from(version))))
                });
                let _ = auto::Builder::new(TokioExecutor::new()).serve_connection(stream, answer).await;
            });
        }
    });
    format!("https://localhost:{port}/")
}

#[tokio::test]
async fn http_version_is_negotiated() {
    let tasks = Tasks::new();
    let authority = authority("localhost");
    let url = serve_versions(&tasks, &authority).await;
    for (enable_http2, version) in [(true, "HTTP/2.0"), (false, "HTTP/1.1")] {
        let tls = TlsConfig { ca: Some(Source::Text(authority.pem.clone())), ..TlsConfig::default() };
        let client = client(HttpClientConfig { tls, enable_http2, ..HttpClientConfig::default() });
        for _ in 0..2 {
            assert_eq!(echoed(&client, get(&url)).await.unwrap(), version);
        }
    }
}

#[tokio::test]
async fn files_of_authorities_are_read_again() {
    let tasks = Tasks::new();
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ca.pem");
    let one = authority("localhost");
    let two = authority("localhost");
    fs::write(&path, &one.pem).unwrap();
    let address = serve(&tasks, Some(two.server())).await;
    let url = format!("https://localhost:{}/", address.rsplit(':').next().unwrap());
    let client = client(with_tls(TlsConfig { ca: Some(Source::File(path.clone())), ..TlsConfig::default() }));
    let error = echoed(&client, get(&url)).await.unwrap_err();
    assert!(matches!(error, HttpError::Tls { .. }), "{error}");
    assert_eq!(error.class(), ErrorClass::Setup);
    fs::write(&path, &two.pem).unwrap();
    echoed(&client, get(&url)).await.unwrap();
}

#[test]
fn settings_are_checked_at_once() {
    let check = |tls: TlsConfig| HttpClient::new(with_tls(tls), Clock::system()).unwrap_err().to_string();
    let text = |text: &str| Some(Source::Text(text.to_owned()));
    let message = "tls settings: unable to use specified CA cert: no certificate in it";
    assert_eq!(check(TlsConfig { ca: text("nonsense"), ..TlsConfig::default() }), message);
    let message = "tls settings: only TLS 1.2 and 1.3 are spoken, and neither is allowed";
    assert_eq!(check(TlsConfig { max_version: Some(TlsVersion::Tls11), ..TlsConfig::default() }), message);
    for (url, message) in [
        ("ftp://proxy", "proxy: unsupported scheme \"ftp\" in proxy_url"),
        ("http://[", "proxy: parse proxy_url: invalid authority"),
    ] {
        let proxy = Proxy::Url { url: url.to_owned(), no_proxy: String::new(), connect_headers: Vec::new() };
        let config = HttpClientConfig { proxy, ..HttpClientConfig::default() };
        assert_eq!(HttpClient::new(config, Clock::system()).unwrap_err().to_string(), message);
    }
    let file = Some(Source::File(Path::new("/nowhere").to_owned()));
    client(with_tls(TlsConfig { ca: file, ..TlsConfig::default() }));
}

fn through(url: String, no_proxy: &str) -> HttpClient {
    let proxy = Proxy::Url { url, no_proxy: no_proxy.to_owned(), connect_headers: Vec::new() };
    client(HttpClientConfig { proxy, ..HttpClientConfig::default() })
}

#[tokio::test]
async fn plain_requests_have_absolute_urls_for_proxies() {
    let tasks = Tasks::new();
    let address = serve(&tasks, None).await;
    let client = through(format!("http://me:secret@{address}"), "direct.invalid");
    let head = echoed(&client, get("http://far.invalid/x")).await.unwrap();
    let expected =
        "GET http://far.invalid/x HTTP/1.1\r\nproxy-authorization: Basic bWU6c2VjcmV0\r\nhost: far.invalid\r\n\r\n";
    assert_eq!(head, expected);
    let error = echoed(&client, get("http://direct.invalid/")).await.unwrap_err();
    assert!(matches!(error, HttpError::Dial { .. }) && error.is_retryable(), "{error}");
}

#[tokio::test]
async fn tls_requests_go_through_tunnels() {
    let tasks = Tasks::new();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = format!("http://{}", listener.local_addr().unwrap());
    let asked = tasks.spawn("proxy", async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut received = Vec::new();
        while !received.ends_with(b"\r\n\r\n") {
            stream.read_buf(&mut received).await.unwrap();
        }
        stream.write_all(b"HTTP/1.1 403 Forbidden\r\n\r\n").await.unwrap();
        String::from_utf8(received).unwrap()
    });
    let error = echoed(&through(proxy, ""), get("https://far.invalid/x")).await.unwrap_err();
    assert!(matches!(error, HttpError::Tunnel { .. }), "{error}");
    assert!(error.to_string().ends_with("status 403 Forbidden"), "{error}");
    assert!(asked.await.unwrap().starts_with("CONNECT far.invalid:443 HTTP/1.1\r\n"));
}

#[tokio::test]
async fn requests_go_through_socks() {
    let tasks = Tasks::new();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = format!("socks5://{}", listener.local_addr().unwrap());
    let asked = tasks.spawn("proxy", async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        // RFC 1928: the methods offered, then what to connect to: command 1, a name (3) with its length, and a port.
        let mut greeting = [0; 3];
        stream.read_exact(&mut greeting).await.unwrap();
        stream.write_all(&[5, 0]).await.unwrap();
        let mut request = [0; 4 + 1 + "far.invalid".len() + 2];
        stream.read_exact(&mut request).await.unwrap();
        stream.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await.unwrap();
        echo(stream).await;
        request
    });
    let client = through(proxy, "");
    let head = echoed(&client, get("http://far.invalid/x")).await.unwrap();
    assert_eq!(head, "GET /x HTTP/1.1\r\nhost: far.invalid\r\n\r\n");
    drop(client);
    let request = asked.await.unwrap();
    assert_eq!(
        (&request[..5], &request[5..16], &request[16..]),
        (&[5, 1, 0, 3, 11][..], &b"far.invalid"[..], &[0, 80][..])
    );
}

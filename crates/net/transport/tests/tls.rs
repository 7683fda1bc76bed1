//! Connections between processes with and without certificates.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::path::Path;
use std::sync::Arc;

use rcgen::{CertificateParams, IsCa, Issuer, KeyPair, SanType};
use stdx::{Classified, Clock, ErrorClass, Tasks};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tonic::Status;
use tonic::body::Body;
use tonic::service::Routes;
use tower::ServiceExt;
use transport::{
    Certified, Client, ClusterTls, Io, MemoryNet, Net, Nodes, Peer, RequestIdentity, Role, RpcError, SharedPort,
    TlsFiles, TlsNet, Uplink, WebPort,
};

/// An authority, and the folder with the files of the certificates that it has signed.
struct Authority {
    folder: TempDir,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        std::fs::write(folder.path().join("ca.pem"), params.self_signed(&key).unwrap().pem()).unwrap();
        Self { folder, issuer: Issuer::new(params, key) }
    }

    /// Makes a certificate with URIs that are separated by spaces.
    fn sign(&self, uris: &str) -> TlsFiles {
        self.sign_until(4000, uris)
    }

    fn sign_until(&self, year: i32, uris: &str) -> TlsFiles {
        let mut params = CertificateParams::default();
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        params.subject_alt_names.extend(uris.split(' ').map(|uri| SanType::URI(uri.try_into().unwrap())));
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        let path = |ending: &str| self.folder.path().join(format!("{}{ending}", uris.replace([':', '?', '/'], "-")));
        std::fs::write(path(".pem"), certificate.pem()).unwrap();
        std::fs::write(path("-key.pem"), key.serialize_pem()).unwrap();
        TlsFiles {
            revoked: None,
            certificate: path(".pem"),
            key: path("-key.pem"),
            authority: self.folder.path().join("ca.pem"),
        }
    }
}

fn with_tls(net: &MemoryNet, files: TlsFiles, is_required: bool) -> Arc<dyn Net> {
    let tls = ClusterTls::load(files, is_required).unwrap();
    Arc::new(TlsNet::new(Arc::new(net.clone()), tls, Clock::system()))
}

/// Sends a byte each way. Returns what the server knows of the client; `None` if no connection came about.
async fn meet(server: &Arc<dyn Net>, client: &Arc<dyn Net>) -> Option<Peer> {
    let mut listener = server.listen("server").await.unwrap();
    let connecting = async {
        let mut io: Io = client.connect("server").await.ok()?;
        io.write_all(b"PRI").await.ok()?;
        io.flush().await.ok()?;
        io.read_u8().await.ok()
    };
    let accepting = async {
        let mut io = listener.accept().await.ok()?;
        let mut first = [0; 3];
        io.read_exact(&mut first).await.ok()?;
        // No byte is lost by looking at the first one. A server without TLS receives the client's handshake instead.
        (&first == b"PRI").then_some(())?;
        io.write_all(b"x").await.ok()?;
        io.flush().await.ok()?;
        Some(io.peer().clone())
    };
    let clock = Clock::system();
    let (answer, peer) = tokio::join!(clock.timeout(std::time::Duration::from_secs(60), connecting), async {
        clock.timeout(std::time::Duration::from_secs(60), accepting).await.flatten()
    });
    answer.flatten().and(peer)
}

#[tokio::test(start_paused = true)]
async fn processes_with_and_without_certificates_work_together_unless_tls_is_required() {
    let net = MemoryNet::default();
    let authority = Authority::new();
    let plain: Arc<dyn Net> = Arc::new(net.clone());
    let node = || authority.sign("ringwood:ingester");
    let scraper = || authority.sign("ringwood:scraper?ring=east");
    let optional = with_tls(&net, node(), false);
    let required = with_tls(&net, node(), true);
    let client = with_tls(&net, scraper(), false);
    let strict = with_tls(&net, scraper(), true);

    for server in [&optional, &required] {
        let Some(Peer::Certified(certified)) = meet(server, &client).await else { panic!("it has a certificate") };
        assert_eq!(certified.key_hash().len(), 64);
        let unnamed = Certified::clone(&certified).named(String::new()).with_key_hash(String::new());
        assert_eq!(unnamed, Certified::from_uris(["ringwood:scraper?ring=east"].into_iter()).unwrap());
        assert_ne!(unnamed, *certified);
    }
    assert!(matches!(meet(&optional, &plain).await, Some(Peer::Unknown)));
    assert!(meet(&required, &plain).await.is_none());
    assert!(meet(&plain, &strict).await.is_none());
}

#[tokio::test(start_paused = true)]
async fn an_uplink_connects_directly_if_its_proxy_fails() {
    let authority = Authority::new();
    let (direct, proxy) = (MemoryNet::default(), MemoryNet::default());
    let gateway = with_tls(&direct, authority.sign("ringwood:gateway"), true);
    let edge = |direct: Option<Arc<dyn Net>>| -> Arc<dyn Net> {
        let uplink = Uplink::through(Arc::new(proxy.clone()), direct, Clock::system());
        let tls = ClusterTls::load(authority.sign("ringwood:scraper?ring=east"), false).unwrap();
        Arc::new(TlsNet::new(Arc::new(uplink), tls, Clock::system()))
    };
    let with_both = || edge(Some(Arc::new(direct.clone())));
    assert!(meet(&gateway, &with_both()).await.is_some(), "the proxy refuses");
    assert!(meet(&gateway, &edge(None)).await.is_none());

    let silent = proxy.listen("server").await.unwrap();
    assert!(meet(&gateway, &with_both()).await.is_some(), "the tunnel leads nowhere");
    drop(silent);

    let intercepting = with_tls(&proxy, Authority::new().sign("ringwood:gateway"), true);
    let mut listener = intercepting.listen("server").await.unwrap();
    let edge = with_both();
    tokio::select! {
        _ = listener.accept() => panic!("the edge has accepted a certificate of another authority"),
        peer = meet(&gateway, &edge) => assert!(matches!(peer, Some(Peer::Certified(_)))),
    }
}

#[tokio::test(start_paused = true)]
async fn a_proxy_that_closes_its_tunnels_gets_no_plain_text_and_does_not_keep_an_edge() {
    let (direct, proxy) = (MemoryNet::default(), MemoryNet::default());
    let uplink = || Uplink::through(Arc::new(proxy.clone()), Some(Arc::new(direct.clone())), Clock::system());
    let mut tunnels = proxy.listen("server").await.unwrap();
    let closing = async {
        while let Ok(mut tunnel) = tunnels.accept().await {
            // The client may have closed the tunnel already.
            drop(tunnel.read_u8().await);
        }
    };
    let connecting = async {
        let tls = ClusterTls::load(Authority::new().sign("ringwood:scraper?ring=east"), false).unwrap();
        assert!(TlsNet::new(Arc::new(uplink()), tls, Clock::system()).connect("server").await.is_err());

        let plain: Arc<dyn Net> = Arc::new(uplink());
        assert!(plain.connect("server").await.is_ok(), "the proxy accepts while the gateway is down");
        let gateway: Arc<dyn Net> = Arc::new(direct.clone());
        assert!(meet(&gateway, &plain).await.is_some());
    };
    tokio::select! {
        () = closing => panic!("the proxy has stopped"),
        () = connecting => {}
    }
}

#[tokio::test(start_paused = true)]
async fn only_certificates_of_the_authority_with_the_right_role_are_accepted() {
    let net = MemoryNet::default();
    let authority = Authority::new();
    let node = with_tls(&net, authority.sign("ringwood:ingester"), true);
    let scraper = with_tls(&net, authority.sign("ringwood:scraper"), true);
    assert!(meet(&scraper, &node).await.is_none(), "a scraper can't act as an ingester");
    let stranger = with_tls(&net, Authority::new().sign("ringwood:ingester"), true);
    assert!(meet(&node, &stranger).await.is_none());
    let unnamed = ClusterTls::load(authority.sign("https://example.org"), true);
    assert!(unnamed.err().unwrap().to_string().contains("has no URI such as ringwood:ingester"));
}

#[tokio::test(start_paused = true)]
async fn a_ruler_is_known_by_its_own_uri_and_by_the_issued_ones() {
    let net = MemoryNet::default();
    let authority = Authority::new();
    let node = with_tls(&net, authority.sign("ringwood:ingester"), true);
    let expected = Certified::from_uris(["ringwood:querier", "ringwood:scraper?ring=_rulers"].into_iter()).unwrap();
    for uris in ["ringwood:ruler", "urn:ringwood:ruler", &Certified::uris(&[Role::Ruler], "", &[]).join(" ")] {
        let ruler = with_tls(&net, authority.sign(uris), true);
        let Some(Peer::Certified(certified)) = meet(&node, &ruler).await else { panic!("{uris} is refused") };
        assert_eq!(Certified::clone(&certified).named(String::new()).with_key_hash(String::new()), expected, "{uris}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_revoked_ring_loses_its_open_connections_and_gets_no_new_ones() {
    let net = MemoryNet::default();
    let authority = Authority::new();
    let list = authority.folder.path().join("revoked");
    std::fs::write(&list, "").unwrap();
    let files = TlsFiles { revoked: Some(list.clone()), ..authority.sign("ringwood:ingester") };
    let node = with_tls(&net, files, true);
    let tls = node.tls().unwrap();
    let [east, west] =
        ["east", "west"].map(|ring| with_tls(&net, authority.sign(&format!("ringwood:scraper?ring={ring}")), true));
    let mut listener = node.listen("open").await.unwrap();
    let (client, server) = tokio::join!(east.connect("open"), listener.accept());
    let mut client = client.unwrap();
    let mut server = server.unwrap();
    client.write_all(b"ab").await.unwrap();
    client.flush().await.unwrap();
    tls.check_again();
    assert_eq!(server.read_u8().await.unwrap(), b'a');

    std::fs::write(&list, "ring east\n").unwrap();
    tls.check_again();
    assert!(server.read_u8().await.is_err());
    assert!(meet(&node, &east).await.is_none());
    assert!(meet(&node, &west).await.is_some());

    tls.set_revoked_rings(&["west".to_owned()], &[].into());
    for client in [east, west] {
        let refusal = tokio::select! {
            read = async { client.connect("open").await?.read_u8().await } => read.unwrap_err(),
            _ = listener.accept() => panic!("a revoked ring was accepted"),
        };
        assert!(refusal.to_string().contains("CertificateRevoked"), "{refusal}");
    }
}

#[test]
fn new_files_are_named_in_errors() {
    let files = TlsFiles {
        certificate: Path::new("/nowhere/a.pem").into(),
        key: Path::new("/nowhere/b.pem").into(),
        authority: Path::new("/nowhere/c.pem").into(),
        revoked: None,
    };
    assert!(ClusterTls::load(files, false).err().unwrap().to_string().starts_with("read /nowhere/a.pem: "));
    assert_eq!("operator".parse(), Ok(Role::Operator));
}

/// Sends a request. Any response counts as a success.
async fn call(client: Client) -> Result<(), ErrorClass> {
    send(client).await.map_err(|error| error.class())
}

async fn send(client: Client) -> Result<(), RpcError> {
    let request = http::Request::post("/ringwood.peer.v1.Peer/Read").body(Body::empty()).unwrap();
    client.oneshot(request).await.map(drop).map_err(|error| RpcError::from(Status::from_error(error)))
}

#[tokio::test(start_paused = true)]
async fn an_error_says_which_side_does_not_trust_the_other() {
    let net = MemoryNet::default();
    let authority = Authority::new();
    let other = Authority::new();
    let tasks = Tasks::new();
    let listener = with_tls(&net, authority.sign("ringwood:ingester"), true).listen("server").await.unwrap();
    transport::serve(listener, Routes::default(), RequestIdentity::new(), &Clock::system(), &tasks);
    for (signer, trusted, expected) in
        [(&authority, &other, "this process does not trust"), (&other, &authority, "the peer does not trust")]
    {
        let files =
            TlsFiles { authority: trusted.sign("ringwood:querier").authority, ..signer.sign("ringwood:operator") };
        let nodes = Nodes::new(with_tls(&net, files, true), RequestIdentity::new());
        let error = send(nodes.client_at("server")).await.unwrap_err();
        assert!(error.message.ends_with(expected), "{error}");
        assert_eq!(error.class(), ErrorClass::Setup);
    }
}

#[tokio::test(start_paused = true)]
async fn an_expired_certificate_on_either_side_is_no_outage() {
    let net = MemoryNet::default();
    let authority = Authority::new();
    let tasks = Tasks::new();
    let valid = with_tls(&net, authority.sign("ringwood:ingester"), true);
    let expired = with_tls(&net, authority.sign_until(2001, "ringwood:gateway"), true);
    for (address, server) in [("valid", &valid), ("expired", &expired)] {
        let listener = server.listen(address).await.unwrap();
        transport::serve(listener, Routes::default(), RequestIdentity::new(), &Clock::system(), &tasks);
    }
    let client = |net: &Arc<dyn Net>, address| Nodes::new(net.clone(), RequestIdentity::new()).client_at(address);
    assert_eq!(call(client(&valid, "valid")).await, Ok(()));
    assert_eq!(call(client(&valid, "expired")).await, Err(ErrorClass::Setup));
    assert_eq!(call(client(&expired, "valid")).await, Err(ErrorClass::Setup));
    assert_eq!(call(client(&valid, "absent")).await, Err(ErrorClass::Unavailable));
}

#[tokio::test(start_paused = true)]
async fn a_client_without_a_certificate_gets_the_reason_although_its_request_is_late() {
    let net = MemoryNet::default();
    let authority = Authority::new();
    let tasks = Tasks::new();
    let clock = Clock::system();
    let listener = with_tls(&net, authority.sign("ringwood:ingester"), true).listen("server").await.unwrap();
    transport::serve(listener, Routes::default(), RequestIdentity::new(), &clock, &tasks);

    let (mut client, connection) = h2::client::handshake(net.connect("server").await.unwrap()).await.unwrap();
    let connection = tasks.spawn("connection", connection);
    clock.sleep(std::time::Duration::from_secs(1)).await;
    let (response, _) = client.send_request(http::Request::post("http://server/").body(()).unwrap(), true).unwrap();
    assert_eq!(response.await.unwrap_err().reason(), Some(h2::Reason::INADEQUATE_SECURITY));
    assert!(clock.timeout(std::time::Duration::from_secs(10), connection).await.is_some(), "the server closes it");

    let client = Nodes::new(Arc::new(net.clone()), RequestIdentity::new()).client_at("server");
    assert_eq!(call(client).await, Err(ErrorClass::Setup));
}

#[tokio::test(start_paused = true)]
async fn a_web_port_takes_calls_with_certificates_beside_other_connections() {
    let net = MemoryNet::default();
    let authority = Authority::new();
    let tasks = Tasks::new();
    let plain: Arc<dyn Net> = Arc::new(net.clone());
    let port = |own| WebPort::new(plain.clone(), &Nodes::new(own, RequestIdentity::new()), Clock::system());
    let scraper = port(with_tls(&net, authority.sign("ringwood:scraper?ring=east"), false));
    let SharedPort { mut http, grpc } = scraper.share(net.listen("web").await.unwrap()).unwrap();
    transport::serve(grpc, Routes::default(), RequestIdentity::new(), &Clock::system(), &tasks);
    tasks.spawn_until_stopped("echo", async move {
        loop {
            let (mut reader, mut writer) = tokio::io::split(http.accept().await.unwrap());
            tokio::io::copy(&mut reader, &mut writer).await.unwrap();
        }
    });

    let querier = port(with_tls(&net, authority.sign("ringwood:querier"), false));
    assert_eq!(call(querier.client("web", "east")).await, Ok(()));
    assert_eq!(call(querier.client("web", "west")).await, Err(ErrorClass::Setup), "the server is of another ring");
    assert!(call(port(plain.clone()).client("web", "east")).await.is_err(), "plain text is never optional here");

    let mut other = net.connect("web").await.unwrap();
    other.write_all(b"GET\0").await.unwrap();
    let mut echo = [1; 4];
    other.read_exact(&mut echo).await.unwrap();
    assert_eq!(&echo, b"GET\0");
}

#[tokio::test(start_paused = true)]
async fn a_web_port_without_a_certificate_closes_connections_that_stall_before_http2() {
    let net: Arc<dyn Net> = Arc::new(MemoryNet::default());
    let clock = Clock::system();
    let tasks = Tasks::new();
    let port = WebPort::new(net.clone(), &Nodes::new(net.clone(), RequestIdentity::new()), clock.clone());
    let SharedPort { mut http, grpc } = port.share(net.listen("web").await.unwrap()).unwrap();
    transport::serve(grpc, Routes::default(), RequestIdentity::new(), &clock, &tasks);
    tasks.spawn_until_stopped("http", async move {
        loop {
            let mut connection = http.accept().await.unwrap();
            connection.read_u8().await.unwrap_err();
        }
    });

    let mut stalled = net.connect("web").await.unwrap();
    stalled.write_all(b"\0ringwood 1 tcp\r\n\r\nPRI").await.unwrap();
    let mut received = Vec::new();
    let closed = clock.timeout(std::time::Duration::from_secs(10), stalled.read_to_end(&mut received)).await;
    assert!(closed.is_some());
    assert_eq!(call(port.client("web", "")).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_server_limits_its_connections_and_stops_without_waiting_for_idle_ones() {
    let net: Arc<dyn Net> = Arc::new(MemoryNet::default());
    let clock = Clock::system();
    let tasks = Tasks::new();
    let port = || WebPort::new(net.clone(), &Nodes::new(net.clone(), RequestIdentity::new()), clock.clone());
    let SharedPort { mut http, grpc } = port().share(net.listen("web").await.unwrap()).unwrap();
    let limits = transport::ServerLimits { grace: std::time::Duration::from_secs(5), max_connections: 1 };
    transport::serve_within(limits, grpc, Routes::default(), RequestIdentity::new(), &clock, &tasks);
    tasks.spawn_until_stopped("http", async move {
        loop {
            http.accept().await.unwrap().read_u8().await.unwrap_err();
        }
    });

    let first = port();
    assert_eq!(call(first.client("web", "")).await, Ok(()));
    assert_ne!(clock.timeout(limits.grace, call(port().client("web", ""))).await, Some(Ok(())));
    drop(first);
    let second = port();
    assert_eq!(call(second.client("web", "")).await, Ok(()));

    tasks.stop();
    assert!(clock.timeout(limits.grace / 2, tasks.wait()).await.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_revoked_site_connects_seldom_and_knows_why_also_after_its_certificate_has_expired() {
    for year in [4000, 2000] {
        let (authority, net, clock) = (Authority::new(), MemoryNet::default(), Clock::system());
        let gateway = with_tls(&net, authority.sign("ringwood:gateway"), true);
        gateway.tls().unwrap().set_revoked_rings(&["sold".to_owned()], &[].into());
        let mut listener = gateway.listen("gateway").await.unwrap();
        let mut balancer = net.listen("balancer").await.unwrap();
        let tls = ClusterTls::load(authority.sign_until(year, "ringwood:scraper?ring=sold"), true).unwrap();
        let uplink = Arc::new(Uplink::direct(Arc::new(net.clone()), clock.clone()));
        let nodes = Nodes::new(Arc::new(TlsNet::new(uplink, tls, clock.clone())), RequestIdentity::new());
        let mut connections = 0;
        let passing = async {
            while let Ok(mut site) = balancer.accept().await {
                connections += 1;
                // Either side may close first.
                drop(tokio::io::copy_bidirectional(&mut site, &mut net.connect("gateway").await.unwrap()).await);
            }
        };
        let calling = async {
            for _ in 0..300 {
                let error = send(nodes.client_at("balancer")).await.unwrap_err();
                assert!(error.class() == ErrorClass::Setup && error.message.contains("CertificateRevoked"), "{error}");
                clock.sleep(std::time::Duration::from_secs(1)).await;
            }
        };
        tokio::select! {
            () = calling => {}
            () = passing => panic!("the balancer has stopped"),
            _ = listener.accept() => panic!("a revoked ring was accepted"),
        }
        assert!((10..25).contains(&connections), "{connections}");
    }
}

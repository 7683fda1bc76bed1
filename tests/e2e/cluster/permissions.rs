//! Calls every gRPC method of an ingester and of a gateway without a certificate, and with wrong ones.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use processes::free_ports;
use prost::Message;
use proto::{entry, gateway, ingest, meta};
use transport::{ClusterTls, METHODS, Net, Role, TcpNet, TlsFiles, TlsNet};

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::get;
use crate::rings::certificate;
use crate::running::Running;

pub(crate) const PERMISSION_DENIED: u32 = 7;
/// The flag for compression and the length, before each message.
pub(crate) const GRPC_PREFIX_BYTES: usize = 5;

/// The gRPC status of a call; `None` if the connection is refused. `client` is the path of a certificate without its extension.
fn call(folder: &Path, port: u16, client: Option<&str>, method: &str, message: &[u8]) -> Option<u32> {
    call_for_reply(folder, port, client, method, message).map(|(status, _)| status)
}

/// The status of a call with a valid certificate. A server that stalls closes the connection when the handshake times out.
fn status_of(folder: &Path, port: u16, client: &str, method: &str, message: &[u8]) -> u32 {
    wait_until("the connection is accepted", TIMEOUT, || call(folder, port, Some(client), method, message))
}

/// Like [`call`], with the first reply.
fn call_for_reply(
    folder: &Path,
    port: u16,
    client: Option<&str>,
    method: &str,
    message: &[u8],
) -> Option<(u32, Bytes)> {
    let mut net: Arc<dyn Net> = Arc::new(TcpNet);
    if let Some(name) = client {
        let [certificate, key] = ["", "-key"].map(|suffix| folder.join(format!("{name}{suffix}.pem")));
        let tls =
            ClusterTls::load(TlsFiles { revoked: None, certificate, key, authority: folder.join("ca.pem") }, true)
                .unwrap();
        net = Arc::new(TlsNet::new(net, tls, stdx::Clock::system()));
    }
    call_over(&*net, port, method, message)
}

/// The status and the first reply of a call over a new connection; `None` if that is refused.
pub(crate) fn call_over(net: &dyn Net, port: u16, method: &str, message: &[u8]) -> Option<(u32, Bytes)> {
    let calling = async {
        let address = format!("127.0.0.1:{port}");
        let (sender, connection) = h2::client::handshake(net.connect(&address).await.ok()?).await.ok()?;
        tokio::select! {
            status = exchange(sender, format!("http://{address}/{method}"), message) => status,
            Err(_) = connection => None,
        }
    };
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(calling)
}

async fn exchange(mut sender: h2::client::SendRequest<Bytes>, url: String, message: &[u8]) -> Option<(u32, Bytes)> {
    let request = http::Request::post(url).header("content-type", "application/grpc").body(()).unwrap();
    let (response, mut stream) = sender.send_request(request, false).ok()?;
    stream.send_data([&[0][..], &(message.len() as u32).to_be_bytes(), message].concat().into(), true).ok()?;
    let (head, mut body) = response.await.ok()?.into_parts();
    let status = |headers: &http::HeaderMap| headers.get("grpc-status")?.to_str().ok()?.parse().ok();
    if let Some(status) = status(&head.headers) {
        return Some((status, Bytes::new()));
    }
    // A stream of replies may never end: the first one shows that the call is allowed.
    match body.data().await {
        Some(reply) => Some((0, reply.unwrap_or_default())),
        None => Some((status(&body.trailers().await.ok()??)?, Bytes::new())),
    }
}

/// Calls that write for a ring and a tenant.
fn writes(ring: &str, tenant: &str) -> [(&'static str, Vec<u8>); 3] {
    let ring = || ring.to_owned();
    let name = || "scraper".to_owned();
    let record = entry::Record { ring: ring(), tenant: tenant.to_owned(), ..Default::default() };
    let append = ingest::AppendRequest { shard: 1, records: vec![record], ..Default::default() };
    let lease = meta::LeaseRequest { ring: ring(), name: name(), ..Default::default() };
    let leave = meta::LeaveRequest { ring: ring(), name: name(), incarnation: 0 };
    [
        ("ringwood.ingest.v1.Ingest/Append", append.encode_to_vec()),
        ("ringwood.meta.v1.Meta/Lease", lease.encode_to_vec()),
        ("ringwood.meta.v1.Meta/Leave", leave.encode_to_vec()),
    ]
}

#[test]
fn every_method_needs_a_certificate_for_its_role_ring_and_tenant() {
    let folder = tempfile::tempdir().unwrap();
    let ports = free_ports(4);
    let folder = folder.path();
    let start = |role: &str, grpc: u16, web: u16, more: &[&str]| {
        let mut flags = certificate(folder, role, &[role]);
        flags.extend([format!("--role={role}"), format!("--cluster.peers=127.0.0.1:{}", ports[0])]);
        flags.extend([
            format!("--grpc.listen-address=127.0.0.1:{grpc}"),
            format!("--web.listen-address=127.0.0.1:{web}"),
        ]);
        flags.extend(more.iter().chain(&["--cluster.tls=required"]).map(|flag| (*flag).to_owned()));
        fs::create_dir(folder.join(role)).unwrap();
        let running = Running::ringwood(&folder.join(role), &flags);
        wait_until("the process is ready", TIMEOUT, || get(web, "/-/ready").filter(|(status, _)| *status == 200));
        running
    };
    let alone = ["--cluster.bootstrap-expect=1", "--shards=1", "--replication-factor=1", "--bucket.url=memory://"];
    let _processes = [start("ingester", ports[0], ports[2], &alone), start("gateway", ports[1], ports[3], &[])];
    certificate(folder, "west", &["scraper", "--ring=west", "--tenant=team-a"]);
    certificate(folder, "querier", &["querier"]);
    certificate(&folder.join("other"), "stranger", &["ingester", "operator"]);

    for port in [ports[0], ports[1]] {
        let is_denied = |client, (method, message): &(&str, Vec<u8>)| {
            status_of(folder, port, client, method, message) == PERMISSION_DENIED
        };
        for (method, roles) in METHODS {
            assert_eq!(call(folder, port, None, method, &[]), None, "{method} without a certificate");
            assert_eq!(
                call(folder, port, Some("other/stranger"), method, &[]),
                None,
                "{method} with another authority"
            );
            for (client, role) in [("west", Role::Scraper), ("querier", Role::Querier)] {
                assert!(roles.contains(&role) || is_denied(client, &(method, Vec::new())), "{method} as {client}");
            }
        }
        assert!(writes("west", "team-a").iter().all(|write| !is_denied("west", write)));
        assert!(writes("east", "team-a").iter().all(|write| is_denied("west", write)));
        assert!(writes("west", "team-a").iter().all(|write| is_denied("querier", write)));
        assert!(writes(transport::QUERIERS, "")[1..].iter().all(|lease| is_denied("west", lease)));
        // A record of another tenant is refused by itself, so that the stream goes on.
        let [(method, append), ..] = writes("west", "team-b");
        let answer = wait_until("the shard answers", TIMEOUT, || {
            let (_, reply) = call_for_reply(folder, port, Some("west"), method, &append)?;
            // There is no reply while the shard has no leader.
            match ingest::AppendReply::decode(reply.get(GRPC_PREFIX_BYTES..)?).unwrap().reply? {
                ingest::append_reply::Reply::Answer(answer) => answer.records.into_iter().next(),
                _ => None,
            }
        });
        assert_eq!(answer.outcome(), entry::Outcome::Malformed);
        assert!(answer.reason.contains("does not allow tenant \"team-b\""), "{answer:?}");
    }
    let hello = gateway::ScraperHello { ring: "east".to_owned(), name: "scraper".to_owned(), peer_version: 1 };
    let hello = gateway::ScraperMessage { message: Some(gateway::scraper_message::Message::Hello(hello)) };
    let watch = meta::WatchRequest { ring: "east".to_owned(), ..Default::default() };
    for (method, message) in
        [("gateway.v1.Gateway/Serve", hello.encode_to_vec()), ("meta.v1.Meta/Watch", watch.encode_to_vec())]
    {
        let response = status_of(folder, ports[1], "west", &format!("ringwood.{method}"), &message);
        assert_eq!(response, PERMISSION_DENIED, "{method}");
    }
}

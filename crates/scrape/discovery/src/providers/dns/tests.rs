use hickory_resolver::config::{ConnectionConfig, NameServerConfig};
use hickory_resolver::proto::op::{Message, ResponseCode};
use hickory_resolver::proto::rr::Record;
use hickory_resolver::proto::rr::rdata::{A, AAAA, CNAME, MX, NS, SRV};
use stdx::Tasks;
use telemetry::Registry;
use tokio::net::UdpSocket;

use super::*;

fn name(text: &str) -> Name {
    Name::from_ascii(text).unwrap()
}

/// The records of a small zone.
fn records(query: &str, record_type: RecordType) -> Result<Vec<RData>, ResponseCode> {
    let srv = |port, target| RData::SRV(SRV::new(1, 1, port, name(target)));
    Ok(match (query, record_type) {
        ("_http._tcp.example.org.", RecordType::SRV) => vec![srv(81, "b.example.org."), srv(80, "a.example.org.")],
        ("a.example.org.", RecordType::A) => {
            vec![RData::CNAME(CNAME(name("b.example.org."))), RData::A(A::new(192, 0, 2, 1))]
        }
        ("a.example.org.", RecordType::AAAA) => vec![RData::AAAA(AAAA::new(0xfd00, 0, 0, 0, 0, 0, 0, 1))],
        ("example.org.", RecordType::MX) => vec![RData::MX(MX::new(1, name("mx.example.org.")))],
        ("example.org.", RecordType::NS) => vec![RData::NS(NS(name("ns.example.org.")))],
        ("broken.example.org.", _) => return Err(ResponseCode::ServFail),
        ("missing.example.org.", _) => return Err(ResponseCode::NXDomain),
        _ => Vec::new(),
    })
}

/// Starts a DNS server, and returns the settings that lead to it.
async fn start(tasks: &Tasks) -> ResolverConfig {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    tasks.spawn_until_stopped("dns", async move {
        let mut buffer = [0; 4096];
        while let Ok((length, client)) = socket.recv_from(&mut buffer).await {
            let request = Message::from_vec(&buffer[..length]).unwrap();
            let query = request.queries[0].clone();
            let mut response = Message::response(request.metadata.id, request.metadata.op_code);
            response.add_query(query.clone());
            match records(&query.name().to_string(), query.query_type()) {
                Ok(records) => records.into_iter().for_each(|data| {
                    response.add_answer(Record::from_rdata(query.name().clone(), 60, data));
                }),
                Err(code) => response.metadata.response_code = code,
            }
            socket.send_to(&response.to_vec().unwrap(), client).await.unwrap();
        }
    });
    let mut connection = ConnectionConfig::udp();
    connection.port = address.port();
    ResolverConfig::from_name_servers(vec![NameServerConfig::new(address.ip(), true, vec![connection])])
}

fn show(groups: &[TargetGroup]) -> Vec<String> {
    groups.iter().flat_map(|group| &group.targets).map(|target| target.to_string().replace("__meta_dns_", "")).collect()
}

#[tokio::test]
async fn records_become_targets() {
    let tasks = Tasks::new();
    let servers = start(&tasks).await;
    let find = async |record_type, names: &[&str]| {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        let config = DnsConfig { names, record_type, port: 9100, refresh_interval: Duration::from_secs(30) };
        Lookups::new(config, Some(servers.clone()), Metrics::register(&Registry::new())).refresh().await
    };
    let found = find(DnsRecordType::Srv, &["_http._tcp.example.org", "missing.example.org"]).await.unwrap();
    assert_eq!(found.len(), 2);
    assert_eq!(
        show(&found),
        [
            r#"{__address__="a.example.org:80", name="_http._tcp.example.org", srv_record_port="80", srv_record_target="a.example.org."}"#,
            r#"{__address__="b.example.org:81", name="_http._tcp.example.org", srv_record_port="81", srv_record_target="b.example.org."}"#,
        ]
    );
    let a = find(DnsRecordType::A, &["a.example.org"]).await.unwrap();
    assert_eq!(show(&a), [r#"{__address__="192.0.2.1:9100", name="a.example.org"}"#]);
    let aaaa = find(DnsRecordType::Aaaa, &["a.example.org"]).await.unwrap();
    assert_eq!(show(&aaaa), [r#"{__address__="[fd00::1]:9100", name="a.example.org"}"#]);
    let mx = find(DnsRecordType::Mx, &["example.org"]).await.unwrap();
    let expected = r#"{__address__="mx.example.org:9100", mx_record_target="mx.example.org.", name="example.org"}"#;
    assert_eq!(show(&mx), [expected]);
    let ns = find(DnsRecordType::Ns, &["example.org"]).await.unwrap();
    let expected = r#"{__address__="ns.example.org:9100", name="example.org", ns_record_target="ns.example.org."}"#;
    assert_eq!(show(&ns), [expected]);

    let partial = find(DnsRecordType::A, &["broken.example.org", "a.example.org"]).await.unwrap();
    assert_eq!(partial.iter().map(|group| group.source.as_str()).collect::<Vec<_>>(), ["a.example.org"]);
    let error = find(DnsRecordType::A, &["broken.example.org"]).await.unwrap_err().to_string();
    assert!(error.starts_with("look up broken.example.org: "), "{error}");
}

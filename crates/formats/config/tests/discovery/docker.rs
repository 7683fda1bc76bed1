//! Docker.

use serde_json::{Value, json};

use crate::answers::Answers;
use crate::prometheus::Prometheus;
use crate::{compare, complete, configuration, start};

const SETTINGS: &[(&str, &str)] = &[
    ("usual", "filters: [{name: label, values: [a, b]}, {name: status, values: [running]}]"),
    ("all-networks", "match_first_network: false, port: 9100, host_networking_host: host.example.org"),
];

fn container(id: &str, mode: &str, networks: &[(&str, &str, &str)], ports: Value) -> Value {
    let endpoint = |(name, ip, ipv6): &(&str, &str, &str)| {
        ((*name).to_owned(), json!({"NetworkID": format!("id-{name}"), "IPAddress": ip, "GlobalIPv6Address": ipv6}))
    };
    let networks: serde_json::Map<_, _> = networks.iter().map(endpoint).collect();
    json!({
        "Id": id, "Names": [format!("/{id}"), "/other"], "Image": "nginx:1", "ImageID": "sha256:1", "State": "running",
        "Labels": {"com.example/x-y": "z"}, "HostConfig": {"NetworkMode": mode}, "NetworkSettings": {"Networks": networks},
        "Ports": ports,
    })
}

fn network(name: &str) -> Value {
    json!({"Id": format!("id-{name}"), "Name": name, "Scope": "local", "Internal": false, "Ingress": true, "Labels": {"n.x": "y"}})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn targets_are_those_of_prometheus() {
    let ports = json!([
        {"PrivatePort": 80, "PublicPort": 8080, "IP": "0.0.0.0", "Type": "tcp"},
        {"PrivatePort": 443, "Type": "tcp"}, {"PrivatePort": 53, "Type": "udp"},
    ]);
    let two = [("front", "172.18.0.2", ""), ("back", "172.19.0.2", "fd00::2")];
    let containers = json!([
        container("web", "front", &two, ports.clone()),
        container("six", "back", &[("back", "", "fd00::3")], ports),
        container("plain", "unknown", &[("unknown", "172.20.0.2", "")], json!([{"PrivatePort": 53, "Type": "udp"}])),
        container("on-host", "host", &[("host", "", "")], json!([])),
        container("sidecar", "container:web", &[], json!([])),
        container("far", "container:sidecar", &[], json!([])),
        container("lost", "container:missing", &[], json!([])),
        container("none", "none", &[], Value::Null),
    ]);
    let answers = [
        ("/_ping", json!("OK")),
        ("/containers/json", containers),
        ("/networks", json!([network("front"), network("back"), network("host")])),
    ];
    let server = Answers::start(&answers).await;
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("docker.sock");
    server.listen_on(&socket);
    let mut text =
        configuration("docker", &format!("host: 'http://{}', refresh_interval: 1s", server.address), SETTINGS);
    let local = configuration("docker", &format!("host: 'unix://{}'", socket.display()), &[("socket", "port: 81")]);
    text += local.trim_start_matches("scrape_configs:\n");
    let Some(prometheus) = Prometheus::start(folder.path(), &text).await else { return };
    let pools = start(&text);
    let expected = complete(&pools).await;
    assert_eq!(expected.values().map(Vec::len).sum::<usize>(), 8 + 12 + 8);
    compare(&expected, &pools, &prometheus, || ()).await;
}

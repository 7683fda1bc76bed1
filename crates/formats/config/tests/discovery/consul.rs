//! Consul.

use serde_json::{Value, json};

use crate::answers::Answers;
use crate::prometheus::Prometheus;
use crate::{compare, complete, configuration, start};

const SETTINGS: &[(&str, &str)] = &[
    ("all", "token: secret"),
    ("fixed", "services: [web, missing], datacenter: other"),
    ("tagged", "tags: [a], tag_separator: ';'"),
    ("tagged-service", "services: [db], tags: [a], allow_stale: false, node_meta: {x: y}, health_filter: 'a == b'"),
];

fn instance(node: &str, id: &str, address: &str, checks: &[(&str, &str)]) -> Value {
    let checks: Vec<_> = checks.iter().map(|(id, status)| json!({"CheckID": id, "Status": status})).collect();
    json!({
        "Node": {"Node": node, "Address": "10.0.0.1", "Datacenter": "dc1", "Meta": {"consul-version": "1.20"},
            "TaggedAddresses": {"lan": "10.0.0.1", "wan_ipv4": "192.0.2.1"}},
        "Service": {"ID": id, "Service": "web", "Tags": ["a", "b"], "Address": address, "Port": 80, "Meta": {"team.x": "y"},
            "Namespace": "default", "Partition": "default"},
        "Checks": checks,
    })
}

fn answers(is_changed: bool) -> Vec<(&'static str, Value)> {
    let mut web = vec![
        instance("n1", "web-1", "", &[("serfHealth", "passing")]),
        instance("n2", "web-2", "fd00::1", &[("serfHealth", "passing"), ("http", "critical"), ("x", "warning")]),
        instance("n3", "web-3", "10.0.0.3", &[("_node_maintenance", "critical")]),
    ];
    let mut bare = instance("n4", "web-4", "web.example.org", &[]);
    bare["Service"]["Tags"] = Value::Null;
    bare["Node"]["Meta"] = Value::Null;
    web.push(bare);
    let mut services = json!({"web": ["a", "b"], "db": ["a"], "other": []});
    if is_changed {
        web.truncate(1);
        services = json!({"web": ["a"], "other": [], "new": ["a"]});
    }
    vec![
        ("/v1/agent/self", json!({"Config": {"Datacenter": "dc1"}})),
        ("/v1/catalog/services", services),
        ("/v1/health/service/web", web.into()),
        ("/v1/health/service/db", json!([instance("n1", "db", "", &[("x", "warning")])])),
        ("/v1/health/service/other", json!([instance("n1", "other", "", &[("x", "unheard of")])])),
        ("/v1/health/service/new", json!([instance("n9", "new", "", &[])])),
        ("/v1/health/service/missing", json!([])),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn targets_are_those_of_prometheus() {
    let server = Answers::start(&answers(false)).await;
    let text = configuration("consul", &format!("server: '{}', refresh_interval: 1s", server.address), SETTINGS);
    let folder = tempfile::tempdir().unwrap();
    let Some(prometheus) = Prometheus::start(folder.path(), &text).await else { return };
    let pools = start(&text);
    let expected = complete(&pools).await;
    assert_eq!(expected.values().map(Vec::len).sum::<usize>(), 6 + 4 + 5 + 1);
    compare(&expected, &pools, &prometheus, || ()).await;

    server.set(&answers(true));
    let changed = complete(&start(&text)).await;
    assert_eq!(changed.values().map(Vec::len).sum::<usize>(), 3 + 1 + 2);
    compare(&changed, &pools, &prometheus, || ()).await;
}

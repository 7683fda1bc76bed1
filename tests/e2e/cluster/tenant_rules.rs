//! Rules and remote storage of several tenants, over separate processes.

use std::fs;

use fake_kubernetes::FakeKubernetes;
use processes::free_ports;
use serde_json::{Value, json};

use crate::alerts::Monitor;
use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::{get_json, request};
use crate::receiver::Receiver;
use crate::rule_objects::kubeconfig;
use crate::running::Running;

const CONFIG: &str = "/prometheus/config/v1/rules";

fn ask(port: u16, tenant: &str, method: &str, path: &str, body: &str) -> (u16, String) {
    request(port, method, path, &[("X-Scope-OrgID", tenant)], body.as_bytes()).unwrap_or_default()
}

fn json_of(port: u16, tenant: &str, path: &str) -> Value {
    serde_json::from_str(&ask(port, tenant, "GET", path, "").1).unwrap_or_default()
}

fn wait_for_value(port: u16, tenant: &str, metric: &str, expected: &str) {
    wait_until(&format!("{metric} of {tenant} is {expected}"), TIMEOUT, || {
        let found = &json_of(port, tenant, &format!("/api/v1/query?query={metric}"))["data"]["result"];
        (found[0]["value"][1] == expected && found[1].is_null()).then_some(())
    });
}

/// The names of a tenant's groups, and its warnings.
fn groups(port: u16, tenant: &str) -> (Vec<String>, String) {
    let answer = json_of(port, tenant, "/api/v1/rules");
    let groups = answer["data"]["groups"].as_array().into_iter().flatten();
    (groups.map(|group| group["name"].as_str().unwrap().to_owned()).collect(), answer["warnings"].to_string())
}

fn group(name: &str, value: u8) -> Value {
    json!({"name": name, "interval": "1s", "rules": [{"record": name, "expr": format!("vector({value})")}]})
}

#[test]
fn rulers_evaluate_the_stored_groups_and_the_objects_of_tenants() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let server = runtime.block_on(FakeKubernetes::start()).unwrap();
    let object = json!({"metadata": {"namespace": "team-a", "name": "o"}, "spec": {"groups": [group("of_object", 5)]}});
    server.put("/apis/monitoring.coreos.com/v1/prometheusrules", object);
    let fleet = Fleet::start(1);
    let alertmanager = Receiver::start();
    let mut cluster = Cluster::start(&fleet, Options::default());
    fs::write(cluster.path("kubeconfig"), kubeconfig(&server)).unwrap();
    let alerting = format!(
        "alerting: {{alertmanagers: [{{static_configs: [{{targets: ['127.0.0.1:{}']}}]}}]}}",
        alertmanager.port
    );
    fs::write(cluster.path("prometheus.yml"), alerting).unwrap();
    let objects = format!("--kubernetes.rules --kubernetes.kubeconfig={}", cluster.path("kubeconfig").display());
    let of_ruler = format!(
        "--role=ruler --rules.enable-config-api --rules.rings-of-all-tenants --rules.namespace-tenant=team-.*={{namespace}} {objects}"
    );
    let of_ring = format!("--role=scraper --scrape.ring=east --scrape.tenant=team-c {objects}");
    let [api, first, second, ring] = free_ports(4)[..] else { unreachable!("four ports were requested") };
    let of_api = "--role=querier --rules.enable-config-api";
    for (name, port, flags) in
        [("east", ring, &*of_ring), ("api", api, of_api), ("ruler-1", first, &of_ruler), ("ruler-2", second, &of_ruler)]
    {
        cluster.add(name, port, flags.split(' ').map(str::to_owned).collect());
    }
    cluster.wait_until_ready("api");

    // The requests with which Grafana finds out whether it can edit rules.
    let features = |port| get_json(port, "/api/v1/status/buildinfo").unwrap()["data"]["features"].clone();
    assert_eq!([features(api), features(cluster.querier_port)], [json!({"ruler_config_api": "true"}), Value::Null]);
    wait_until("the groups can be read", TIMEOUT, || (ask(api, "team-b", "GET", CONFIG, "").1 == "{}\n").then_some(()));
    assert_eq!(ask(api, "team-a", "GET", "/config/v1/rules/test/test", ""), (404, "group does not exist\n".into()));
    assert_eq!(ask(cluster.querier_port, "team-a", "GET", CONFIG, "").0, 404);

    let namespace = format!("{CONFIG}/a%2Fb");
    let post = |tenant: &str, body: &str| ask(api, tenant, "POST", &namespace, body);
    for (tenant, value) in [("team-a", 1), ("team-b", 2)] {
        let mut stored = group("stored", value);
        stored["rules"].as_array_mut().unwrap().push(json!({"alert": "A", "expr": "stored"}));
        assert_eq!(post(tenant, &stored.to_string()).0, 202);
    }
    assert_eq!(post("team-b", "name: empty").0, 202);
    let (status, why) = post("team-a", "name: stored\nrules: [{record: a, expr: 'b('}]");
    assert!(status == 400 && why.starts_with("2:27: group \"stored\", rule 1"), "{why}");
    assert_eq!([post("team-a|team-b", "name: g").0, post("team-a", &"#".repeat((1 << 20) + 1)).0], [400, 413]);
    let listed = ask(api, "team-b", "GET", CONFIG, "").1;
    assert!(
        listed.starts_with("a/b:\n- name: empty\n  rules: []\n- name: stored\n") && !listed.contains("vector(1)"),
        "{listed}"
    );

    let port = cluster.querier_port;
    for (tenant, metric, value) in [
        ("team-a", "stored", "1"),
        ("team-b", "stored", "2"),
        ("team-a", "of_object", "5"),
        ("team-c", "of_object", "5"),
    ] {
        wait_for_value(port, tenant, metric, value);
    }
    assert_eq!(groups(port, "team-a").0, ["of_object", "stored"]);
    assert!(ask(api, "team-a", "GET", CONFIG, "").1.contains("record: of_object"), "Grafana would show it as deleted");
    assert_eq!(groups(api, "team-b"), (vec!["stored".to_owned()], "null".to_owned()));
    assert_eq!(groups(port, "anonymous"), (Vec::new(), "null".to_owned()));
    let alerts = || json_of(port, "team-b", "/api/v1/alerts")["data"]["alerts"].clone();
    let before = wait_until("the alert fires", TIMEOUT, || Some(alerts()).filter(|alerts| alerts[0].is_object()));
    assert!(before[0]["value"] == "2e+00" && before[1].is_null(), "{before}");
    wait_until("the Alertmanager has the alert with its tenant", TIMEOUT, || {
        alertmanager.documents().into_iter().find(|alerts| alerts[0]["labels"]["__tenant_id__"] == "team-b")
    });
    let (status, why) = ask(first, "team-b", "GET", "/api/v1/alertmanagers/alerts", "");
    assert!(status == 404 && why.contains("has no Alertmanager of its own"), "{why}");

    assert_eq!(ask(api, "team-a", "DELETE", &namespace, "").0, 202);
    cluster.kill("east");
    cluster.end("ruler-1");
    cluster.kill("ruler-2");
    cluster.restart("ruler-2");
    wait_until("the alert goes on", TIMEOUT, || (alerts() == before).then_some(()));
    wait_until("the rules of the silent ring go on", TIMEOUT, || {
        (groups(port, "team-c").0 == ["of_object"]).then_some(())
    });
    wait_until("the objects are read again", TIMEOUT, || (groups(port, "team-a").0 == ["of_object"]).then_some(()));
}

#[test]
fn files_and_remote_storage_belong_to_the_tenants_that_they_name() {
    let [near, far] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (_far, far_port) = Running::single(far.path(), &["--web.enable-remote-write-receiver"]);
    let write = |name: &str, text: &str| {
        fs::create_dir_all(near.path().join(name).parent().unwrap()).unwrap();
        fs::write(near.path().join(name), text).unwrap();
    };
    let file = |value| format!("\u{feff}groups:\r\n- {}\r\n", group("of_file", value));
    for (tenant, value) in [("a", 1), ("b", 2), ("c", 3)] {
        write(&format!("tenants/{tenant}/rules.yml"), &file(value));
    }
    let url = format!("http://127.0.0.1:{far_port}/api/v1");
    let config = format!(
        "remote_write: [{{url: '{url}/write', tenants: [a, b], queue_config: {{batch_send_deadline: 1s}}}}]\n\
         remote_read: [{{url: '{url}/read', tenants: [d], read_recent: true, headers: {{X-Scope-OrgID: b}}}}]"
    );
    write("prometheus.yml", &config);
    let flags = ["--config.file=prometheus.yml", "--rules.tenants-path=tenants", "--web.enable-lifecycle"];
    let (_near, port) = Running::single(near.path(), &flags);
    for (port, tenant, value) in [(port, "c", "3"), (far_port, "a", "1"), (far_port, "b", "2"), (port, "d", "2")] {
        wait_for_value(port, tenant, "of_file", value);
    }
    for (port, tenant) in [(far_port, "c"), (far_port, "anonymous"), (port, "anonymous")] {
        assert_eq!(json_of(port, tenant, "/api/v1/query?query=of_file")["data"]["result"], json!([]), "{tenant}");
    }

    write("tenants/a/rules.yml", "groups: [");
    write("tenants/b/rules.yml", &file(4));
    assert_eq!(request(port, "POST", "/-/reload", &[], b"").unwrap().0, 200);
    let (kept, warnings) = groups(port, "a");
    assert!(kept == ["of_file"] && warnings.contains("tenants/a/rules.yml: yaml: line "), "{warnings}");
    assert_eq!(groups(port, "b").1, "null");
    wait_for_value(port, "b", "of_file", "4");
}

#[test]
fn a_stored_group_has_the_present_rights_of_its_owner() {
    let folder = tempfile::tempdir().unwrap();
    let token = "0123456789abcdef0123456789abcdef";
    fs::write(folder.path().join("token"), token).unwrap();
    let set_team = |name: &str, matchers: &str| {
        let users = json!({"users": [
            {"name": "operator", "anonymous": true, "tenants": ["*"], "rights": ["read", "write", "admin"]},
            {"name": "locked-out", "token_files": ["missing"], "tenants": ["t"], "rights": ["read"]},
            {"name": name, "token_files": ["token"], "tenants": ["t"], "rights": ["read", "rules"], "matchers": matchers},
        ]});
        fs::write(folder.path().join("access.yml"), users.to_string()).unwrap();
    };
    set_team("team", r#"{space="a"}"#);
    let flags = [
        "--access.file=access.yml",
        "--rules.enable-config-api",
        "--web.enable-lifecycle",
        "--web.enable-influx-receiver",
    ];
    let (_process, port) = Running::single(folder.path(), &flags);
    fs::write(folder.path().join("missing"), token.repeat(2)).unwrap();
    let change_team = |name, matchers| {
        set_team(name, matchers);
        assert_eq!(request(port, "POST", "/-/reload", &[], b"").unwrap().0, 200);
    };
    let rules =
        json!([{"record": "all", "expr": "sum(m_n)", "labels": {"space": "a"}}, {"record": "own", "expr": "sum(m_n)"}]);
    let group = json!({"name": "g", "interval": "1s", "rules": rules}).to_string();
    let store = || {
        let headers = [("Authorization", &*format!("Bearer {token}"))];
        assert_eq!(request(port, "POST", "/config/v1/rules/n", &headers, group.as_bytes()).unwrap().0, 202);
    };
    assert_eq!(ask(port, "t", "POST", "/api/v2/write", "m,space=a n=1\nm,space=b n=10").0, 204);
    store();
    wait_for_value(port, "t", "all", "1");

    change_team("team", r#"{space=~"a|b"}"#);
    wait_for_value(port, "t", "all", "11");
    assert_eq!(ask(port, "t", "POST", "/api/v2/write", "m,space=a n=2").0, 204);
    wait_for_value(port, "t", "own", "2");
    change_team("team", r#"{space="a"}"#);
    wait_for_value(port, "t", "all", "2");

    change_team("renamed", r#"{space="a"}"#);
    wait_until("the group pauses", TIMEOUT, || groups(port, "t").1.contains("is not in the access file").then_some(()));
    Monitor::of_ports(&[port]).wait_for_alerts(&["RingwoodRuleGroupsPaused"]);
    store();
    wait_until("the group has a new owner", TIMEOUT, || {
        (groups(port, "t") == (vec!["g".into()], "null".into())).then_some(())
    });
}

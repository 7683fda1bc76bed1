//! PrometheusRule objects in a Kubernetes API server, whose rules a ruler evaluates.

use fake_kubernetes::FakeKubernetes;
use processes::free_ports;
use serde_json::{Value, json};

use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::{get_json, query};
use crate::running::Running;

pub(crate) const RESOURCE: &str = "/apis/monitoring.coreos.com/v1/prometheusrules";

pub(crate) fn object(name: &str, release: &str, expression: &str) -> Value {
    json!({
        "metadata": {"namespace": "shop", "name": name, "labels": {"release": release}},
        "spec": {"groups": [{"name": "g", "interval": "1s", "rules": [{"record": "of_object", "expr": expression}]}]},
    })
}

/// The files and expressions of all rules, and the warnings.
pub(crate) fn rules(port: u16) -> Option<(Vec<String>, Vec<String>)> {
    let answer = get_json(port, "/api/v1/rules")?;
    let groups = answer["data"]["groups"].as_array()?.iter();
    let rules = groups.map(|group| {
        let file = group["file"].as_str()?;
        let query = group["rules"][0]["query"].as_str()?;
        Some(format!("{file}: {query}"))
    });
    let warnings = answer["warnings"].as_array().into_iter().flatten();
    Some((rules.collect::<Option<_>>()?, warnings.filter_map(|text| text.as_str().map(str::to_owned)).collect()))
}

pub(crate) fn kubeconfig(server: &FakeKubernetes) -> String {
    format!(
        "apiVersion: v1\nkind: Config\ncurrent-context: test\nclusters: [{{name: test, cluster: {{server: '{}'}}}}]\n\
         users: [{{name: test, user: {{}}}}]\ncontexts: [{{name: test, context: {{cluster: test, user: test}}}}]\n",
        server.url()
    )
}

#[test]
fn rules_follow_objects_in_kubernetes() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let server = runtime.block_on(FakeKubernetes::start()).unwrap();
    server.put(RESOURCE, object("valid", "x", "vector(1)"));
    server.put(RESOURCE, object("other", "y", "vector(2)"));
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("kubeconfig"), kubeconfig(&server)).unwrap();
    let port = free_ports(1)[0];
    let flags = ["--storage.path=data", "--kubernetes.kubeconfig=kubeconfig", "--kubernetes.rules=release=x"];
    let flags = flags.map(str::to_owned).into_iter().chain([format!("--web.listen-address=127.0.0.1:{port}")]);
    let _ringwood = Running::ringwood(folder.path(), &flags.collect::<Vec<_>>());
    let wait_for = |what: &str, expected: &[&str], count: usize| {
        wait_until(what, TIMEOUT, || {
            rules(port).filter(|(rules, warnings)| rules == expected && warnings.len() == count)
        })
        .1
    };
    let value = || {
        let answer = get_json(port, "/api/v1/query?query=of_object")?;
        Some(answer["data"]["result"][0]["value"][1].as_str()?.to_owned())
    };
    wait_for("the selected object has rules", &["PrometheusRule shop/valid: vector(1)"], 0);
    wait_until("the rule is evaluated", TIMEOUT, || (value()? == "1").then_some(()));

    let (sender, events) = std::sync::mpsc::channel();
    server.answer("/api/v1/namespaces/shop/events", move |event| {
        sender.send(event.clone()).unwrap();
        event.clone()
    });
    server.put(RESOURCE, object("invalid", "x", "vector("));
    let event = events.recv_timeout(TIMEOUT).unwrap();
    assert_eq!(event["involvedObject"]["kind"], "PrometheusRule");
    assert_eq!(event["involvedObject"]["name"], "invalid");
    assert!(event["message"].as_str().unwrap().contains("could not parse expression"), "{event}");
    let warnings = wait_for("the invalid object is reported", &["PrometheusRule shop/valid: vector(1)"], 1);
    let expected = "PrometheusRule shop/invalid: 1:";
    assert!(warnings[0].starts_with(expected) && warnings[0].contains("could not parse expression"), "{warnings:?}");

    server.put(RESOURCE, object("valid", "x", "vector(3)"));
    wait_for("the object is changed", &["PrometheusRule shop/valid: vector(3)"], 1);
    wait_until("the changed rule is evaluated", TIMEOUT, || (value()? == "3").then_some(()));

    server.put(RESOURCE, object("invalid", "x", "vector(4)"));
    let both = ["PrometheusRule shop/invalid: vector(4)", "PrometheusRule shop/valid: vector(3)"];
    wait_for("the invalid object is corrected", &both, 0);

    server.delete(RESOURCE, "shop", "invalid");
    server.delete(RESOURCE, "shop", "valid");
    wait_for("the objects are deleted", &[], 0);
    wait_until("the series have ended", TIMEOUT, || {
        let answer = get_json(port, "/api/v1/query?query=of_object")?;
        answer["data"]["result"].as_array()?.is_empty().then_some(())
    });
}

#[test]
fn objects_come_with_the_scrapers_of_a_ring_and_see_only_its_series() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let server = runtime.block_on(FakeKubernetes::start()).unwrap();
    let count = "count(up{job='fleet'})";
    let mut local = object("local", "x", count);
    let mut global = object("global", "x", count);
    global["metadata"]["annotations"] = json!({"ringwood/scope": "global"});
    // The sides match only if neither has the external label.
    let labels = json!({"seen": "{{ $externalLabels.cluster }} {{ query `up{job='fleet'}` | len }}", "cluster": "x"});
    let alert = json!({"alert": "A", "expr": format!("{count} == of_object"), "labels": labels});
    local["spec"]["groups"][0]["rules"].as_array_mut().unwrap().push(alert);
    server.put(RESOURCE, local);
    server.put(RESOURCE, global);
    let fleet = Fleet::start(2);
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("kubeconfig");
    std::fs::write(&path, kubeconfig(&server)).unwrap();
    let mut cluster = Cluster::start(&fleet, Options::default());
    let [link, gateway, east, west, ruler] = free_ports(5)[..] else { unreachable!("five ports were requested") };
    cluster.add("gateway", gateway, vec!["--role=gateway".into(), format!("--grpc.listen-address=127.0.0.1:{link}")]);
    for (ring, port, flag) in
        [("east", east, format!("--cluster.gateway=127.0.0.1:{link}")), ("west", west, "--scrape.tenant=other".into())]
    {
        let mut flags = vec!["--role=scraper".into(), format!("--scrape.ring={ring}"), flag];
        flags.extend(["--kubernetes.rules".into(), format!("--kubernetes.kubeconfig={}", path.display())]);
        cluster.add(ring, port, flags);
    }
    cluster.add("ruler", ruler, vec!["--role=ruler".into()]);
    let querier = cluster.querier_port;
    for expression in
        ["of_object{cluster='east'} == 2", "of_object{cluster=''} == 4", "ALERTS{cluster='east',seen='east 2'}"]
    {
        wait_until(expression, TIMEOUT, || query(querier, expression)["data"]["result"][0].is_object().then_some(()));
    }
    wait_until("the ring of another tenant is reported", TIMEOUT, || {
        rules(querier)?.1.into_iter().find(|warning| warning.contains("ring west: they are not evaluated"))
    });

    server.delete(RESOURCE, "shop", "global");
    let only_local = || {
        rules(ruler)
            .filter(|(rules, _)| rules == &[r#"PrometheusRule shop/local of ring east: count(up{job="fleet"})"#])
    };
    wait_until("the object is deleted", TIMEOUT, only_local);
    cluster.kill("east");
    cluster.kill("ruler");
    cluster.restart("ruler");
    wait_until("a ruler that starts has the rules of a silent ring", TIMEOUT, only_local);
}

#[test]
fn an_enforced_label_restricts_objects_to_their_namespaces() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let server = runtime.block_on(FakeKubernetes::start()).unwrap();
    let put = |namespace: &str, rules: Value| {
        let groups = json!([{"name": "g", "interval": "1s", "labels": {"ns": "bank"}, "rules": rules}]);
        server.put(RESOURCE, json!({"metadata": {"namespace": namespace, "name": "a"}, "spec": {"groups": groups}}));
    };
    put("bank", json!([{"record": "errors", "expr": "vector(100)"}]));
    put("admin", json!([{"record": "total", "expr": "sum(errors)"}]));
    let alert =
        json!({"alert": "A", "expr": "sum(errors{ns='bank'})", "labels": {"seen": "{{ query `errors` | len }}"}});
    put("shop", json!([{"record": "errors", "expr": "vector(1)"}, alert]));
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("kubeconfig"), kubeconfig(&server)).unwrap();
    let port = free_ports(1)[0];
    let flags = [
        "--storage.path=data",
        "--kubernetes.kubeconfig=kubeconfig",
        "--kubernetes.rules",
        "--kubernetes.prometheus=admin/k8s",
    ];
    let flags = flags.map(str::to_owned).into_iter().chain([format!("--web.listen-address=127.0.0.1:{port}")]);
    let _ringwood = Running::ringwood(folder.path(), &flags.collect::<Vec<_>>());
    let (loaded, _) = wait_until("the missing resource is reported", TIMEOUT, || {
        rules(port).filter(|(_, warnings)| warnings.iter().any(|warning| warning.contains("admin/k8s")))
    });
    assert!(loaded.is_empty(), "{loaded:?}");

    let excluded = json!([{"resource": "prometheusrules", "namespace": "admin"}]);
    let spec = json!({"enforcedNamespaceLabel": "ns", "excludedFromEnforcement": excluded});
    let resource = json!({"metadata": {"namespace": "admin", "name": "k8s"}, "spec": spec});
    server.put("/apis/monitoring.coreos.com/v1/prometheuses", resource);
    // The second condition holds once the alert was evaluated after the series of both namespaces existed.
    let after_both = "ALERTS{ns='shop',seen='1'} and on () total offset 5s == 101";
    for expression in ["total == 101", after_both] {
        wait_until(expression, TIMEOUT, || query(port, expression)["data"]["result"][0].is_object().then_some(()));
    }
    assert_eq!(query(port, "count_over_time(ALERTS{seen='2'}[5m])")["data"]["result"], json!([]));
}

//! Kubernetes, with a recorded cluster.

use fake_kubernetes::FakeKubernetes;

use crate::prometheus::Prometheus;
use crate::{compare, complete, configuration, objects, start, values_of};

/// The settings that are compared, except for the API server. Each has a scrape pool with its name.
const SETTINGS: &[(&str, &str)] = &[
    ("node", "role: node"),
    ("pod", "role: pod"),
    ("service", "role: service"),
    ("endpoints", "role: endpoints"),
    ("endpointslice", "role: endpointslice"),
    ("ingress", "role: ingress"),
    (
        "pod-attach",
        "role: pod, attach_metadata: {node: true, namespace: true, deployment: true, job: true, cronjob: true}",
    ),
    ("pod-job", "role: pod, attach_metadata: {job: true}"),
    ("pod-node", "role: pod, attach_metadata: {node: true}, selectors: [{role: node, label: 'disk=ssd'}]"),
    ("service-attach", "role: service, attach_metadata: {namespace: true}"),
    ("ingress-attach", "role: ingress, attach_metadata: {namespace: true}"),
    (
        "endpoints-attach",
        "role: endpoints, attach_metadata: {node: true, namespace: true, deployment: true, job: true, cronjob: true}",
    ),
    (
        "endpointslice-attach",
        "role: endpointslice, attach_metadata: {node: true, namespace: true, deployment: true, job: true, cronjob: true}",
    ),
    ("pod-namespaces", "role: pod, namespaces: {names: [shop, monitoring, missing]}"),
    ("endpointslice-namespaces", "role: endpointslice, namespaces: {names: [shop]}, attach_metadata: {node: true}"),
    ("node-selected", "role: node, selectors: [{role: node, field: metadata.name=worker-1}]"),
    (
        "pod-selected",
        "role: pod, selectors: [{role: pod, label: 'app in (web, db),!canary', field: status.phase=Running}]",
    ),
    ("service-selected", "role: service, selectors: [{role: service, label: app!=web}]"),
    ("ingress-selected", "role: ingress, selectors: [{role: ingress, label: app}]"),
    (
        "endpoints-selected",
        "role: endpoints, selectors: [{role: endpoints, label: app=web}, {role: service, label: app=db}, {role: pod, label: '!x'}]",
    ),
    (
        "endpointslice-selected",
        "role: endpointslice, selectors: [{role: service, label: app=web}, {role: pod, label: app=db}]",
    ),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn targets_are_those_of_prometheus() {
    let server = FakeKubernetes::start().await.unwrap();
    objects::create(&server);
    let text = configuration("kubernetes", &format!("api_server: '{}'", server.url()), SETTINGS);
    let folder = tempfile::tempdir().unwrap();
    let Some(prometheus) = Prometheus::start(folder.path(), &text).await else { return };
    let pools = start(&text);

    let expected = complete(&pools).await;
    let count: usize = expected.values().map(Vec::len).sum();
    assert!(count > 300, "{count} targets");
    assert!(values_of(&expected["service"], crate::LOAD_BALANCER_IP).contains(&"198.51.100.1,198.51.100.2"));
    // Prometheus builds the targets of endpoints again only when they change, and does not wait for replica sets and jobs before. So
    // the endpoints change until it has seen everything.
    compare(&expected, &pools, &prometheus, || objects::touch(&server)).await;

    objects::change(&server);
    // Pools that begin after the changes have no history that could be wrong.
    let changed = complete(&start(&text)).await;
    assert!(changed.iter().all(|(pool, targets)| *targets != expected[pool]), "{:?}", changed.keys());
    compare(&changed, &pools, &prometheus, || objects::touch(&server)).await;
}

//! Objects: those of a recorded cluster, and some for what it lacks.

use fake_kubernetes::FakeKubernetes;
use serde_json::{Value, json};

const NODES: &str = "/api/v1/nodes";
const PODS: &str = "/api/v1/pods";
const SERVICES: &str = "/api/v1/services";
const ENDPOINTS: &str = "/api/v1/endpoints";
const SLICES: &str = "/apis/discovery.k8s.io/v1/endpointslices";
const INGRESSES: &str = "/apis/networking.k8s.io/v1/ingresses";
const NAMESPACES: &str = "/api/v1/namespaces";
const REPLICA_SETS: &str = "/apis/apps/v1/replicasets";
const JOBS: &str = "/apis/batch/v1/jobs";

/// Recorded lists, and an object with a value in every field of each kind.
const RECORDED: [(&str, &str); 13] = [
    (NODES, "cluster-1.35/nodes.list.json"),
    (PODS, "cluster-1.35/pods.list.json"),
    (SERVICES, "cluster-1.35/services.list.json"),
    (ENDPOINTS, "cluster-1.35/endpoints.list.json"),
    (SLICES, "cluster-1.35/endpointslices.derived.list.json"),
    (NAMESPACES, "cluster-1.35/namespaces.list.json"),
    (NODES, "schema/core.v1.Node.json"),
    (PODS, "schema/core.v1.Pod.json"),
    (SERVICES, "schema/core.v1.Service.json"),
    (ENDPOINTS, "schema/core.v1.Endpoints.json"),
    (SLICES, "schema/discovery.k8s.io.v1.EndpointSlice.json"),
    (NAMESPACES, "schema/core.v1.Namespace.json"),
    (INGRESSES, "schema/networking.k8s.io.v1.Ingress.json"),
];

/// Creates all objects.
pub(crate) fn create(server: &FakeKubernetes) {
    for (resource, file) in RECORDED {
        let Some(text) = testkit::read_shared(&format!("corpus/k8s-api/{file}")) else { break };
        let recorded: Value = serde_json::from_str(&text).unwrap();
        if recorded["items"].is_array() {
            server.put_list(resource, &recorded);
        } else {
            server.put(resource, recorded);
        }
    }
    for name in ["shop", "monitoring"] {
        server.put(
            NAMESPACES,
            json!({"metadata": {"name": name, "labels": {"team": name}, "annotations": {"a.b/c": "d"}}}),
        );
    }
    server.put(
        NODES,
        node("worker-1", "ssd", &[("Hostname", "w1"), ("ExternalIP", "192.0.2.1"), ("InternalIP", "fd00::1")]),
    );
    server.put(
        NODES,
        node("worker-2", "hdd", &[("InternalDNS", "w2.local"), ("InternalDNS", "other"), ("ExternalIP", "192.0.2.2")]),
    );
    server.put(NODES, node("without-address", "hdd", &[]));
    create_owners(server);
    create_pods(server);
    create_services(server);
    create_ingresses(server);
}

fn node(name: &str, disk: &str, addresses: &[(&str, &str)]) -> Value {
    let addresses: Vec<_> = addresses.iter().map(|(kind, address)| json!({"type": kind, "address": address})).collect();
    json!({
        "metadata": {"name": name, "labels": {"disk": disk, "kubernetes.io/hostname": name}, "annotations": {"n": ""}},
        "spec": {"providerID": format!("cloud://{name}")},
        "status": {
            "addresses": addresses, "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
            "conditions": [{"type": "Ready", "status": "True"}, {"type": "example.org/Disk-Full", "status": "Unknown"}],
        },
    })
}

fn owned(namespace: &str, name: &str, kind: &str, owner: &str) -> Value {
    let other = json!({"apiVersion": "v1", "kind": "Other", "name": "first", "uid": "1"});
    let owner = json!({"apiVersion": "v1", "kind": kind, "name": owner, "uid": "2", "controller": true});
    json!({"metadata": {"namespace": namespace, "name": name, "ownerReferences": [other, owner]}})
}

fn create_owners(server: &FakeKubernetes) {
    server.put(REPLICA_SETS, owned("shop", "web-1", "Deployment", "web"));
    server.put(REPLICA_SETS, owned("shop", "db-1", "Rollout", "db"));
    server.put(JOBS, owned("shop", "backup-1", "CronJob", "backup"));
    server.put(JOBS, json!({"metadata": {"namespace": "shop", "name": "once"}}));
}

/// A pod with one container that declares these ports, and an init container that declares one.
fn pod(name: &str, ip: &str, node: &str, kind: &str, owner: &str, ports: &[i32]) -> Value {
    let app = name.split('-').next().unwrap();
    let mut pod = owned("shop", name, kind, owner);
    pod["metadata"]["uid"] = format!("uid-{name}").into();
    pod["metadata"]["labels"] = json!({"app": app, "tier.example.org/x": ""});
    pod["metadata"]["annotations"] = json!({"prometheus.io/scrape": "true"});
    let ports: Vec<_> = ports
        .iter()
        .map(|port| json!({"name": format!("p{port}"), "containerPort": port, "protocol": "TCP"}))
        .collect();
    pod["spec"] = json!({
        "nodeName": node,
        "containers": [
            {"name": "main", "image": format!("{app}:1"), "ports": ports},
            {"name": "side", "image": "side:2", "ports": [{"containerPort": 53, "protocol": "UDP"}]},
            {"name": "quiet", "image": "quiet:3"},
        ],
        "initContainers": [{"name": "init", "image": "init:4", "ports": [{"name": "i", "containerPort": 7000, "protocol": "TCP"}]}],
    });
    pod["status"] = json!({
        "phase": "Running", "podIP": ip, "hostIP": "192.0.2.9", "conditions": [{"type": "Ready", "status": "True"}],
        "containerStatuses": [{"name": "main", "containerID": format!("containerd://{name}")}],
        "initContainerStatuses": [{"name": "init", "containerID": format!("containerd://init-{name}")}],
    });
    pod
}

fn create_pods(server: &FakeKubernetes) {
    server.put(PODS, pod("web-1-a", "10.1.0.1", "worker-1", "ReplicaSet", "web-1", &[8080, 9090]));
    server.put(PODS, pod("web-1-b", "fd00:1::2", "worker-2", "ReplicaSet", "web-1", &[8080]));
    server.put(PODS, pod("db-0", "10.1.0.3", "worker-2", "StatefulSet", "db", &[5432]));
    server.put(PODS, pod("db-1-x", "10.1.0.4", "missing", "ReplicaSet", "db-1", &[5432]));
    server.put(PODS, pod("backup-1-x", "10.1.0.5", "worker-1", "Job", "backup-1", &[]));
    server.put(PODS, pod("once-x", "10.1.0.6", "worker-1", "Job", "once", &[]));
    server.put(PODS, pod("lost-x", "10.1.0.7", "worker-1", "ReplicaSet", "missing", &[1]));
    server.put(PODS, pod("pending-x", "", "", "ReplicaSet", "web-1", &[8080]));
}

fn service(name: &str, kind: &str, more: Value) -> Value {
    let ports = json!([{"name": "http", "port": 80, "protocol": "TCP"}, {"port": 443, "protocol": "TCP"}]);
    let mut spec = json!({"type": kind, "clusterIP": "10.96.0.1", "ports": ports});
    let more = more.as_object().cloned().unwrap_or_default();
    spec.as_object_mut().unwrap().extend(more);
    json!({"metadata": {"namespace": "shop", "name": name, "labels": {"app": name}}, "spec": spec})
}

fn reference(kind: &str, name: &str) -> Value {
    json!({"kind": kind, "namespace": "shop", "name": name})
}

fn create_services(server: &FakeKubernetes) {
    server.put(
        SERVICES,
        service("web", "ClusterIP", json!({"ipFamilyPolicy": "PreferDualStack", "ipFamilies": ["IPv4", "IPv6"]})),
    );
    server.put(SERVICES, service("db", "ClusterIP", json!({"clusterIP": "None"})));
    server.put(SERVICES, service("elsewhere", "ExternalName", json!({"externalName": "example.org", "clusterIP": ""})));
    let mut balanced = service("balanced", "LoadBalancer", json!({"loadBalancerIP": "198.51.100.9"}));
    server.put(SERVICES, balanced.clone());
    balanced["metadata"]["name"] = "balanced-2".into();
    balanced["status"] =
        json!({"loadBalancer": {"ingress": [{"ip": "198.51.100.1"}, {"hostname": "x"}, {"ip": "198.51.100.2"}]}});
    server.put(SERVICES, balanced);

    let ports =
        json!([{"name": "http", "port": 8080, "protocol": "TCP"}, {"name": "side", "port": 53, "protocol": "TCP"}]);
    let ready = json!([
        {"ip": "10.1.0.1", "nodeName": "worker-1", "targetRef": reference("Pod", "web-1-a")},
        {"ip": "fd00:1::2", "hostname": "b", "nodeName": "worker-2", "targetRef": reference("Pod", "web-1-b")},
        {"ip": "192.0.2.1", "targetRef": {"kind": "Node", "name": "worker-1"}},
        {"ip": "192.0.2.50"},
    ]);
    let not_ready = json!([{"ip": "10.1.0.3", "nodeName": "worker-2", "targetRef": reference("Pod", "db-0")}]);
    let metadata = json!({"namespace": "shop", "name": "web", "labels": {"app": "web"}});
    server.put(
        ENDPOINTS,
        json!({"metadata": metadata, "subsets": [
            {"addresses": ready, "notReadyAddresses": not_ready, "ports": ports}, {"addresses": [{"ip": "192.0.2.51"}]},
        ]}),
    );
    server.put(ENDPOINTS, json!({"metadata": {"namespace": "shop", "name": "empty"}}));
    server.put(SLICES, slice("web-4", "IPv4", "web", json!([
        {"addresses": ["10.1.0.1", "10.1.0.11"], "conditions": {"ready": true, "serving": true, "terminating": false},
            "nodeName": "worker-1", "zone": "z1", "targetRef": reference("Pod", "web-1-a")},
        {"addresses": ["10.1.0.3"], "conditions": {"ready": null}, "hostname": "db", "nodeName": "worker-2",
            "targetRef": reference("Pod", "db-0"), "deprecatedTopology": {"kubernetes.io/hostname": "worker-2"}},
        {"addresses": ["192.0.2.1"], "nodeName": "worker-2", "targetRef": {"kind": "Node", "name": "worker-1"}},
        {"addresses": ["10.1.0.99"], "targetRef": reference("Pod", "missing")},
    ])));
    let second =
        json!([{"addresses": ["fd00:1::2"], "nodeName": "worker-2", "targetRef": reference("Pod", "web-1-b")}]);
    server.put(SLICES, slice("web-6", "IPv6", "web", second.clone()));
    server.put(SLICES, slice("db-6", "IPv6", "db", second));
    server.put(SLICES, json!({"metadata": {"namespace": "shop", "name": "null"}, "addressType": "FQDN", "endpoints": null, "ports": null}));
    let endpoints = json!([{"addresses": ["example.org"]}]);
    server.put(
        SLICES,
        json!({"metadata": {"namespace": "monitoring", "name": "plain"}, "addressType": "FQDN",
        "endpoints": endpoints, "ports": [{}]}),
    );
}

fn slice(name: &str, address_type: &str, service: &str, endpoints: Value) -> Value {
    let labels = json!({"kubernetes.io/service-name": service, "app": service});
    json!({
        "metadata": {"namespace": "shop", "name": name, "labels": labels}, "addressType": address_type, "endpoints": endpoints,
        "ports": [
            {"name": "http", "port": 8080, "protocol": "TCP", "appProtocol": "http"}, {"name": "", "port": 53, "protocol": "UDP"},
        ],
    })
}

fn create_ingresses(server: &FakeKubernetes) {
    let path = |path: &str| json!({"path": path, "pathType": "Prefix"});
    let rules = json!([
        {"host": "a.example.org", "http": {"paths": [path("/x"), path("")]}},
        {"host": "b.example.org"},
        {"host": "c.d.example.org", "http": {"paths": [path("/")]}},
        {"http": {"paths": [path("/any")]}},
    ]);
    server.put(INGRESSES, json!({
        "metadata": {"namespace": "shop", "name": "web", "labels": {"app": "web"}},
        "spec": {"ingressClassName": "nginx", "tls": [{"hosts": ["b.example.org"]}, {"hosts": ["*.d.example.org"]}], "rules": rules},
    }));
    server.put(INGRESSES, json!({"metadata": {"namespace": "monitoring", "name": "default"}, "spec": {}}));
}

/// Changes, creates and deletes objects. The history is kept, because Prometheus crashes when it misses the deletion of a job.
pub(crate) fn change(server: &FakeKubernetes) {
    server.put(NODES, node("worker-2", "ssd", &[("InternalIP", "192.0.2.3")]));
    server.put(NODES, node("missing", "ssd", &[("InternalIP", "192.0.2.4")]));
    server.delete(NODES, "", "worker-1");
    server.put(NAMESPACES, json!({"metadata": {"name": "shop", "labels": {"team": "new"}}}));
    server.put(REPLICA_SETS, owned("shop", "missing", "Deployment", "found"));
    server.delete(JOBS, "shop", "backup-1");
    server.put(PODS, pod("web-1-a", "10.1.0.1", "worker-2", "ReplicaSet", "web-1", &[9091]));
    server.delete(PODS, "shop", "db-0");
    server.put(PODS, pod("pending-x", "10.1.0.8", "worker-2", "ReplicaSet", "web-1", &[8080]));
    server.put(SERVICES, service("web", "NodePort", json!({})));
    server.delete(SERVICES, "shop", "db");
    server.delete(INGRESSES, "shop", "web");
}

/// Writes endpoints without a change.
pub(crate) fn touch(server: &FakeKubernetes) {
    for resource in [ENDPOINTS, SLICES] {
        server.touch(resource);
    }
}

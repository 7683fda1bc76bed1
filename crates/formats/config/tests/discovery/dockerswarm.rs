//! Docker Swarm.

use serde_json::{Value, json};

use crate::cloud::{Call, Cloud, Reply, ok, reply};
use crate::log::assert_has;
use crate::{complete, configuration};

fn nodes() -> Value {
    json!([
        {
            "ID": "n1", "Spec": {"Role": "manager", "Availability": "active", "Labels": {"rack.name": "r1"}},
            "Description": {"Hostname": "one", "Platform": {"Architecture": "x86_64", "OS": "linux"}, "Engine": {"EngineVersion": "29.0"}},
            "Status": {"State": "ready", "Addr": "192.0.2.1"},
            "ManagerStatus": {"Leader": true, "Reachability": "reachable", "Addr": "192.0.2.1:2377"},
        },
        {"ID": "n2", "Spec": {"Labels": null}, "Status": {"Addr": "2001:db8::2"}, "ManagerStatus": {"Reachability": "unreachable"}},
        {"ID": "n3", "Spec": {"Role": "worker"}, "Status": {"State": "down"}},
    ])
}

fn ports() -> Value {
    json!([
        {"Name": "http", "Protocol": "tcp", "TargetPort": 80, "PublishedPort": 8080, "PublishMode": "ingress"},
        {"Protocol": "tcp", "TargetPort": 81, "PublishMode": "host"},
        {"Protocol": "udp", "TargetPort": 53, "PublishedPort": 53},
    ])
}

fn services() -> Value {
    let address = |network: &str, address: &str| json!({"NetworkID": network, "Addr": address});
    json!([
        {
            "ID": "s1", "UpdateStatus": {"State": "updating"},
            "Spec": {
                "Name": "web", "Labels": {"com.example/stack": "shop"}, "Mode": {"Replicated": {"Replicas": 2}},
                "TaskTemplate": {"ContainerSpec": {"Image": "web:1", "Hostname": "w"}},
            },
            "Endpoint": {"Ports": ports(), "VirtualIPs": [address("ingress", "10.0.0.5/24"), address("unknown", "fd00::5/64")]},
        },
        {"ID": "s2", "Spec": {"Name": "agent", "Mode": {"Global": {}}}, "Endpoint": {"VirtualIPs": [address("back", "10.0.1.5/24")]}},
        {"ID": "s3", "Spec": {"Name": "job", "Mode": {"ReplicatedJob": {}}}, "Endpoint": {}},
    ])
}

fn tasks() -> Value {
    let attachment = |network: &str, addresses: Value| json!({"Network": {"ID": network}, "Addresses": addresses});
    json!([
        {
            "ID": "t1", "ServiceID": "s1", "NodeID": "n1", "Slot": 2, "DesiredState": "running",
            "Spec": {"ContainerSpec": {"Labels": {"a.b": "c"}}},
            "Status": {"State": "running", "ContainerStatus": {"ContainerID": "c1"}, "PortStatus": {"Ports": ports()}},
            "NetworksAttachments": [attachment("ingress", json!(["10.0.0.6/24"]))],
        },
        {
            "ID": "t2", "ServiceID": "s2", "NodeID": "n2", "Status": {"State": "starting", "PortStatus": {}},
            "NetworksAttachments": [attachment("back", json!(["10.0.1.6/24", "fd00::6/64"])), attachment("host", Value::Null)],
        },
        {"ID": "t3", "ServiceID": "s3", "NetworksAttachments": [attachment("back", json!(["10.0.1.7/24"]))]},
        {"ID": "t4", "ServiceID": "removed", "NodeID": "removed", "NetworksAttachments": [attachment("removed", json!(["10.0.2.7/24"]))]},
        {"ID": "t5", "ServiceID": "s1", "Status": {"State": "pending"}},
    ])
}

fn api(call: &Call) -> Reply {
    let list = match call.path.rsplit('/').next().unwrap() {
        "_ping" => return hyper::Response::builder().header("api-version", "1.47").body(String::new()).unwrap(),
        "nodes" => nodes(),
        "services" => services(),
        "tasks" => tasks(),
        _ => json!([
            {"Id": "ingress", "Name": "ingress", "Scope": "swarm", "Ingress": true, "Labels": null},
            {"Id": "back", "Name": "shop_back", "Scope": "swarm", "Internal": true, "Labels": {"x-y": "z"}},
        ]),
    };
    match call.field("filters") {
        "" => ok(list),
        // The task refers to objects that this filter would remove from the other lists.
        r#"{"id":{"a":true,"b":true}}"# => ok(json!([list[if call.path.ends_with("tasks") { 0 } else { 1 }]])),
        _ => reply(400, "invalid filter"),
    }
}

#[tokio::test]
async fn targets_are_those_of_prometheus() {
    let cloud = Cloud::start(&[], Box::new(api)).await;
    let pools = [
        ("nodes", "role: nodes"),
        ("nodes-filtered", "role: nodes, filters: [{name: id, values: [a, b]}]"),
        ("services", "role: services, port: 9100"),
        ("services-filtered", "role: services, filters: [{name: id, values: [a, b]}]"),
        ("tasks", "role: tasks, port: 9100"),
        ("tasks-filtered", "role: tasks, filters: [{name: id, values: [a]}, {name: id, values: [b]}]"),
    ];
    let text = configuration("dockerswarm", &format!("host: 'http://{}'", cloud.address), &pools);
    cloud.compare(&text, &[], &[3, 1, 5, 1, 8, 4]).await;
}

#[tokio::test(start_paused = true)]
async fn a_service_without_an_address_does_not_hide_the_others() {
    let cloud = Cloud::start(&[], Box::new(api)).await;
    let on_host = json!({"ID": "s4", "Endpoint": {"VirtualIPs": [{"NetworkID": "host"}]}});
    cloud.fail("/services", ok(json!([on_host, services()[1]])), 1);
    let text = configuration("dockerswarm", &format!("host: 'tcp://{}'", cloud.address), &[("pool", "role: services")]);
    assert_eq!(complete(&cloud.pools(&text, &[]).0).await["pool"].len(), 1);
}

#[tokio::test(start_paused = true)]
async fn errors_name_the_list() {
    let cloud = Cloud::start(&[], Box::new(api)).await;
    let text = configuration("dockerswarm", &format!("host: 'tcp://{}'", cloud.address), &[("pool", "role: tasks")]);
    cloud.fail("/nodes", reply(503, "no manager"), 1);
    assert_has(
        &cloud.error(&text, &[]).await,
        "list nodes: server returned HTTP status 503 Service Unavailable: no manager",
    );
    cloud.fail("/tasks", reply(200, "{}"), 1);
    assert_has(&cloud.error(&text, &[]).await, "expected a list");
}

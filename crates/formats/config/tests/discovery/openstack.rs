//! OpenStack.

use serde_json::{Value, json};

use crate::cloud::{Call, Cloud, Reply, ok, reply};
use crate::log::assert_has;
use crate::{complete, configuration, start};

const BY_NAMES: &str = "username: u, password: p, domain_name: d, project_name: shop";

/// The requests for a token that are accepted.
fn logins() -> [Value; 6] {
    let password = |user: Value| json!({"methods": ["password"], "password": {"user": user}});
    let application =
        |fields: Value| json!({"identity": {"methods": ["application_credential"], "application_credential": fields}});
    let by_name = password(json!({"name": "u", "domain": {"name": "d"}, "password": "p"}));
    [
        json!({"identity": by_name, "scope": {"project": {"name": "shop", "domain": {"name": "d"}}}}),
        json!({"identity": by_name, "scope": {"system": {"all": true}}}),
        json!({"identity": password(json!({"id": "u1", "password": "p"})), "scope": {"project": {"id": "p1"}}}),
        json!({"identity": password(json!({"name": "u", "domain": {"id": "d1"}, "password": "p"}))}),
        application(json!({"id": "a1", "secret": "s"})),
        application(json!({"name": "a", "secret": "s", "user": {"name": "u", "domain": {"id": "d1"}}})),
    ]
}

fn login(call: &Call) -> Reply {
    if !logins().contains(&serde_json::from_str::<Value>(&call.body).unwrap()["auth"]) {
        return reply(401, "denied");
    }
    let service = |kind: &str, path: &str| {
        let endpoint = |region: &str, interface: &str| json!({"region_id": region, "interface": interface, "url": format!("https://{}/{region}/{interface}/{path}", call.host)});
        json!({"type": kind, "endpoints": [endpoint("south", "public"), endpoint("north", "internal"), endpoint("north", "public")]})
    };
    let catalog = [
        service("image", "glance"),
        service("compute", "nova/v2.1"),
        service("network", "neutron/"),
        service("load-balancer", "octavia/v2.0"),
    ];
    let mut reply = reply(201, &json!({"token": {"catalog": catalog}}).to_string());
    reply.headers_mut().insert("x-subject-token", "token".parse().unwrap());
    reply
}

fn servers(call: &Call) -> Value {
    let addresses = |all: &[&str]| all.iter().map(|address| json!({"addr": address})).collect::<Vec<_>>();
    let mut servers = vec![
        json!({
            "id": "s1", "name": "web", "status": "ACTIVE", "tenant_id": "p1", "user_id": "u1", "image": {"id": "i1"},
            "flavor": {"id": "f1", "original_name": "small"}, "metadata": {"team.name": "a"},
            "addresses": {"front": addresses(&["10.0.0.1", "192.0.2.1", "fd00::1"]), "back": addresses(&["10.1.0.1"]), "none": []},
        }),
        json!({"id": "s2", "image": "", "flavor": {"id": "f1"}, "addresses": {"other": addresses(&["10.0.0.1"])}}),
        json!({"id": "building", "flavor": {"id": "f1"}, "addresses": {}}),
        json!({"id": "without-flavor", "addresses": {"front": addresses(&["10.0.0.3"])}}),
    ];
    if call.field("all_tenants") == "true" {
        servers.push(json!({"id": "s3", "tenant_id": "p2", "flavor": {"id": "f1"}, "addresses": {"a": addresses(&["10.2.0.1"])}}));
    }
    json!(servers)
}

fn resources(call: &Call, path: &str) -> Option<(&'static str, Value)> {
    let listener = |protocol: &str, port: u16, id: &str| json!({"protocol": protocol, "protocol_port": port, "loadbalancers": [{"id": id}]});
    Some(match path {
        "nova/v2.1/servers/detail" => ("servers", servers(call)),
        "nova/v2.1/os-hypervisors/detail" => (
            "hypervisors",
            json!([
                {
                    "id": 1, "hypervisor_hostname": "one", "host_ip": "10.9.0.1", "status": "enabled", "state": "up",
                    "hypervisor_type": "QEMU", "hypervisor_version": 9,
                },
                {"id": "uuid", "host_ip": "fd00::9", "state": null, "hypervisor_version": 9},
            ]),
        ),
        "neutron/v2.0/ports" => {
            ("ports", json!([{"id": "vip", "device_id": "lb-1"}, {"id": "port", "device_id": "s1"}]))
        }
        "neutron/v2.0/floatingips" => (
            "floatingips",
            json!([
                {"floating_ip_address": "192.0.2.9", "fixed_ip_address": null, "port_id": null},
                {"floating_ip_address": "192.0.2.1", "fixed_ip_address": "10.0.0.1", "port_id": "port"},
                {"floating_ip_address": "192.0.2.2", "fixed_ip_address": "10.0.0.8", "port_id": "vip"},
                {"floating_ip_address": "192.0.2.3", "fixed_ip_address": "10.1.0.1", "port_id": "unknown"},
            ]),
        ),
        "octavia/v2.0/lbaas/listeners" => (
            "listeners",
            json!([
                listener("HTTP", 80, "b1"),
                listener("PROMETHEUS", 9100, "b1"),
                listener("PROMETHEUS", 9101, "b1"),
                listener("PROMETHEUS", 9102, "b2"),
                listener("TCP", 22, "b3"),
            ]),
        ),
        "octavia/v2.0/lbaas/loadbalancers" => (
            "loadbalancers",
            json!([
                {
                    "id": "b1", "name": "front", "operating_status": "ONLINE", "provisioning_status": "ACTIVE", "provider": "amphora",
                    "availability_zone": "a", "vip_address": "10.0.0.8", "vip_port_id": "vip", "project_id": "p1", "tags": ["x", "y"],
                },
                {"id": "b2", "vip_address": "fd00::8", "availability_zone": null, "tags": []}, {"id": "b3"}, {"id": "b4"},
            ]),
        ),
        _ => return None,
    })
}

fn api(call: &Call) -> Reply {
    let version = |id: &str, path: &str| json!({"id": id, "status": "stable", "links": [{"rel": "self", "href": format!("https://{}/identity/{path}/", call.host)}]});
    match call.path.splitn(4, '/').skip(1).collect::<Vec<_>>().as_slice() {
        ["identity", ""] => {
            reply(300, &json!({"versions": {"values": [version("v2.0", "v2.0"), version("v3.14", "v3")]}}).to_string())
        }
        ["identity", "v3", "auth/tokens"] => login(call),
        _ if call.header("x-auth-token") != "token" => reply(401, "denied"),
        ["north", _, "neutron/"] => ok(json!({"versions": [{"id": "v2.0", "status": "CURRENT"}]})),
        ["north", "internal", "nova/v2.1/os-hypervisors/detail"] => ok(json!({"hypervisors": []})),
        ["north", "public", path] => {
            let Some((key, all)) = resources(call, path) else { return reply(404, "") };
            // Each page has one resource, and the last one is empty.
            let at = call.field("marker").parse().unwrap_or(0);
            let tenants = call.field("all_tenants");
            let next = format!("https://{}{}?marker={}&all_tenants={tenants}", call.host, call.path, at + 1);
            ok(json!({key: Vec::from_iter(all.get(at)), format!("{key}_links"): [{"rel": "next", "href": next}]}))
        }
        _ => reply(404, ""),
    }
}

#[tokio::test]
async fn targets_are_those_of_prometheus_with_each_kind_of_credentials() {
    let cloud = Cloud::start(&[], Box::new(api)).await;
    let url = format!("https://{}/identity", cloud.address);
    let common = format!("region: north, tls_config: {{ca_file: '{}'}}", cloud.ca_file);
    let at = |version: &str, settings: &str| format!("identity_endpoint: '{url}{version}', {settings}");
    let application = "application_credential_secret: s, project_name: ignored, application_credential";
    let pools = [
        ("all", &*at("/v3", &format!("role: instance, all_tenants: true, {application}_id: a1"))),
        ("balancers", &at("/v3/", &format!("role: loadbalancer, username: u, domain_id: d1, {application}_name: a"))),
        ("hypervisors", &at("/v3", "role: hypervisor, port: 9100, userid: u1, password: p, project_id: p1")),
        ("instances", &at("", &format!("role: instance, port: 9100, {BY_NAMES}"))),
        ("internal", &at("/v3", "role: hypervisor, availability: internal, username: u, password: p, domain_id: d1")),
    ];
    let with_environment = [&pools[..], &[("of-environment", "role: hypervisor, username: ignored")]].concat();
    let variables = [
        ("OS_AUTH_URL", &*url),
        ("OS_USERNAME", "u"),
        ("OS_PASSWORD", "p"),
        ("OS_DOMAIN_NAME", "d"),
        ("OS_SYSTEM_SCOPE", "all"),
    ];
    let text = configuration("openstack", &common, &with_environment);
    let mut expected = cloud.compare(&text, &variables, &[5, 2, 2, 4, 0, 2]).await;
    expected.remove("of-environment");
    assert_eq!(complete(&start(&configuration("openstack", &common, &pools))).await, expected, "over TLS");
}

#[tokio::test(start_paused = true)]
async fn errors_name_the_setting() {
    let cloud = Cloud::start(&[], Box::new(api)).await;
    let text = |settings: &str| configuration("openstack", "role: instance, region: north", &[("pool", settings)]);
    let cases = [
        ("v2.0", BY_NAMES, "version 2.0 of the identity API is not supported"),
        ("v3", "username: u, password: p", "username needs domain_name or domain_id"),
        ("v3", "userid: u, password: p, project_name: shop", "project_name needs domain_name or domain_id"),
        ("v3", "password: p", "neither username nor userid is set"),
        ("v3", "userid: u", "neither a password nor an application credential is set"),
        ("v3", "application_credential_id: a", "application_credential_secret is not set"),
        ("v3", "userid: u1, password: wrong", "authenticate: server returned HTTP status 401"),
        ("v3", &format!("{BY_NAMES}, availability: admin"), "no admin endpoint of type network in the region north"),
    ];
    for (version, settings, message) in cases {
        let settings = format!("identity_endpoint: 'https://{}/identity/{version}', {settings}", cloud.address);
        assert_has(&cloud.error(&text(&settings), &[]).await, message);
    }
    assert_has(&cloud.error(&text(BY_NAMES), &[]).await, "neither identity_endpoint nor OS_AUTH_URL is set");
    assert_has(&cloud.error(&text(BY_NAMES), &[("OS_PASSCODE", "1")]).await, "OS_PASSCODE is not supported");
}

//! Hetzner, and the retries and errors that the mechanisms for clouds share.

use std::time::Duration;

use serde_json::{Value, json};
use stdx::Clock;

use crate::cloud::{Call, Cloud, Reply, ok, reply};
use crate::log::{self, assert_has};
use crate::{complete, configuration, start};

const TOKEN: &str = "role: hcloud, authorization: {credentials: token}";

fn servers() -> [Value; 3] {
    let place = json!({"name": "hel1", "network_zone": "eu-central"});
    [
        json!({
            "id": 9_007_199_254_740_993_u64, "name": "web", "status": "running", "location": place,
            "public_net": {"ipv4": {"ip": "192.0.2.1"}, "ipv6": {"ip": "2001:db8:1::/64"}},
            "private_net": [{"network": 1, "ip": "10.0.0.2"}, {"network": 2, "ip": "10.1.0.2"}, {"network": 3, "ip": "10.2.0.2"}],
            "server_type": {"name": "cax11", "cores": 2, "memory": 4.0, "disk": 40, "cpu_type": "shared"},
            "image": {"name": "debian-13", "description": "Debian 13", "os_flavor": "debian", "os_version": "13"},
            "labels": {"example.org/team": "a", "empty": ""},
        }),
        json!({
            "id": 2, "name": "private", "status": "off", "location": place, "public_net": {"ipv4": null, "ipv6": null},
            "private_net": [{"network": 2, "ip": "10.1.0.3"}], "server_type": {"memory": 0.5}, "image": null, "labels": null,
        }),
        json!({"id": 3, "public_net": {"ipv4": {"ip": "192.0.2.3"}}, "image": {"name": null, "description": "snapshot"}}),
    ]
}

fn dedicated_servers() -> Value {
    json!([
        {"server": {
            "server_number": 11, "server_name": "db", "server_ip": "198.51.100.1", "dc": "HEL1-DC2", "status": "ready",
            "product": "AX42", "cancelled": true,
            "subnet": [{"ip": "198.51.100.64", "mask": "29"}, {"ip": "2001:db8:2::", "mask": "64"}, {"ip": "2001:db8:3::", "mask": "64"}],
        }},
        {"server": {"server_number": 12, "server_ip": null, "subnet": null}},
    ])
}

fn api(call: &Call) -> Reply {
    let page =
        |key: &str, items: &[Value], next: Value| ok(json!({key: items, "meta": {"pagination": {"next_page": next}}}));
    let resource = format!("{}{}", call.host, call.path);
    match (call.header("authorization"), resource.as_str(), call.field("page"), call.field("label_selector")) {
        ("Basic YTpi", "robot-ws.your-server.de/server", ..) => ok(dedicated_servers()),
        ("Bearer token", "api.hetzner.cloud/v1/servers", "1", "") => page("servers", &servers()[..2], json!(2)),
        ("Bearer token", "api.hetzner.cloud/v1/servers", "2", "") => page("servers", &servers()[2..], Value::Null),
        ("Bearer token", "api.hetzner.cloud/v1/servers", "1", "a=b,c in (d)") => ok(json!({"servers": servers()[..1]})),
        ("Bearer token", "api.hetzner.cloud/v1/networks", "1", "") => {
            page("networks", &[json!({"id": 1, "name": "a"})], json!(2))
        }
        ("Bearer token", "api.hetzner.cloud/v1/networks", "2", "") => {
            page("networks", &[json!({"id": 2, "name": "back-end"})], Value::Null)
        }
        _ => reply(401, r#"{"error": {"code": "unauthorized"}}"#),
    }
}

async fn cloud() -> Cloud {
    Cloud::start(&["api.hetzner.cloud", "robot-ws.your-server.de"], Box::new(api)).await
}

fn one_pool(settings: &str) -> String {
    configuration("hetzner", "refresh_interval: 5m", &[("pool", settings)])
}

#[tokio::test]
async fn targets_are_those_of_prometheus() {
    let cloud = cloud().await;
    let selected = format!("{TOKEN}, label_selector: 'a=b,c in (d)', port: 9100");
    let pools =
        [("all", TOKEN), ("robot", "role: robot, basic_auth: {username: a, password: b}"), ("selected", &selected)];
    let text = configuration("hetzner", &cloud.proxy_settings(), &pools);
    let expected = cloud.compare(&text, &[], &[3, 2, 1]).await;
    assert_eq!(complete(&start(&text)).await, expected, "through the proxy");
}

#[tokio::test(start_paused = true)]
async fn an_error_names_the_request() {
    let error = cloud().await.error(&one_pool("role: hcloud"), &[]).await;
    assert_has(&error, "GET api.hetzner.cloud/v1/servers: server returned HTTP status 401 Unauthorized: {\"error\"");
}

#[tokio::test(start_paused = true)]
async fn throttled_requests_are_retried_after_the_delay_of_the_server() {
    let cloud = cloud().await;
    let clock = Clock::system();
    let mut throttled = reply(429, "");
    throttled.headers_mut().insert("retry-after", 10.into());
    cloud.fail("/networks", throttled, 3);
    let began = clock.now();
    assert_eq!(complete(&cloud.pools(&one_pool(TOKEN), &[]).0).await["pool"].len(), 3);
    assert_eq!((clock.now() - began).as_secs(), 30);
}

#[tokio::test(start_paused = true)]
async fn targets_stay_while_refreshes_fail() {
    let cloud = cloud().await;
    let (pools, metrics) = cloud.pools(&one_pool(TOKEN), &[]);
    let before = complete(&pools).await;
    let mut throttled = reply(429, "for an hour");
    throttled.headers_mut().insert("retry-after", 3600.into());
    let failures = [
        (reply(503, "down"), 4, "503 Service Unavailable: down"),
        (throttled, 1, "for an hour"),
        (reply(200, "<html>"), 1, "decode response"),
        (reply(200, "{}"), 1, "the response has no list \"servers\""),
        (ok(json!({"servers": [], "meta": {"pagination": {"next_page": 1}}})), 1, "the server repeats a page"),
    ];
    for (failure, count, message) in failures {
        cloud.fail("/servers", failure, count);
        assert_has(&log::next().await, message);
        Clock::system().sleep(Duration::from_secs(10)).await;
        assert_eq!(complete(&pools).await, before);
    }
    assert_has(&metrics.encode().unwrap(), "sd_refresh_failures_total{mechanism=\"hetzner\"} 5");
}

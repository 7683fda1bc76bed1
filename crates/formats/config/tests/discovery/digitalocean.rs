//! DigitalOcean.

use serde_json::{Value, json};

use crate::cloud::{Call, Cloud, Reply, ok, reply};
use crate::log::assert_has;
use crate::{complete, configuration};

const TOKEN: &str = "authorization: {credentials: token}";

fn droplets(page: &str) -> Value {
    let address = |kind: &str, address: &str| json!({"type": kind, "ip_address": address});
    let link = |page: u8| format!("https://api.digitalocean.com/v2/droplets?page={page}");
    if page == "2" {
        let private = json!({
            "id": 4, "image": {"slug": null}, "region": {}, "tags": [], "features": null,
            "networks": {"v4": [address("private", "10.0.0.4")]},
        });
        return json!({"droplets": [private], "links": {"pages": {"prev": link(1)}}});
    }
    let full = json!({
        "id": 1, "name": "web", "status": "active", "size_slug": "s-1vcpu-1gb", "vpc_uuid": "vpc-1",
        "image": {"slug": "debian-13-x64", "name": "13 x64"}, "region": {"slug": "ams3"},
        "features": ["ipv6", "monitoring"], "tags": ["env:test", "web"],
        "networks": {
            "v4": [address("private", "10.0.0.1"), address("public", "192.0.2.1"), address("public", "192.0.2.2")],
            "v6": [address("public", "2001:db8::1")],
        },
    });
    json!({"droplets": [full, {"id": 2}, {"id": 3, "networks": {"v4": []}}], "links": {"pages": {"next": link(2)}}})
}

fn databases(page: &str) -> Value {
    match page {
        "1" => json!({"databases": [{
            "id": "a", "name": "main", "engine": "pg", "version": "17", "status": "online", "region": "ams3", "size": "db-s",
            "num_nodes": 2, "tags": ["env:test", "a-b"],
            "connection": {"host": "a.example.org"}, "private_connection": {"host": "private-a.example.org"},
        }]}),
        "2" => json!({"databases": [{"id": "b", "tags": null, "connection": {"host": "b.example.org"}}]}),
        _ => json!({"databases": null}),
    }
}

fn api(call: &Call) -> Reply {
    match (call.header("authorization"), call.host.as_str(), call.path.as_str()) {
        ("Bearer token", "api.digitalocean.com", "/v2/droplets") => ok(droplets(call.field("page"))),
        ("Bearer token", "api.digitalocean.com", "/v2/databases") => ok(databases(call.field("page"))),
        _ => reply(401, r#"{"id": "unauthorized"}"#),
    }
}

async fn cloud() -> Cloud {
    Cloud::start(&["api.digitalocean.com"], Box::new(api)).await
}

#[tokio::test]
async fn targets_are_those_of_prometheus() {
    let cloud = cloud().await;
    let pools = [("databases", "role: databases, port: 9273"), ("droplets", "port: 9100")];
    let text = configuration("digitalocean", &format!("{}, {TOKEN}", cloud.proxy_settings()), &pools);
    cloud.compare(&text, &[], &[2, 2]).await;
}

#[tokio::test(start_paused = true)]
async fn databases_are_listed_once_if_the_server_has_no_pages() {
    let cloud = cloud().await;
    let list = json!({"databases": [{"id": "a", "connection": {"host": "a"}}, {"id": "without-a-host"}]});
    cloud.fail("/databases", ok(list), usize::MAX);
    let (pools, _) = cloud.pools(&configuration("digitalocean", TOKEN, &[("pool", "role: databases")]), &[]);
    assert_eq!(complete(&pools).await["pool"].len(), 1);
    assert_eq!(cloud.count("/databases"), 2);
}

#[tokio::test(start_paused = true)]
async fn a_failure_of_a_later_page_fails_the_refresh() {
    let cloud = cloud().await;
    cloud.fail(r#""page": "2""#, reply(403, "denied"), 1);
    let error = cloud.error(&configuration("digitalocean", TOKEN, &[("pool", "port: 80")]), &[]).await;
    assert_has(&error, "/v2/droplets: server returned HTTP status 403 Forbidden: denied");
}

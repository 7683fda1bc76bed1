//! Amazon ECS. Each test has keys and a region, so that no client asks the metadata service of a machine.

use std::time::Duration;

use serde_json::{Value, json};
use stdx::Clock;

use crate::cloud::{Call, Cloud, Reply, ok, reply};
use crate::log::{self, assert_has};
use crate::{complete, configuration};

const KEYS: &str = "region: north-1, access_key: OWN, secret_key: s";
/// The numbers of tasks and services in the cluster `large`: more than one request may describe.
const TASK_COUNT: usize = 230;
const SERVICE_COUNT: usize = 25;

fn tags(value: &str) -> Value {
    json!([{"key": "team:name", "value": value}, {"key": "no-value"}])
}

fn attachments(interface: &str, address: Value) -> Value {
    let details =
        [("subnetId", json!("subnet-1")), ("networkInterfaceId", json!(interface)), ("privateIPv4Address", address)];
    let details = details.map(|(name, value)| json!({"name": name, "value": value}));
    json!([{"type": "ServiceConnect"}, {"type": "ElasticNetworkInterface", "details": details}])
}

fn tasks(cluster: &str) -> Vec<Value> {
    let numbered = |number: usize| {
        let attachments = attachments(&format!("eni-{number}"), json!(format!("10.1.0.{number}")));
        json!({"taskArn": format!("task/{number}"), "group": format!("service:s{}", number % SERVICE_COUNT), "attachments": attachments})
    };
    match cluster {
        "cluster/large" => (0..TASK_COUNT).map(numbered).collect(),
        "cluster/mixed" => vec![
            json!({
                "taskArn": "task/fargate", "group": "service:s1", "taskDefinitionArn": "definition/web:1", "launchType": "FARGATE",
                "availabilityZone": "north-1a", "desiredStatus": "RUNNING", "lastStatus": "RUNNING", "healthStatus": "HEALTHY",
                "platformFamily": "Linux", "platformVersion": "1.4.0", "tags": tags("task"),
                "attachments": attachments("eni-2", json!("10.0.0.1")),
            }),
            json!({"taskArn": "task/bridge", "group": "family:batch", "launchType": "EC2", "containerInstanceArn": "host/i-1"}),
            json!({
                "taskArn": "task/awsvpc", "group": "service:removed", "containerInstanceArn": "host/i-1",
                "attachments": attachments("eni-3", json!("10.0.0.3")),
            }),
            json!({"taskArn": "task/private-host", "containerInstanceArn": "host/i-2"}),
            json!({"taskArn": "task/lost-host", "containerInstanceArn": "host/i-terminated"}),
            json!({"taskArn": "task/provisioning", "attachments": attachments("eni-5", Value::Null)}),
            json!({"taskArn": "task/pending"}),
        ],
        _ => Vec::new(),
    }
}

fn ecs(action: &str, input: &Value) -> Reply {
    let cluster = input["cluster"].as_str().unwrap_or_default();
    let named = |kind: &str, name: &str| json!({format!("{kind}Arn"): format!("{kind}/{name}"), format!("{kind}Name"): name, "status": "ACTIVE", "tags": tags(kind)});
    let host = |id| json!({"containerInstanceArn": format!("host/{id}"), "ec2InstanceId": id});
    let (kind, max_count, all): (_, _, Vec<_>) = match action.trim_start_matches("List").trim_start_matches("Describe")
    {
        "Clusters" => ("cluster", 100, ["empty", "large", "mixed"].map(|name| named("cluster", name)).into()),
        "Services" => {
            ("service", 10, (0..SERVICE_COUNT).map(|number| named("service", &format!("s{number}"))).collect())
        }
        "Tasks" => ("task", 100, tasks(cluster)),
        _ => ("containerInstance", 100, ["i-1", "i-2", "i-terminated"].map(host).into()),
    };
    let arn = format!("{kind}Arn");
    let name = format!("{kind}Name");
    let key = format!("{kind}s");
    if action.starts_with("List") {
        let first = input["nextToken"].as_str().map_or(0, |token| token.parse().unwrap());
        let end = all.len().min(first + if kind == "cluster" { 2 } else { 100 });
        let arns: Vec<_> = all[first..end].iter().map(|object| &object[&arn]).collect();
        return ok(json!({format!("{arn}s"): arns, "nextToken": (end < all.len()).then(|| end.to_string())}));
    }
    let wanted = input[&key].as_array().cloned().unwrap_or_default();
    if wanted.len() > max_count {
        return reply(400, r#"{"__type": "InvalidParameterException"}"#);
    }
    let mut found: Vec<_> =
        all.into_iter().filter(|object| wanted.contains(&object[&arn]) || wanted.contains(&object[&name])).collect();
    if input["include"] != json!(["TAGS"]) {
        found.iter_mut().for_each(|object| object["tags"] = json!([]));
    }
    ok(json!({key: found}))
}

/// EC2 has one object on the first page, and the others on the second.
fn ec2(call: &Call) -> Reply {
    let instance = |id: &str| {
        let fields = match id {
            "i-1" => {
                "<privateIpAddress>10.2.0.1</privateIpAddress><ipAddress>198.51.100.1</ipAddress><subnetId>subnet-2</subnetId>\
                 <instanceType>m7g.large</instanceType><tagSet><item><key>aws:group</key><value>R&amp;D</value></item></tagSet>"
            }
            "i-2" => "<privateIpAddress>10.2.0.2</privateIpAddress>",
            _ => "",
        };
        format!("<item><instancesSet><item><instanceId>{id}</instanceId>{fields}</item></instancesSet></item>")
    };
    let interface = |id: &str| {
        let number: u8 = id.trim_start_matches("eni-").parse().unwrap();
        let public = format!("<association><publicIp>192.0.2.{number}</publicIp></association>");
        format!(
            "<item><networkInterfaceId>{id}</networkInterfaceId>{}</item>",
            if number.is_multiple_of(2) { &public } else { "" }
        )
    };
    let (set, item, by_id, filter): (_, &dyn Fn(&str) -> String, _, _) = match call.field("Action") {
        "DescribeInstances" => ("reservationSet", &instance, "InstanceId.", "instance-id"),
        _ => ("networkInterfaceSet", &interface, "NetworkInterfaceId.", "network-interface-id"),
    };
    if !call.field("Filter.1.Value.201").is_empty() {
        return reply(400, "FilterLimitExceeded");
    }
    let prefix = if call.field("Filter.1.Name") == filter { "Filter.1.Value." } else { by_id };
    let mut items = call.fields.iter().filter(|(name, _)| name.starts_with(prefix)).map(|(_, id)| item(id));
    let (items, next) = match call.field("NextToken") {
        "" => (items.next().unwrap(), "<nextToken>a+b</nextToken>"),
        _ => (items.skip(1).collect(), ""),
    };
    reply(200, &format!("<Response><{set}>{items}</{set}>{next}</Response>"))
}

fn api(call: &Call) -> Reply {
    let signature = call.header("authorization");
    let is_signed_for = |service: &str| signature.contains(&format!("/north-1/{service}/aws4_request"));
    if is_signed_for("sts") && call.field("RoleArn") == "role/monitoring-of-shop" && call.field("ExternalId") == "ex" {
        let session = "<AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>\
                       <Expiration>2200-01-01T00:00:00Z</Expiration>";
        return reply(
            200,
            &format!("<R><AssumeRoleResult><Credentials>{session}</Credentials></AssumeRoleResult></R>"),
        );
    }
    // The endpoint `/role` is only for the role.
    let is_allowed =
        call.path.starts_with("/role") == (signature.contains("=ROLE/") && call.header("x-amz-security-token") == "t");
    match call.header("x-amz-target").split_once('.') {
        Some(("AmazonEC2ContainerServiceV20141113", action))
            if is_allowed && is_signed_for("ecs") && signature.contains("x-amz-target") =>
        {
            ecs(action, &serde_json::from_str(&call.body).unwrap())
        }
        None if is_signed_for("ec2") && call.path.starts_with("/ec2") => ec2(call),
        _ => reply(403, "denied"),
    }
}

/// The variables with the mock's endpoints.
fn endpoints(cloud: &Cloud) -> [(String, String); 3] {
    ["ecs", "ec2", "sts"]
        .map(|name| (format!("AWS_ENDPOINT_URL_{}", name.to_uppercase()), format!("http://{}/{name}", cloud.address)))
}

fn borrowed(variables: &[(String, String)]) -> Vec<(&str, &str)> {
    variables.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
}

#[tokio::test]
async fn targets_are_those_of_prometheus() {
    let cloud = Cloud::start(&[], Box::new(api)).await;
    let role = format!(
        "endpoint: 'http://{}/role', role_arn: role/monitoring-of-shop, external_id: ex, clusters: [cluster/mixed]",
        cloud.address
    );
    let text =
        configuration("ecs", &format!("{KEYS}, {}", cloud.proxy_settings()), &[("all", "port: 9100"), ("role", &role)]);
    cloud.compare(&text, &borrowed(&endpoints(&cloud)), &[TASK_COUNT + 4, 4]).await;
}

#[tokio::test(start_paused = true)]
async fn requests_stay_within_the_limit_and_are_retried_if_throttled() {
    let cloud = Cloud::start(&[], Box::new(api)).await;
    cloud.fail("DescribeTasks", reply(400, r#"{"__type": "ThrottlingException"}"#), 3);
    let text = configuration("ecs", KEYS, &[("pool", "request_concurrency: 2")]);
    let (pools, _) = cloud.pools(&text, &borrowed(&endpoints(&cloud)));
    assert_eq!(complete(&pools).await["pool"].len(), TASK_COUNT + 4);
    assert_eq!(cloud.max_concurrency(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_cluster_keeps_its_targets_while_it_fails_and_loses_them_when_it_is_deleted() {
    let cloud = Cloud::start(&[], Box::new(api)).await;
    let (pools, metrics) =
        cloud.pools(&configuration("ecs", KEYS, &[("pool", "port: 80")]), &borrowed(&endpoints(&cloud)));
    let before = complete(&pools).await;
    cloud.fail("DescribeContainerInstances", reply(400, "AccessDenied"), 1);
    assert_has(
        &log::next().await,
        "cluster cluster/mixed: DescribeContainerInstances: server returned HTTP status 400",
    );
    Clock::system().sleep(Duration::from_secs(10)).await;
    assert_eq!(complete(&pools).await, before);
    assert_has(&metrics.encode().unwrap(), "sd_refresh_failures_total{mechanism=\"ecs\"} 1\n");

    cloud.fail("ListClusters", ok(json!({"clusterArns": ["cluster/mixed"]})), 1);
    Clock::system().sleep(Duration::from_secs(60)).await;
    assert_eq!(pools[0].targets().len(), 4);
}

#[tokio::test(start_paused = true)]
async fn clusters_may_be_given_by_name() {
    let cloud = Cloud::start(&[], Box::new(api)).await;
    let text = configuration("ecs", KEYS, &[("pool", "clusters: [mixed, unknown]")]);
    let (pools, _) = cloud.pools(&text, &borrowed(&endpoints(&cloud)));
    assert_eq!(complete(&pools).await["pool"].len(), 4);
    assert_has(&log::next().await, "cluster unknown: it does not exist");
}

//! Azure. Each test that could ask for a managed identity names its mock as the service for it.

use std::time::Duration;

use futures::future::join;
use serde_json::{Value, json};
use stdx::Clock;

use crate::cloud::{Call, Cloud, Reply, ok, reply};
use crate::log::{self, assert_has};
use crate::{complete, configuration, values_of};

const OAUTH: &str = "tenant_id: tenant, client_id: app, client_secret: 's&'";
/// The hosts of each cloud for tokens and for resources, and the audience of its tokens.
const CLOUDS: [(&str, &str, &str); 3] = [
    ("login.microsoftonline.com", "management.azure.com", "https://management.core.windows.net/"),
    ("login.chinacloudapi.cn", "management.chinacloudapi.cn", "https://management.core.chinacloudapi.cn/"),
    ("login.microsoftonline.us", "management.usgovcloudapi.net", "https://management.core.usgovcloudapi.net/"),
];
/// The number of machines in the scale set, on two pages.
const MEMBER_COUNT: usize = 40;

fn id(path: &str) -> String {
    format!("/subscriptions/sub/resourceGroups/Shop/providers/Microsoft.Compute/{path}")
}

fn machine(name: &str, interfaces: &[&str]) -> Value {
    let reference = |name| json!({"id": format!("/subscriptions/sub/resourcegroups/net/providers/Microsoft.Network/networkInterfaces/{name}")});
    json!({
        "id": id(&format!("virtualMachines/{name}")), "name": name, "type": "machine", "location": "north",
        "properties": {"networkProfile": {"networkInterfaces": interfaces.iter().map(reference).collect::<Vec<_>>()}},
    })
}

fn web() -> Value {
    let mut web = machine("web", &["empty", "secondary", "public"]);
    web["tags"] = json!({"cost center": "7", "null": null});
    web["properties"]["osProfile"] = json!({"computerName": "web-host"});
    web["properties"]["storageProfile"] = json!({"osDisk": {"osType": "Linux"}});
    web["properties"]["hardwareProfile"] = json!({"vmSize": "Standard_B2s"});
    web
}

fn member(number: usize) -> Value {
    let id = id(&format!("virtualMachineScaleSets/pool/virtualMachines/{number}"));
    json!({
        "id": id, "name": format!("pool_{number}"), "instanceId": number.to_string(), "type": "member", "location": "north",
        "properties": {"networkProfile": {"networkInterfaces": [{"id": format!("{id}/networkInterfaces/nic")}]}},
    })
}

fn with_state(mut machine: Value, state: &str) -> Value {
    let statuses = json!([{"code": "ProvisioningState/succeeded"}, {"code": format!("PowerState/{state}")}]);
    machine["properties"]["instanceView"] = json!({"statuses": statuses});
    machine
}

fn interface(is_primary: Value, addresses: Value) -> Reply {
    let second = json!({"properties": {"privateIPAddress": "10.9.9.9"}});
    ok(json!({"properties": {"primary": is_primary, "ipConfigurations": [{"properties": addresses}, second]}}))
}

fn resource(call: &Call) -> Reply {
    let path = call.path.to_lowercase();
    let Some((scope, path)) = path.split_once("/providers/microsoft.") else { return reply(400, "no provider") };
    let scope = scope.trim_start_matches("/subscriptions/sub").trim_start_matches("/resourcegroups/");
    let is_first = call.field("skip").is_empty();
    let version = call.field("api-version");
    let next = format!("https://{}{}?api-version={version}&skip=1", call.host, call.path);
    let is_expanded = call.field("$expand") == "IPConfigurations/PublicIPAddress";
    match (scope, version, path.split('/').collect::<Vec<_>>().as_slice()) {
        ("", "2026-04-01", ["compute", "virtualmachines"]) if call.field("statusOnly") == "true" => {
            ok(json!({"value": [with_state(json!({"id": id("virtualMachines/web").to_uppercase()}), "running")]}))
        }
        ("", "2026-04-01", ["compute", "virtualmachines"]) if is_first => {
            ok(json!({"value": [web()], "nextLink": next}))
        }
        ("", "2026-04-01", ["compute", "virtualmachines"]) => {
            let others = [
                ("private", &["private"][..]),
                ("stopped", &["stopped"]),
                ("lost", &["lost", "private"]),
                ("bare", &[]),
            ];
            ok(json!({"value": others.map(|(name, interfaces)| machine(name, interfaces)), "nextLink": null}))
        }
        ("", "2026-04-01", ["compute", "virtualmachinescalesets"]) => {
            ok(json!({"value": [{"id": id("virtualMachineScaleSets/pool"), "name": "pool"}]}))
        }
        ("shop", "2026-04-01", ["compute", "virtualmachinescalesets", "pool", "virtualmachines"]) => {
            let (numbers, next) = if is_first { (0..1, next) } else { (1..MEMBER_COUNT, String::new()) };
            let has_states = call.field("$expand") == "instanceView";
            let members =
                numbers.map(member).map(|member| if has_states { with_state(member, "starting") } else { member });
            ok(json!({"value": members.collect::<Vec<_>>(), "nextLink": next}))
        }
        ("small", "2026-04-01", ["compute", "virtualmachines"]) => ok(json!({"value": [web()]})),
        ("small", "2026-04-01", ["compute", "virtualmachinescalesets"]) => ok(json!({"value": []})),
        ("shop", "2018-10-01", ["compute", _, "pool", _, number, "networkinterfaces", "nic"]) if is_expanded => {
            interface(json!(true), json!({"privateIPAddress": format!("10.1.0.{number}")}))
        }
        ("net", "2026-05-01", ["network", "networkinterfaces", name]) if is_expanded => match *name {
            "public" => {
                let public = json!({"properties": {"ipAddress": "192.0.2.1"}});
                interface(json!(true), json!({"privateIPAddress": "10.0.0.1", "publicIPAddress": public}))
            }
            "private" => {
                interface(json!(true), json!({"privateIPAddress": "fd00::2", "publicIPAddress": {"id": "unassigned"}}))
            }
            "secondary" => interface(json!(false), json!({"privateIPAddress": "10.0.0.3"})),
            "stopped" => interface(Value::Null, json!({"privateIPAddress": "10.0.0.4"})),
            "empty" => ok(json!({})),
            _ => reply(404, "{}"),
        },
        _ => reply(400, "unknown resource"),
    }
}

/// The API, whose tokens are their audiences.
fn api(call: &Call) -> Reply {
    let has = |fields: &[(&str, &str)]| fields.iter().all(|(name, value)| call.field(name) == *value);
    let token = |audience: &str| ok(json!({"access_token": audience, "token_type": "Bearer", "expires_in": "3600"}));
    let workload = [
        ("client_assertion", "jwt"),
        ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"),
    ];
    let is_application = has(&[("grant_type", "client_credentials"), ("client_id", "app")])
        && (has(&[("client_secret", "s&")]) || has(&workload));
    let is_managed = matches!(call.field("client_id"), "" | "assigned");
    for (login, management, audience) in CLOUDS {
        if call.host == management
            && call.header("authorization").trim_end_matches('/') == format!("Bearer {audience}").trim_end_matches('/')
        {
            return resource(call);
        }
        if call.host == login && call.path == "/tenant/oauth2/v2.0/token" && is_application {
            return token(call.field("scope").split_once("/.default").unwrap().0);
        }
    }
    match (call.path.as_str(), call.field("api-version")) {
        // Only Microsoft's library asks for these two.
        ("/tenant/v2.0/.well-known/openid-configuration", _) => {
            let url = |path| format!("https://{}/tenant/{path}", call.host);
            let authorize = url("oauth2/v2.0/authorize");
            let token = url("oauth2/v2.0/token");
            ok(json!({"issuer": url("v2.0"), "authorization_endpoint": authorize, "token_endpoint": token}))
        }
        ("/common/discovery/instance", _) => ok(json!({"metadata": []})),
        ("/identity", "2019-08-01") if is_managed && call.header("x-identity-header") == "h" => {
            token(call.field("resource"))
        }
        ("/metadata/identity/oauth2/token", "2018-02-01") if is_managed && call.header("metadata") == "true" => {
            token(call.field("resource"))
        }
        _ => reply(401, "denied"),
    }
}

async fn cloud() -> Cloud {
    Cloud::start(&CLOUDS.map(|(login, management, _)| [login, management]).concat(), Box::new(api)).await
}

fn one_pool(settings: &str) -> String {
    configuration("azure", "subscription_id: sub", &[("pool", settings)])
}

#[tokio::test]
async fn targets_are_those_of_prometheus_with_each_method_of_authentication() {
    let cloud = cloud().await;
    let common = format!("subscription_id: sub, {}", cloud.proxy_settings());
    let identity = format!("http://{}/identity", cloud.address);
    let file = cloud.file("token", "jwt");
    let managed = [("IDENTITY_ENDPOINT", identity.as_str()), ("IDENTITY_HEADER", "h")];
    let application = [("AZURE_TENANT_ID", "tenant"), ("AZURE_CLIENT_ID", "app")];
    let small = |settings: &str| format!("resource_group: small, {settings}");
    let sdk = small("authentication_method: SDK");
    let pools = [
        ("all", &*format!("{OAUTH}, port: 9100")),
        ("china", &small(&format!("{OAUTH}, environment: AzureChinaCloud"))),
        ("government", &small(&format!("{OAUTH}, environment: azureUSGovernment"))),
        ("managed", &small("authentication_method: ManagedIdentity, client_id: assigned")),
        ("sdk", &sdk),
        ("workload", &small("authentication_method: WorkloadIdentity")),
    ];
    let all = configuration("azure", &common, &pools);
    let only_sdk = configuration("azure", &common, &[("sdk", &sdk)]);
    let with_file = [&managed[..], &application, &[("AZURE_FEDERATED_TOKEN_FILE", &file)]].concat();
    let with_secret = [&managed[..], &application, &[("AZURE_CLIENT_SECRET", "s&")]].concat();
    let only_sdk = join(cloud.compare(&only_sdk, &with_secret, &[1]), cloud.compare(&only_sdk, &managed, &[1]));
    join(cloud.compare(&all, &with_file, &[2 + MEMBER_COUNT, 1, 1, 1, 1, 1]), only_sdk).await;
    assert!(cloud.count(r#""client_id": "assigned""#) > 0);
}

#[tokio::test(start_paused = true)]
async fn a_machine_gets_its_token_from_the_metadata_service() {
    let cloud = cloud().await;
    let host = format!("http://{}", cloud.address);
    let text = one_pool("resource_group: small, authentication_method: ManagedIdentity");
    let (pools, _) = cloud.pools(&text, &[("AZURE_POD_IDENTITY_AUTHORITY_HOST", &host)]);
    assert_eq!(complete(&pools).await["pool"].len(), 1);
}

#[tokio::test(start_paused = true)]
async fn interfaces_are_requested_within_a_limit_and_cached() {
    let cloud = cloud().await;
    let (pools, metrics) = cloud.pools(&one_pool(&format!("{OAUTH}, refresh_interval: 1m")), &[]);
    complete(&pools).await;
    assert_eq!(cloud.max_concurrency(), 16);
    Clock::system().sleep(Duration::from_secs(90)).await;
    assert_has(&metrics.encode().unwrap(), &format!("sd_azure_cache_hit_total {}\n", MEMBER_COUNT + 4));
    assert_eq!([cloud.count("/stopped"), cloud.count("/token")], [2, 1]);
    for (minutes, count) in [(9, MEMBER_COUNT), (4, 2 * MEMBER_COUNT)] {
        Clock::system().sleep(Duration::from_secs(minutes * 60)).await;
        assert_eq!(cloud.count("networkInterfaces/nic"), count);
    }
}

#[tokio::test(start_paused = true)]
async fn power_states_stay_while_their_list_fails() {
    let cloud = cloud().await;
    let (pools, metrics) = cloud.pools(&one_pool(&format!("{OAUTH}, refresh_interval: 1m")), &[]);
    let first = complete(&pools).await;
    // The link to the second page of the scale set does not ask for states.
    assert_eq!(values_of(&first["pool"], "__meta_azure_machine_state"), ["running", "starting"]);
    cloud.fail("statusOnly", reply(403, "denied"), 1);
    Clock::system().sleep(Duration::from_secs(90)).await;
    assert_has(&log::take(), "power states");
    assert_has(&metrics.encode().unwrap(), "sd_azure_failures_total 1\n");
    assert_eq!(pools[0].targets(), first["pool"]);
}

#[tokio::test(start_paused = true)]
async fn a_flexible_scale_set_is_not_asked_for_power_states() {
    let cloud = cloud().await;
    let set = json!({"id": id("virtualMachineScaleSets/pool"), "name": "pool", "properties": {"orchestrationMode": "Flexible"}});
    cloud.fail("sub/providers/Microsoft.Compute/virtualMachineScaleSets", ok(json!({"value": [set]})), 1);
    let (pools, _) = cloud.pools(&one_pool(OAUTH), &[]);
    assert_eq!(complete(&pools).await["pool"].len(), 2 + MEMBER_COUNT);
    assert_eq!(cloud.count("instanceView"), 0);
}

#[tokio::test(start_paused = true)]
async fn a_failure_of_one_interface_fails_the_refresh() {
    let cloud = cloud().await;
    cloud.fail("/public", interface(json!(true), json!({})), 1);
    let (pools, metrics) = cloud.pools(&one_pool(&format!("{OAUTH}, resource_group: small")), &[]);
    assert_has(&log::next().await, "the machine web has no private IP address");
    cloud.fail("/public", reply(403, "denied"), 1);
    assert_has(&log::next().await, "networkInterfaces/public?");
    assert_has(&metrics.encode().unwrap(), "sd_azure_failures_total 2\n");
    assert!(pools[0].targets().is_empty());
}

#[tokio::test(start_paused = true)]
async fn errors_name_what_is_not_supported() {
    let cloud = cloud().await;
    let host = format!("http://{}", cloud.address);
    let cases = [
        ("SDK", "AZURE_CLIENT_CERTIFICATE_PATH", "get a token: read dev: "),
        ("SDK", "AZURE_USERNAME", "AZURE_USERNAME is set, but"),
        ("SDK", "AZURE_TOKEN_CREDENTIALS", "AZURE_TOKEN_CREDENTIALS=dev is not supported"),
        ("SDK", "OTHER", "logins of the Azure CLI are not supported"),
        ("ManagedIdentity", "IMDS_ENDPOINT", "Azure Arc is not supported"),
        ("ManagedIdentity", "MSI_ENDPOINT", "MSI_ENDPOINT is set, but"),
        ("ManagedIdentity", "IDENTITY_SERVER_THUMBPRINT", "Service Fabric is not supported"),
        ("WorkloadIdentity", "OTHER", "authentication_method WorkloadIdentity: AZURE_FEDERATED_TOKEN_FILE is not set"),
        ("SDK, environment: Stack", "OTHER", "environment \"Stack\" is none of"),
    ];
    for (method, variable, message) in cases {
        let variables = [
            ("AZURE_POD_IDENTITY_AUTHORITY_HOST", &*host),
            ("AZURE_TENANT_ID", "t"),
            ("AZURE_CLIENT_ID", "c"),
            (variable, "dev"),
        ];
        assert_has(&cloud.error(&one_pool(&format!("authentication_method: {method}")), &variables).await, message);
    }
}

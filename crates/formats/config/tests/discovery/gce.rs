//! Google Compute Engine. Each test sets `GCE_METADATA_HOST` to its mock.

use std::process::Command;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures::future::join_all;
use serde_json::{Value, json};
use stdx::Clock;

use crate::cloud::{Call, Cloud, Reply, ok, reply};
use crate::log::{self, assert_has};
use crate::{complete, configuration};

const COMPUTE_SCOPE: &str = "https://www.googleapis.com/auth/compute.readonly";
const PLATFORM_SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";
const IMPERSONATION: &str = "https://iamcredentials.googleapis.com/v1/projects/-/serviceAccounts/a:generateAccessToken";

fn instances(call: &Call) -> Reply {
    let full = json!({
        "id": "18446744073709551615", "name": "web", "status": "RUNNING", "zone": "zones/north-a", "machineType": "types/e2",
        "networkInterfaces": [
            {
                "name": "nic0", "network": "networks/a", "subnetwork": "subnetworks/b", "networkIP": "10.0.0.1",
                "accessConfigs": [{"type": "ONE_TO_ONE_NAT", "natIP": "192.0.2.1"}],
            },
            {"name": "nic0.2", "networkIP": "10.1.0.1"},
        ],
        "tags": {"items": ["http", "ssh"]}, "labels": {"cost-center": "7"},
        "metadata": {"items": [{"key": "startup-script", "value": "a\nb"}, {"key": "no-value"}]},
    });
    let interface = json!({"name": "nic0", "networkIP": "10.0.0.2", "accessConfigs": [{"type": "DIRECT_IPV6", "natIP": "192.0.2.2"}]});
    let sparse = json!({"id": "2", "tags": {}, "metadata": {}, "networkInterfaces": [interface]});
    match (call.field("filter"), call.field("pageToken")) {
        ("", "") => ok(json!({"items": [full, {"id": "3"}], "nextPageToken": "a+b="})),
        ("", "a+b=") => ok(json!({"kind": "compute#instanceList", "nextPageToken": "c"})),
        ("", "c") => ok(json!({"items": [sparse]})),
        ("name = \"web\"", "") => ok(json!({"items": [full]})),
        _ => reply(400, "invalid filter"),
    }
}

/// Runs `openssl` in a folder with these files, and returns its output if it succeeds.
fn openssl(line: &str, files: &[(&str, &[u8])]) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    files.iter().for_each(|(name, bytes)| std::fs::write(folder.path().join(name), bytes).unwrap());
    let run = Command::new("openssl").args(line.split(' ')).current_dir(&folder).output().unwrap();
    run.status.success().then(|| String::from_utf8(run.stdout).unwrap())
}

/// The scope of an assertion, if it is valid.
fn asserted_scope(assertion: &str, key: &str) -> Option<String> {
    let parts: Vec<_> = assertion.split('.').map(|part| URL_SAFE_NO_PAD.decode(part).unwrap()).collect();
    let files =
        [("key", key.as_bytes()), ("signed", assertion.rsplit_once('.')?.0.as_bytes()), ("signature", &parts[2])];
    openssl("dgst -sha256 -prverify key -signature signature signed", &files)?;
    let [header, claims] = [0, 1].map(|at| serde_json::from_slice::<Value>(&parts[at]).unwrap());
    let issued = claims["iat"].as_i64()?;
    let expiry = claims["exp"].as_i64()?;
    let now = Clock::system().wall_ms() / 1000;
    let is_valid = header == json!({"alg": "RS256", "typ": "JWT", "kid": "k"})
        && (claims["iss"] == "a@example.org" && claims["aud"] == "https://oauth2.googleapis.com/token")
        && ((issued..expiry).contains(&now) && expiry - issued <= 3600);
    is_valid.then(|| claims["scope"].as_str().unwrap().to_owned())
}

/// The API, whose tokens are their scopes.
fn api(call: &Call, key: &str) -> Reply {
    let has = |fields: &[(&str, &str)]| fields.iter().all(|(name, value)| call.field(name) == *value);
    let scope = call.header("authorization").trim_start_matches("Bearer ");
    let exchange = [
        ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
        ("requested_token_type", "urn:ietf:params:oauth:token-type:access_token"),
        ("subject_token", "subject"),
        ("subject_token_type", "jwt"),
        ("audience", "pool"),
    ];
    let refresh = [("grant_type", "refresh_token"), ("refresh_token", "r"), ("client_id", "c"), ("client_secret", "s")];
    let granted = match (call.host.as_str(), call.path.as_str()) {
        ("compute.googleapis.com", "/compute/v1/projects/shop/zones/north-a/instances") if scope == COMPUTE_SCOPE => {
            return instances(call);
        }
        ("iamcredentials.googleapis.com", _) if scope == PLATFORM_SCOPE => {
            let scope = &serde_json::from_str::<Value>(&call.body).unwrap()["scope"][0];
            return ok(json!({"accessToken": scope, "expireTime": "2200-01-01T00:00:00Z"}));
        }
        (_, "/subject") if call.header("proof") == "p" => return ok(json!({"id_token": "subject"})),
        (_, "/computeMetadata/v1/instance/service-accounts/default/token")
            if call.header("metadata-flavor") == "Google" =>
        {
            Some(call.field("scopes").to_owned())
        }
        ("oauth2.googleapis.com", "/token") if has(&refresh) => Some(COMPUTE_SCOPE.to_owned()),
        ("oauth2.googleapis.com", "/token")
            if has(&[("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer")]) =>
        {
            asserted_scope(call.field("assertion"), key)
        }
        ("sts.googleapis.com", "/v1/token") if has(&exchange) => Some(call.field("scope").to_owned()),
        _ => None,
    };
    let token = |scope| ok(json!({"access_token": scope, "token_type": "Bearer", "expires_in": 3600}));
    granted.map_or_else(|| reply(403, "denied"), token)
}

async fn cloud(key: &str) -> Cloud {
    let key = key.to_owned();
    Cloud::start(&["*.googleapis.com"], Box::new(move |call| api(call, &key))).await
}

fn text() -> String {
    let pools = [("all", "port: 9100"), ("filtered", "filter: 'name = \"web\"', tag_separator: ';'")];
    configuration("gce", "project: shop, zone: north-a", &pools)
}

fn external_account(source: Value) -> Value {
    json!({
        "type": "external_account", "audience": "pool", "subject_token_type": "jwt", "credential_source": source,
        "token_url": "https://sts.googleapis.com/v1/token",
    })
}

#[tokio::test]
async fn targets_are_those_of_prometheus_with_each_kind_of_credentials() {
    let key = openssl("genpkey -algorithm RSA", &[]).unwrap();
    let cloud = cloud(&key).await;
    let account =
        json!({"type": "service_account", "client_email": "a@example.org", "private_key_id": "k", "private_key": key});
    let mut federated = external_account(json!({
        "url": format!("http://{}/subject", cloud.address), "headers": {"proof": "p"},
        "format": {"type": "json", "subject_token_field_name": "id_token"},
    }));
    federated["service_account_impersonation_url"] = json!(IMPERSONATION);
    let files = [account, external_account(json!({"file": cloud.file("subject", "subject\n")})), federated];
    let paths = files.iter().enumerate().map(|(at, file)| cloud.file(&at.to_string(), &file.to_string()));
    let mut variables: Vec<_> = paths.map(|path| ("GOOGLE_APPLICATION_CREDENTIALS", path)).collect();
    let user = json!({"type": "authorized_user", "refresh_token": "r", "client_id": "c", "client_secret": "s"});
    let in_home = "/.config/gcloud/application_default_credentials.json";
    variables.push(("HOME", cloud.file(&format!("home{in_home}"), &user.to_string()).replace(in_home, "")));
    let cloud = &cloud;
    let text = &text();
    let compare = async |(name, value): &(&str, String)| {
        cloud.compare(text, &[("GCE_METADATA_HOST", &cloud.address), (name, value)], &[2, 1]).await
    };
    join_all(variables.iter().map(compare)).await;
    assert_eq!(cloud.count("service-accounts/default"), 0);
    cloud.compare(text, &[("GCE_METADATA_HOST", &cloud.address)], &[2, 1]).await;
}

#[tokio::test(start_paused = true)]
async fn a_service_account_is_impersonated() {
    let cloud = cloud("").await;
    let file = json!({
        "type": "impersonated_service_account", "service_account_impersonation_url": IMPERSONATION, "delegates": ["d"],
        "source_credentials": external_account(json!({"file": cloud.file("subject", "subject")})),
    });
    let path = cloud.file("credentials", &file.to_string());
    let (pools, _) =
        cloud.pools(&text(), &[("GCE_METADATA_HOST", &cloud.address), ("GOOGLE_APPLICATION_CREDENTIALS", &path)]);
    assert_eq!(complete(&pools).await["all"].len(), 2);
    assert_eq!(cloud.count(r#""delegates":["d"]"#), 2);
}

#[tokio::test(start_paused = true)]
async fn a_token_is_renewed_after_half_of_its_lifetime_and_after_a_failure() {
    let cloud = cloud("").await;
    let text = configuration("gce", "project: shop", &[("pool", "zone: north-a")]);
    let _pools = cloud.pools(&text, &[("GCE_METADATA_HOST", &cloud.address)]);
    for (minutes, count) in [(29, 1), (3, 2)] {
        Clock::system().sleep(Duration::from_secs(minutes * 60)).await;
        assert_eq!(cloud.count("/token"), count);
    }
    cloud.fail("/instances", reply(401, "revoked"), 1);
    assert_has(&log::next().await, "revoked");
    Clock::system().sleep(Duration::from_secs(90)).await;
    assert_eq!(cloud.count("/token"), 3);
}

#[tokio::test(start_paused = true)]
async fn errors_name_the_credentials() {
    let cloud = cloud("").await;
    let cases = [
        (json!({"type": "gdch_service_account"}), "credentials of type \"gdch_service_account\" are not supported"),
        (external_account(json!({"environment_id": "aws1"})), "credential_source.environment_id is not supported"),
        (external_account(json!({"executable": {}})), "credential_source.executable is not supported"),
        (json!({"type": "service_account", "private_key": "a"}), "private_key is no RSA key"),
        (json!({"type": "authorized_user"}), "POST oauth2.googleapis.com/token: server returned HTTP status 403"),
    ];
    let metadata = ("GCE_METADATA_HOST", cloud.address.as_str());
    for (file, message) in cases {
        let path = cloud.file("credentials", &file.to_string());
        let error = cloud.error(&text(), &[metadata, ("GOOGLE_APPLICATION_CREDENTIALS", &path)]).await;
        assert_has(&error, &path);
        assert_has(&error, message);
    }
    cloud.fail("/token", reply(404, ""), usize::MAX);
    assert_has(&cloud.error(&text(), &[metadata]).await, "GOOGLE_APPLICATION_CREDENTIALS is not set");
}

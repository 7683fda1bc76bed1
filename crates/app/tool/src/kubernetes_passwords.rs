//! The passwords that a release of the Helm chart generates. They are made in the cluster, because Argo CD renders the chart again
//! for each sync, and can't look up earlier ones.
//!
//! A store that chart 0.6.0 has installed has a key in its StatefulSet. Pods with that former key and pods with the generated key
//! run side by side during an upgrade or a rollback, so such a store accepts both, through the Secret `PREFIX-store-users`.

use anyhow::{Context, Result, anyhow, ensure};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Map, Value, json};

use crate::kubernetes_certificates::{Secrets, field};

/// The ID of the generated key. The former key has another one.
const KEY_ID: &str = "ringwood-cluster";
/// The file in which the store's server, the Versity gateway, has further users.
const USERS_FILE: &str = "users.json";

/// An access key of the store.
pub(crate) struct StoreKey {
    pub(crate) id: String,
    pub(crate) secret: String,
}

/// Makes the password of Grafana's admin, if it is missing.
pub(crate) async fn keep_grafana_password(secrets: &Secrets) -> Result<()> {
    let data = json!({"GF_SECURITY_ADMIN_PASSWORD": password()?});
    secrets.read_or_create(&secrets.name("grafana-admin"), data).await.map(drop)
}

/// The key of the store, which is made if it is missing.
pub(crate) async fn store_key(secrets: &Secrets) -> Result<StoreKey> {
    let name = secrets.name("store-keys");
    let data = json!({"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": password()?});
    let secret = secrets.read_or_create(&name, data).await?;
    let get = |key| field(&secret, key).with_context(|| format!("Secret {name} has no {key}"));
    Ok(StoreKey { id: get("AWS_ACCESS_KEY_ID")?, secret: get("AWS_SECRET_ACCESS_KEY")? })
}

/// Makes the store's key if it is missing, and withdraws the former key when the last pod with it has ended.
pub(crate) async fn keep_store_key(secrets: &Secrets) -> Result<()> {
    let wanted = users(&[&store_key(secrets).await?]);
    let name = secrets.name("store-users");
    let Some(known) = secrets.read(&name).await? else { return Ok(()) };
    if field(&known, USERS_FILE).as_ref() == Some(&wanted) {
        return Ok(());
    }
    let store = secrets.name("store");
    if !secrets.pods().await?.iter().any(|pod| uses_former_key(pod, &store))
        && secrets.put(&name, Some(&known), "Opaque", json!({USERS_FILE: wanted})).await?
    {
        println!("{store} no longer accepts its former key");
    }
    Ok(())
}

/// Lists the former key and the generated key as users of the store. Returns the patch that makes its StatefulSet read that list.
///
/// The chart does not have the fields of this patch, so Helm keeps them in a rollback.
pub(crate) async fn accept_both_keys(secrets: &Secrets, former: &StoreKey) -> Result<Value> {
    let data = json!({USERS_FILE: users(&[former, &store_key(secrets).await?])});
    let name = secrets.name("store-users");
    let known = secrets.read(&name).await?;
    ensure!(secrets.put(&name, known.as_ref(), "Opaque", data).await?, "Secret {name} was changed meanwhile");
    let container = json!({
        "name": "store",
        "env": [{"name": "VGW_IAM_DIR", "value": "/users"}, {"name": "VGW_IAM_CACHE_DISABLE", "value": "true"}],
        "volumeMounts": [{"name": "users", "mountPath": "/users", "readOnly": true}],
    });
    let volume = json!({"name": "users", "secret": {"secretName": name}});
    Ok(json!({"spec": {"template": {"spec": {"containers": [container], "volumes": [volume]}}}}))
}

fn password() -> Result<String> {
    let mut random = [0; 24];
    getrandom::fill(&mut random).map_err(|error| anyhow!("get random bytes: {error}"))?;
    // A leading hyphen would make the password a flag in commands.
    Ok(URL_SAFE_NO_PAD.encode(random).replace('-', "_"))
}

/// The content of [`USERS_FILE`].
fn users(keys: &[&StoreKey]) -> String {
    let account = |key: &&StoreKey| (key.id.clone(), json!({"access": key.id, "secret": key.secret, "role": "admin"}));
    json!({"accessAccounts": keys.iter().map(account).collect::<Map<_, _>>()}).to_string()
}

/// Whether a pod may still send requests to the store, and has not mounted the generated key.
fn uses_former_key(pod: &Value, store: &str) -> bool {
    let has_flag = |flag: &str| {
        let containers = pod["spec"]["containers"].as_array().into_iter().flatten();
        containers.filter_map(|container| container["args"].as_array()).flatten().any(|argument| argument == flag)
    };
    !matches!(pod["status"]["phase"].as_str(), Some("Succeeded" | "Failed"))
        && has_flag(&format!("--bucket.setting=aws_endpoint=http://{store}:9000"))
        && !has_flag("--bucket.setting=credentials_path=/etc/bucket")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_live_clients_without_the_generated_key_keep_the_former_key() {
        let uses = |phase: &str, flags: &[&str]| {
            let containers = json!([{"name": "proxy"}, {"name": "ringwood", "args": flags}]);
            uses_former_key(&json!({"spec": {"containers": containers}, "status": {"phase": phase}}), "r-store")
        };
        let endpoint = "--bucket.setting=aws_endpoint=http://r-store:9000";
        assert!(uses("Running", &[endpoint]) && uses("Pending", &[endpoint]));
        assert!(!uses("Succeeded", &[endpoint]));
        assert!(!uses("Running", &[endpoint, "--bucket.setting=credentials_path=/etc/bucket"]));
        assert!(!uses("Running", &["--bucket.setting=aws_endpoint=http://other-store:9000"]));
    }
}

//! The format of a kubeconfig file. As in client-go, unknown keys are ignored, and an empty text is not set.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use yaml::{MistakeKind, Mistakes, Node, Reader, Value};

use super::error::KubeconfigError;

/// The extension of a cluster that is passed to credential plugins.
const PLUGIN_EXTENSION: &str = "client.authentication.k8s.io/exec";

/// A cluster and the user who connects to it.
pub(super) struct Context {
    pub(super) cluster: Cluster,
    pub(super) user: User,
    pub(super) plugin_extension: Option<Node>,
    /// The folder that paths are relative to.
    pub(super) folder: PathBuf,
}

yaml::record! {
    pub(super) struct Cluster: "v1.Cluster" {
        pub(super) server: String,
        pub(super) tls_server_name as "tls-server-name": String,
        pub(super) insecure_skip_tls_verify as "insecure-skip-tls-verify": bool,
        pub(super) certificate_authority as "certificate-authority": String,
        pub(super) certificate_authority_data as "certificate-authority-data": String,
        pub(super) proxy_url as "proxy-url": String,
    }
}

yaml::record! {
    pub(super) struct User: "v1.AuthInfo" {
        pub(super) client_certificate as "client-certificate": String,
        pub(super) client_certificate_data as "client-certificate-data": String,
        pub(super) client_key as "client-key": String,
        pub(super) client_key_data as "client-key-data": String,
        pub(super) token: String,
        pub(super) token_file as "tokenFile": String,
        pub(super) username: String,
        pub(super) password: Option<String>,
        pub(super) as_user as "as": String,
        pub(super) as_uid as "as-uid": String,
        pub(super) as_groups as "as-groups": Vec<String>,
        pub(super) as_user_extra as "as-user-extra": BTreeMap<String, Vec<String>>,
        pub(super) auth_provider as "auth-provider": Option<Provider>,
        pub(super) exec: Option<Plugin>,
    }
}

yaml::record! {
    pub(super) struct Provider: "v1.AuthProviderConfig" {
        pub(super) name: String,
        pub(super) config: BTreeMap<String, String>,
    }
}

yaml::record! {
    pub(super) struct Plugin: "v1.ExecConfig" {
        pub(super) api_version as "apiVersion": String,
        pub(super) command: String,
        pub(super) args: Vec<String>,
        pub(super) env: Vec<Variable>,
        pub(super) interactive_mode as "interactiveMode": String,
        pub(super) provide_cluster_info as "provideClusterInfo": bool,
    }
}

yaml::record! {
    pub(super) struct Variable: "v1.ExecEnvVar" {
        pub(super) name: String,
        pub(super) value: String,
    }
}

impl Context {
    /// The current context of a file. If several documents define a name, the first one wins.
    pub(super) fn current(bytes: &[u8], folder: &Path) -> Result<Self, KubeconfigError> {
        let documents = documents(bytes)?;
        let find = |kind, name| documents.iter().find_map(|document| named(document, kind, name));
        let require =
            |kind, name| find(kind, name).ok_or_else(|| KubeconfigError::Unknown { kind, name: String::from(name) });
        let current = documents.iter().find_map(|document| text(document, "current-context"));
        let context = require("context", current.ok_or(KubeconfigError::Missing("current-context"))?)?;
        let cluster = require("cluster", text(context, "cluster").unwrap_or_default())?;
        let plugin_extension = named(cluster, "extension", PLUGIN_EXTENSION).cloned();
        let cluster: Cluster = read(cluster)?;
        if cluster.server.is_empty() {
            return Err(KubeconfigError::Missing("the server of the cluster"));
        }
        // A context with an unknown user is anonymous.
        let user = text(context, "user").and_then(|name| find("user", name));
        let user = user.map(read).transpose()?.unwrap_or_default();
        Ok(Self { cluster, user, plugin_extension, folder: folder.to_owned() })
    }
}

/// The documents in YAML or JSON.
pub(super) fn documents(bytes: &[u8]) -> Result<Vec<Arc<Node>>, Mistakes> {
    Ok(yaml::parse_all(&yaml::decode(bytes)?)?)
}

/// Reads a value, and ignores unknown keys.
pub(super) fn read<T: Value + Default>(node: &Node) -> Result<T, Mistakes> {
    let mut reader = Reader::default();
    let mut value = T::default();
    reader.read(node, &mut value);
    let Err(Mistakes(mut mistakes)) = reader.finish(()) else { return Ok(value) };
    mistakes.retain(|mistake| mistake.kind != MistakeKind::UnknownKey);
    if mistakes.is_empty() { Ok(value) } else { Err(Mistakes(mistakes)) }
}

/// A setting, unless it is empty.
pub(super) fn if_set(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

/// An entry of a list such as `users: [{name: me, user: {}}]`, whose kind is `user`.
fn named<'a>(parent: &'a Node, kind: &str, name: &str) -> Option<&'a Node> {
    parent.get(&format!("{kind}s"))?.items().find(|entry| text(entry, "name") == Some(name))?.get(kind)
}

fn text<'a>(parent: &'a Node, key: &str) -> Option<&'a str> {
    parent.get(key).filter(|value| !value.is_null())?.text()
}

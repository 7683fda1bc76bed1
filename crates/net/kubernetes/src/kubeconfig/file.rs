//! The current context of a kubeconfig file.
//!
//! Only the cluster and the user of the current context are read, so a mistake in another entry does no harm.

use std::path::Path;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde_json::Value;
use yaml::{Content, Mistakes, Node, Reader};

use super::error::KubeconfigError;
use super::schema::{Cluster, User};

/// The settings whose values are booleans. All other scalars are texts, even if they look like numbers.
const BOOLEANS: [&str; 2] = ["insecure-skip-tls-verify", "provideClusterInfo"];

/// A cluster and the user who connects to it. Paths include the folder of the file, and no text is empty.
pub(super) struct Context {
    /// The URL of the cluster's API server.
    pub(super) server: String,
    pub(super) cluster: Cluster,
    pub(super) user: User,
}

impl Context {
    /// The current context of a file in `folder`. If several documents define a name, the first one wins.
    pub(super) fn current(bytes: &[u8], folder: &Path) -> Result<Self, KubeconfigError> {
        let documents = documents(bytes)?;
        let find = |kind, name| documents.iter().find_map(|document| named(document, kind, name));
        let unknown = |kind, name: &str| KubeconfigError::Unknown { kind, name: name.to_owned() };
        let current = documents.iter().find_map(|document| text(document, "current-context"));
        let current = current.ok_or(KubeconfigError::Missing("current-context"))?;
        let context = find("context", current).ok_or_else(|| unknown("context", current))?;
        let name = text(context, "cluster").unwrap_or_default();
        let mut cluster: Cluster =
            read("cluster", name, find("cluster", name).ok_or_else(|| unknown("cluster", name))?)?;
        let name = text(context, "user").unwrap_or_default();
        // A context with an unknown user is anonymous.
        let mut user: User = find("user", name).map(|user| read("user", name, user)).transpose()?.unwrap_or_default();

        // A command without a slash is looked up in `PATH`.
        let command = user.exec.as_mut().and_then(|exec| exec.command.as_mut()).filter(|command| command.contains('/'));
        let files = [
            &mut cluster.certificate_authority,
            &mut user.client_certificate,
            &mut user.client_key,
            &mut user.token_file,
        ];
        for path in files.into_iter().flatten().chain(command) {
            *path = folder.join(&path).display().to_string();
        }
        let server = cluster.server.clone().ok_or(KubeconfigError::Missing("the server of the cluster"))?;
        Ok(Self { server, cluster, user })
    }
}

/// The documents in YAML or JSON.
pub(super) fn documents(bytes: &[u8]) -> Result<Vec<Arc<Node>>, Mistakes> {
    Ok(yaml::parse_all(&yaml::decode(bytes)?)?)
}

/// The text of a key, unless it is null or empty.
pub(super) fn text<'a>(parent: &'a Node, key: &str) -> Option<&'a str> {
    parent.get(key).filter(|value| !value.is_null())?.text().filter(|text| !text.is_empty())
}

/// An entry of a list such as `users: [{name: me, user: {}}]`, whose kind is `user`.
fn named<'a>(parent: &'a Node, kind: &str, name: &str) -> Option<&'a Node> {
    let entry = parent.get(&format!("{kind}s"))?.items().find(|entry| text(entry, "name") == Some(name))?;
    entry.get(kind).filter(|settings| !settings.is_null())
}

fn read<T: DeserializeOwned>(kind: &'static str, name: &str, node: &Node) -> Result<T, KubeconfigError> {
    serde_json::from_value(settings(node)).map_err(|source| KubeconfigError::Invalid {
        kind,
        name: name.to_owned(),
        source,
    })
}

/// Converts settings to JSON. As in client-go, `token: ""` and `token: null` are the same as no token.
fn settings(node: &Node) -> Value {
    let member = |key: &str| {
        let value = node.get(key).filter(|value| !value.is_null())?;
        let converted = match key {
            // These may be empty.
            "password" | "value" => settings(value),
            _ if value.text() == Some("") => return None,
            "extensions" => value.items().filter(|entry| entry.get("extension").is_some()).map(typed).collect(),
            _ if BOOLEANS.contains(&key) => typed(value),
            _ => settings(value),
        };
        Some((key.to_owned(), converted))
    };
    match &node.content {
        Content::Scalar { text, .. } => Value::from(&**text),
        Content::Sequence(_) => node.items().map(settings).collect(),
        Content::Mapping(_) => node.keys().into_iter().filter_map(member).collect(),
    }
}

/// Converts any value to JSON, with its booleans and numbers.
fn typed(node: &Node) -> Value {
    match &node.content {
        Content::Scalar { .. } if node.is_null() => Value::Null,
        Content::Scalar { text, is_plain } => {
            let (mut reader, mut boolean) = (Reader::default(), false);
            reader.read(node, &mut boolean);
            match (reader.finish(()), text.parse()) {
                (Ok(()), _) => Value::Bool(boolean),
                (_, Ok(number)) if *is_plain => Value::Number(number),
                _ => Value::from(&**text),
            }
        }
        Content::Sequence(_) => node.items().map(typed).collect(),
        Content::Mapping(_) => node.keys().into_iter().filter_map(|key| Some((key, typed(node.get(key)?)))).collect(),
    }
}

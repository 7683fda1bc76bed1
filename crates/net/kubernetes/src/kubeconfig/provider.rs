//! The auth providers `oidc` and `gcp`, which preceded credential plugins.

use std::process::Stdio;

use stdx::Clock;
use tokio::process::Command;
use yaml::Node;

use super::credentials::{Credentials, inline, is_fresh};
use super::error::KubeconfigError;
use super::file::{Provider, documents, if_set};
use super::plugin::run;

/// The token in the file, or else the one that the command of `gcp` prints.
pub(super) async fn credentials(provider: &Provider, clock: &Clock) -> Result<Credentials, KubeconfigError> {
    match (provider.name.as_str(), setting(provider, "id-token")) {
        ("oidc" | "gcp", Some(token)) => Ok(Credentials::bearer(inline(token))),
        ("oidc", None) => Err(KubeconfigError::Missing("the id-token of the auth-provider")),
        ("gcp", None) => gcp(provider, clock).await,
        (name, _) => Err(KubeconfigError::Provider(name.to_owned())),
    }
}

async fn gcp(provider: &Provider, clock: &Clock) -> Result<Credentials, KubeconfigError> {
    if let (Some(token), Some(expiry)) = (setting(provider, "access-token"), setting(provider, "expiry")) {
        let cached = Credentials::bearer(inline(token)).expiring(Some(expiry))?;
        if is_fresh(cached.expires_ms, clock) {
            return Ok(cached);
        }
    }
    let words = |key| setting(provider, key).unwrap_or_default().split_whitespace();
    let program = setting(provider, "cmd-path").ok_or(KubeconfigError::Missing("the cmd-path of the auth-provider"))?;
    let mut command = Command::new(program);
    command.args(words("cmd-args")).stdin(Stdio::null()).stderr(Stdio::piped());
    for name in words("cmd-drop-env") {
        command.env_remove(name);
    }
    let output = run(command).await?;
    let Some(token_path) = setting(provider, "token-key") else {
        return Ok(Credentials::bearer(inline(String::from_utf8_lossy(&output).trim())));
    };
    let documents = documents(&output).map_err(KubeconfigError::Output)?;
    let field = |path: &str| {
        let found = documents.first().and_then(|document| select(document, path));
        found.ok_or_else(|| KubeconfigError::MissingOutput(path.to_owned()))
    };
    let expiry = setting(provider, "expiry-key").map(field).transpose()?;
    Credentials::bearer(inline(field(token_path)?)).expiring(expiry)
}

fn setting<'a>(provider: &'a Provider, key: &str) -> Option<&'a str> {
    if_set(provider.config.get(key)?)
}

/// The text at a JSONPath of keys and indexes, such as `{.credential.access_token}`.
fn select<'a>(root: &'a Node, path: &str) -> Option<&'a str> {
    let mut steps = path.split(['{', '}', '$', '.', '[', ']', '"', '\'']).filter_map(if_set);
    let found = steps.try_fold(root, |node, step| node.get(step).or_else(|| node.item(step.parse().ok()?)));
    found.filter(|node| !node.is_null())?.text()
}

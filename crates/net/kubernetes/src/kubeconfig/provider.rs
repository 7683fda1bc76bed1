//! The auth providers `oidc` and `gcp`, which preceded credential plugins.

use std::process::Stdio;

use model::Timestamp;
use serde_json::Value;
use stdx::Clock;
use tokio::process::Command;

use super::error::KubeconfigError;
use super::schema::AuthProvider;
use super::{is_fresh, parse_expiry, plugin};

/// A token, and when the token expires.
type Token = (String, Option<Timestamp>);

/// The token in the file, or else the token that the command of `gcp` prints.
pub(super) async fn token(provider: &AuthProvider, clock: &Clock) -> Result<Token, KubeconfigError> {
    match (provider.name.as_str(), provider.config.get("id-token")) {
        ("oidc" | "gcp", Some(token)) => Ok((token.clone(), None)),
        ("oidc", None) => Err(KubeconfigError::Missing("the id-token of the auth-provider")),
        ("gcp", None) => gcp_token(provider, clock).await,
        (name, _) => Err(KubeconfigError::Provider(name.to_owned())),
    }
}

async fn gcp_token(provider: &AuthProvider, clock: &Clock) -> Result<Token, KubeconfigError> {
    let setting = |key: &str| provider.config.get(key).map(String::as_str);
    if let (Some(token), Some(expiry)) = (setting("access-token"), setting("expiry")) {
        let expiry = parse_expiry(expiry)?;
        if is_fresh(expiry, clock) {
            return Ok((token.to_owned(), Some(expiry)));
        }
    }
    let words = |key| setting(key).unwrap_or_default().split_whitespace();
    let program = setting("cmd-path").ok_or(KubeconfigError::Missing("the cmd-path of the auth-provider"))?;
    let mut command = Command::new(program);
    command.args(words("cmd-args")).stdin(Stdio::null()).stderr(Stdio::piped());
    for name in words("cmd-drop-env") {
        command.env_remove(name);
    }
    let output = plugin::run(command).await?;
    let Some(token_path) = setting("token-key") else {
        return Ok((String::from_utf8_lossy(&output).trim().to_owned(), None));
    };
    let output = serde_json::from_slice(&output).map_err(KubeconfigError::ProviderOutput)?;
    let field = |path: &str| select(&output, path).ok_or_else(|| KubeconfigError::MissingOutput(path.to_owned()));
    let expiry = setting("expiry-key").map(|path| parse_expiry(field(path)?)).transpose()?;
    Ok((field(token_path)?.to_owned(), expiry))
}

/// The text at a JSONPath of keys and indexes, such as `{.credential.access_token}`. `[*]` selects the first item of a list.
fn select<'a>(root: &'a Value, path: &str) -> Option<&'a str> {
    let mut steps = path.split(['{', '}', '$', '.', '[', ']', '"', '\'']).filter(|step| !step.is_empty());
    let found = steps.try_fold(root, |value, step| match value {
        Value::Array(items) if step == "*" => items.first(),
        Value::Array(items) => items.get(step.parse::<usize>().ok()?),
        _ => value.get(step),
    });
    found?.as_str()
}

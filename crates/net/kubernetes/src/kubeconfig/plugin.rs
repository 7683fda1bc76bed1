//! Credential plugins: programs that print an `ExecCredential`.

use std::io::IsTerminal;
use std::process::Stdio;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http_client::{Authentication, HttpClientConfig, Source};
use model::Timestamp;
use serde_json::{Value, json};
use tokio::process::Command;

use super::error::KubeconfigError;
use super::file::{Context, documents, text};
use super::parse_expiry;
use super::schema::{Cluster, InteractiveMode, Plugin};
use super::settings::{bearer, decode_base64};

/// The extension of a cluster that is passed to plugins.
const PLUGIN_EXTENSION: &str = "client.authentication.k8s.io/exec";

/// Runs the user's plugin, unless the user has another way to authenticate, and adds the plugin's token and certificate to a
/// client's settings. Returns when these expire.
pub(super) async fn add_credentials(
    context: &Context,
    config: &mut HttpClientConfig,
) -> Result<Option<Timestamp>, KubeconfigError> {
    let Some(plugin) = &context.user.exec else { return Ok(None) };
    if config.authentication != Authentication::None {
        return Ok(None);
    }
    let documents = documents(&run(command(plugin, context)?).await?).map_err(KubeconfigError::Output)?;
    let status = documents.first().and_then(|document| document.get("status")).filter(|status| !status.is_null());
    let status = status.ok_or(KubeconfigError::MissingStatus)?;
    let secret = |key| text(status, key).map(|text| Source::Text(text.to_owned()));
    if let Some(token) = secret("token") {
        config.authentication = bearer(token);
    }
    match (secret("clientCertificateData"), secret("clientKeyData")) {
        (Some(certificate), Some(key)) => config.tls.identity = Some((certificate, key)),
        (None, None) => {}
        _ => return Err(KubeconfigError::IncompleteIdentity),
    }
    text(status, "expirationTimestamp").map(parse_expiry).transpose()
}

/// The standard output of a program, which is killed if the request ends first.
pub(super) async fn run(mut program: Command) -> Result<Vec<u8>, KubeconfigError> {
    let command = program.as_std().get_program().display().to_string();
    let fail = |source| KubeconfigError::Run { command: command.clone(), source };
    let child = program.stdout(Stdio::piped()).kill_on_drop(true).spawn().map_err(fail)?;
    let output = child.wait_with_output().await.map_err(fail)?;
    if output.status.success() { Ok(output.stdout) } else { Err(KubeconfigError::failed(&command, &output)) }
}

fn command(plugin: &Plugin, context: &Context) -> Result<Command, KubeconfigError> {
    let mut command = Command::new(plugin.command.as_ref().ok_or(KubeconfigError::Missing("the command of exec"))?);
    let is_interactive = match plugin.interactive_mode {
        InteractiveMode::Always => true,
        InteractiveMode::Never => false,
        InteractiveMode::IfAvailable => std::io::stdin().is_terminal(),
    };
    if !is_interactive {
        command.stdin(Stdio::null()).stderr(Stdio::piped());
    }
    let mut spec = json!({"interactive": is_interactive});
    if plugin.provide_cluster_info {
        spec["cluster"] = cluster_info(&context.cluster)?;
    }
    let info = json!({"apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec});
    command.args(&plugin.args);
    command.envs(plugin.env.iter().filter_map(|variable| Some((variable.name.as_ref()?, &variable.value))));
    command.env("KUBERNETES_EXEC_INFO", info.to_string());
    Ok(command)
}

/// What a plugin with `provideClusterInfo` is told about the cluster.
fn cluster_info(cluster: &Cluster) -> Result<Value, KubeconfigError> {
    let authority = match (&cluster.certificate_authority_data, &cluster.certificate_authority) {
        (Some(data), _) => Some(decode_base64("certificate-authority", data)?),
        (None, Some(path)) => {
            Some(std::fs::read(path).map_err(|source| KubeconfigError::Authority { path: path.clone(), source })?)
        }
        (None, None) => None,
    };
    let extension = cluster.extensions.iter().find(|extension| extension.name == PLUGIN_EXTENSION);
    let members = [
        ("server", json!(cluster.server)),
        ("tls-server-name", json!(cluster.tls_server_name)),
        ("insecure-skip-tls-verify", json!(cluster.insecure_skip_tls_verify)),
        ("certificate-authority-data", json!(authority.map(|pem| BASE64_STANDARD.encode(pem)))),
        ("proxy-url", json!(cluster.proxy_url)),
        ("config", json!(extension.map(|extension| &extension.extension))),
    ];
    Ok(members.into_iter().filter(|(_, value)| !value.is_null()).collect())
}

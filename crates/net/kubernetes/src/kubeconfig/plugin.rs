//! Credential plugins: programs that print an `ExecCredential`.

use std::path::PathBuf;
use std::process::Stdio;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use tokio::process::Command;
use yaml::{Content, Node};

use super::credentials::{Credentials, identity, inline};
use super::error::KubeconfigError;
use super::file::{Context, Plugin, documents, if_set, read};

yaml::record! {
    struct Status: "v1.ExecCredentialStatus" {
        token: String,
        certificate as "clientCertificateData": String,
        key as "clientKeyData": String,
        expiry as "expirationTimestamp": String,
    }
}

/// Runs a plugin.
pub(super) async fn credentials(plugin: &Plugin, context: &Context) -> Result<Credentials, KubeconfigError> {
    let output = run(command(plugin, context).await?).await?;
    let documents = documents(&output).map_err(KubeconfigError::Output)?;
    let status = documents.first().and_then(|document| document.get("status")).filter(|status| !status.is_null());
    let status = status.ok_or_else(|| KubeconfigError::MissingOutput("status".to_owned()))?;
    let status: Status = read(status).map_err(KubeconfigError::Output)?;
    let token = if_set(&status.token).map(inline).map(Credentials::bearer).unwrap_or_default();
    let identity = identity(if_set(&status.certificate).map(inline), if_set(&status.key).map(inline))?;
    Credentials { identity, ..token }.expiring(if_set(&status.expiry))
}

/// The standard output of a program, which is killed if the request ends first.
pub(super) async fn run(mut program: Command) -> Result<Vec<u8>, KubeconfigError> {
    let command = PathBuf::from(program.as_std().get_program());
    let fail = |source| KubeconfigError::Run { command: command.clone(), source };
    let child = program.stdout(Stdio::piped()).kill_on_drop(true).spawn().map_err(fail)?;
    let output = child.wait_with_output().await.map_err(fail)?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        return Err(KubeconfigError::Failed { command, status: output.status, stderr });
    }
    Ok(output.stdout)
}

async fn command(plugin: &Plugin, context: &Context) -> Result<Command, KubeconfigError> {
    let name = if_set(&plugin.command).ok_or(KubeconfigError::Missing("the command of exec"))?;
    // A name without a slash is looked up in `PATH`.
    let mut command = Command::new(if name.contains('/') { context.folder.join(name) } else { name.into() });
    let is_interactive = plugin.interactive_mode != "Never";
    if !is_interactive {
        command.stdin(Stdio::null()).stderr(Stdio::piped());
    }
    let mut spec = json!({"interactive": is_interactive});
    if plugin.provide_cluster_info {
        spec["cluster"] = cluster_info(context).await?;
    }
    let info = json!({"apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec});
    command.args(&plugin.args);
    command.envs(plugin.env.iter().map(|variable| (&variable.name, &variable.value)));
    command.env("KUBERNETES_EXEC_INFO", info.to_string());
    Ok(command)
}

async fn cluster_info(context: &Context) -> Result<Value, KubeconfigError> {
    let cluster = &context.cluster;
    let mut authority = cluster.certificate_authority_data.clone();
    if authority.is_empty() && !cluster.certificate_authority.is_empty() {
        let path = context.folder.join(&cluster.certificate_authority);
        let bytes = tokio::fs::read(&path).await.map_err(|source| KubeconfigError::Read { path, source })?;
        authority = BASE64_STANDARD.encode(bytes);
    }
    let fields = [
        ("server", if_set(&cluster.server).map(Value::from)),
        ("tls-server-name", if_set(&cluster.tls_server_name).map(Value::from)),
        ("insecure-skip-tls-verify", cluster.insecure_skip_tls_verify.then_some(Value::Bool(true))),
        ("certificate-authority-data", if_set(&authority).map(Value::from)),
        ("proxy-url", if_set(&cluster.proxy_url).map(Value::from)),
        ("config", context.plugin_extension.as_ref().map(to_json)),
    ];
    Ok(fields.into_iter().filter_map(|(key, value)| Some((key, value?))).collect())
}

fn to_json(node: &Node) -> Value {
    match &node.content {
        Content::Scalar { .. } if node.is_null() => Value::Null,
        Content::Scalar { text, is_plain } => match (read(node), text.parse()) {
            (Ok(boolean), _) => Value::Bool(boolean),
            (_, Ok(number)) if *is_plain => Value::Number(number),
            _ => Value::from(&**text),
        },
        Content::Sequence(_) => node.items().map(to_json).collect(),
        Content::Mapping(_) => node.keys().into_iter().filter_map(|key| Some((key, to_json(node.get(key)?)))).collect(),
    }
}

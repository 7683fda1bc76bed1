//! `ringwood ctl clusters invite`.

use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use join::{JoinToken, RingPattern};
use model::{TenantId, Timestamp};
use proto::join::join_client::JoinClient;
use proto::join::{InviteRequest, Rights, Terms};
use serde_json::json;
use shared_flags::{duration, host_and_port, setting, tenant};

use crate::cluster::{Cluster, ORDER_LIMIT, failed};
use crate::flags::Place;
use crate::output::CommandOutput;

/// The arguments of `ringwood ctl clusters invite`.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Ring of the edge cluster, or a pattern in which `*` stands for any characters.
    ring: RingPattern,
    /// Address at which the edge cluster reaches the gateways, as HOST:PORT.
    #[arg(long, value_parser = host_and_port)]
    gateway: String,
    /// The only tenant that the rings may write for.
    #[arg(long, default_value = TenantId::DEFAULT, value_parser = tenant)]
    tenant: TenantId,
    /// How long rings can join with the token. A ring that has joined does not need it again.
    #[arg(long, default_value = "1d", value_parser = duration)]
    valid_for: Duration,
    /// How many rings can join with the token. Required for a pattern.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    ring_limit: Option<u32>,
    /// Allow rules of the rings to read all series of the tenant.
    #[arg(long)]
    global_rules: bool,
    /// Let a site that has lost its key, or was removed, join again under its name. Its former key is refused from then on.
    #[arg(long)]
    replace_key: bool,
    /// Chart in the printed command.
    #[arg(long, default_value = "deploy/helm/ringwood")]
    chart: String,
    /// Further string values in the printed command, separated by commas. In a pod of the chart, the default names its image.
    #[arg(long, env = "RINGWOOD_INVITE_SET_STRING", value_name = "NAME=VALUE", value_delimiter = ',', value_parser = setting)]
    set_string: Vec<(String, String)>,
}

pub(super) async fn run(place: &Place, options: &Options) -> Result<CommandOutput> {
    let rings = options.ring.as_str();
    let ring_limit = options.ring.only_ring().map(|_| 1).or(options.ring_limit);
    let ring_limit = ring_limit.with_context(|| format!("{rings} is a pattern, which needs --ring-limit"))?;
    let token = JoinToken::generate()?;
    let rights = Rights { tenant: options.tenant.to_string(), global_rules: options.global_rules };
    let request = InviteRequest {
        token_hash: token.hash(),
        terms: Some(Terms {
            rings: rings.to_owned(),
            ring_limit,
            rights: Some(rights),
            replaces_key: options.replace_key,
        }),
        valid_for_ms: options.valid_for.as_millis() as u64,
    };
    let cluster = Cluster::connect(place).await?;
    let invited = cluster.client.ask_leader(ORDER_LIMIT, |leader| {
        let request = request.clone();
        async move { JoinClient::new(leader).invite(request).await }
    });
    let reply = invited.await.map_err(|error| failed(&format!("invite {rings}"), &error))?;
    let token = token.pinning(reply.authorities).reveal();
    let command = helm_install(options, &token);
    let expires = api::rfc3339(Timestamp(reply.expires_ms / 1000 * 1000));
    let text = format!("# Run this for the edge cluster before {expires}. Keep the join token secret.\n{command}\n");
    Ok(CommandOutput::good(json!({"joinToken": token, "expiresMs": reply.expires_ms, "command": command}), text))
}

fn helm_install(options: &Options, token: &str) -> String {
    let name = match options.ring.only_ring() {
        Some(ring) => ring.to_string(),
        None => format!("\"${{CLUSTER_NAME:?set it to a name like {}}}\"", options.ring.as_str()),
    };
    let mut lines = vec![
        format!("helm install ringwood {} --namespace monitoring --create-namespace", quoted(&options.chart)),
        "--set mode=edge,grafana.defaultDashboardsEnabled=false".to_owned(),
        format!("--set-string clusterName={name}"),
    ];
    let own = [
        ("edge.gateway", options.gateway.as_str()),
        ("edge.tenant", options.tenant.as_str()),
        ("edge.joinToken", token),
    ];
    let values = options.set_string.iter().map(|(name, value)| (name.as_str(), value.as_str())).chain(own);
    lines.extend(values.map(|(name, value)| format!("--set-string {}", quoted(&format!("{name}={value}")))));
    lines.join(" \\\n  ")
}

/// A word for a POSIX shell.
fn quoted(word: &str) -> String {
    let is_plain = !word.is_empty() && word.chars().all(|it| it.is_ascii_alphanumeric() || "-_./:=@".contains(it));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

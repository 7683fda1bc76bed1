//! `ctl doctor`: the problems of a cluster, which `cluster_status` finds.

mod bundle;

use std::path::Path;

use anyhow::{Context, Result};
use cluster_state::PROTECTED_HISTORY;
use cluster_status::{ClusterStatus, Problem};
use model::TenantId;
use prost::Message;
use proto::health::Roles;
use serde_json::json;
use shared_state::{Key, Space};

use crate::cluster::{self, Cluster};
use crate::flags::{BucketSettings, Place};
use crate::output::CommandOutput;

pub(crate) async fn run(place: &Place, bundle: Option<&Path>) -> Result<CommandOutput> {
    let status = cluster::status(place).await?;
    let problems =
        status.problems.as_ref().context("the process at --url runs an earlier release: set --cluster.peers")?;
    let mut output = CommandOutput {
        data: json!({"problems": problems, "seen": status.seen, "checkedProcesses": status.processes.len()}),
        text: text_of(problems, &status),
        is_good: problems.is_empty(),
    };
    if let Some(file) = bundle {
        let missing = bundle::write(file, place, &status, &output.text).await;
        let missing = missing.with_context(|| format!("write {}", file.display()))?;
        output.text += &format!("Wrote {}.\n", file.display());
        output.text.extend(missing.iter().map(|what| format!("  missing: {what}\n")));
        output.data["bundle"] = json!({"file": file.display().to_string(), "missing": missing});
    }
    Ok(output)
}

/// Removes a role from those that the doctor expects.
pub(crate) async fn remove_role(cluster: &Cluster, role: &str) -> Result<CommandOutput> {
    // It names the cause if meta can't be reached.
    cluster.state().await?;
    let unused = crate::open_bucket::open("memory://", &BucketSettings { settings: Vec::new() })?;
    let state = cluster.shared_state(&unused);
    let key = Key { space: Space::Events, tenant: TenantId::default(), name: "roles".to_owned() };
    if let Some(saved) = state.get(&key).await.context("read the expected roles")? {
        let mut roles = Roles::decode(saved.value).context("the list of expected roles is damaged")?;
        roles.names.retain(|name| name != role);
        let value = (!roles.names.is_empty()).then(|| roles.encode_to_vec().into());
        state.swap(&key, saved.version, value).await.context("change the expected roles")?;
    }
    Ok(CommandOutput::good(json!({"role": role}), format!("no {role} is expected until one has work again\n")))
}

fn text_of(problems: &[Problem], status: &ClusterStatus) -> String {
    let mut lines = Vec::new();
    for alike in problems.chunk_by(|a, b| a.id == b.id) {
        let Problem { id, next, .. } = &alike[0];
        lines.extend(alike.iter().map(|problem| format!("{id}: {}", problem.text)));
        lines.push(format!("  next:    {next}\n  runbook: docs/runbooks/{id}.md\n"));
    }
    if problems.is_empty() {
        lines.push("No problems were found.".to_owned());
    }
    lines.extend(status.seen.iter().map(|what| format!("seen: {what}")));
    lines.push(match status.processes.len() {
        0 if status.refusal.is_some() => "Nothing else was checked.".to_owned(),
        0 if (1..PROTECTED_HISTORY).contains(&status.feature_level) => {
            "Clocks, disks, memory, certificates and rules are not checked until the upgrade is finalized.".to_owned()
        }
        0 => "No process has reported to meta, so clocks, disks, memory, certificates and rules are not checked."
            .to_owned(),
        count => format!("Processes checked: {count}"),
    });
    lines.join("\n") + "\n"
}

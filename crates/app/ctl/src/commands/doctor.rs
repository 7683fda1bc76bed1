//! `ctl doctor`: the problems of a cluster, which `cluster_status` finds.

mod bundle;

use std::path::Path;

use anyhow::{Context, Result, bail};
use cluster_status::{ClusterStatus, EXPECTED, Problem, activity_id};
use model::TenantId;
use prost::Message;
use proto::health::Expected;
use serde_json::json;
use shared_state::{Key, Space};

use crate::cluster::{self, Cluster};
use crate::flags::Place;
use crate::output::CommandOutput;

pub(crate) async fn run(place: &Place, bundle: Option<&Path>) -> Result<CommandOutput> {
    let status = cluster::status(place).await?;
    let problems =
        status.problems.as_ref().context("the status of the process at --url has no checks: set --cluster.peers")?;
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

/// Removes activities, given by their ids or by patterns, from those that the doctor expects.
pub(crate) async fn forget(cluster: &Cluster, ids: &[String]) -> Result<CommandOutput> {
    // It names the cause if meta can't be reached.
    cluster.state().await?;
    let state = cluster.shared_state();
    let key = Key { space: Space::Events, tenant: TenantId::default(), name: EXPECTED.to_owned() };
    let saved = state.get(&key).await.context("read what is expected")?;
    let (version, value) = saved.map(|saved| (saved.version, saved.value)).unwrap_or_default();
    let mut expected = Expected::decode(value).context("the list of what is expected is damaged")?;
    let mut forgotten = Vec::new();
    for id in ids {
        let removed = cluster_status::forget(&mut expected, id);
        if removed.is_empty() {
            let known =
                Vec::from_iter(expected.activities.iter().map(|activity| format!("\n  {}", activity_id(activity))))
                    .concat();
            bail!("{id} is not expected. The doctor expects:{}", if known.is_empty() { " nothing" } else { &known });
        }
        forgotten.extend(removed);
    }
    let value = (expected != Expected::default()).then(|| expected.encode_to_vec().into());
    state.swap(&key, version, value).await.context("change what is expected")?;
    Ok(CommandOutput::good(json!({"forgotten": forgotten}), format!("no longer expected: {}\n", forgotten.join(", "))))
}

fn text_of(problems: &[Problem], status: &ClusterStatus) -> String {
    let mut lines = Vec::new();
    for alike in problems.chunk_by(|a, b| (&a.id, &a.next, &a.remedy) == (&b.id, &b.next, &b.remedy)) {
        let Problem { id, next, remedy, .. } = &alike[0];
        lines.extend(alike.iter().map(|problem| format!("{id}: {}", problem.text)));
        lines.extend(remedy.iter().map(|command| format!("  stop it: {command}")));
        lines.push(format!("  next:    {next}\n  runbook: docs/runbooks/{id}.md\n"));
    }
    if problems.is_empty() {
        lines.push("No problems were found.".to_owned());
    }
    lines.extend(status.seen.iter().map(|what| format!("seen: {what}")));
    lines.push(match status.processes.len() {
        0 if status.refusal.is_some() => "Nothing else was checked.".to_owned(),
        0 => "No process has reported to meta, so clocks, disks, memory, certificates and rules are not checked."
            .to_owned(),
        count => format!("Processes checked: {count}"),
    });
    lines.join("\n") + "\n"
}

//! Shows the retention that is in effect, and what waits for a confirmation.

use std::collections::BTreeSet;

use anyhow::Result;
use cluster_state::{Configured, FOREVER_MS, Limits, PauseKind, Policy, RetentionState};
use model::TenantId;
use retention::DEFAULT_LIMIT_ADVICE;
use serde_json::json;

use super::current::Current;
use crate::cluster::Cluster;
use crate::output::CommandOutput;
use crate::table::Table;

const TIME_FLAG: &str = "--storage.tsdb.retention.time";
const SIZE_FLAG: &str = "--storage.tsdb.retention.size";

/// An entry that is in effect.
pub(super) struct ShownEntry {
    text: String,
    /// Whether it is the limit of the flags, because the policy does not name it.
    is_default: bool,
}

impl ShownEntry {
    pub(super) fn to_text(&self) -> String {
        if self.is_default { format!("{} (from {TIME_FLAG})", self.text) } else { self.text.clone() }
    }
}

/// The entries of a policy, with the default for what it does not name.
pub(super) fn entries_of(policy: &Policy, default_ms: i64) -> Vec<ShownEntry> {
    let has_default = policy.inherits_raw && default_ms != FOREVER_MS;
    let entries = policy.with_default(default_ms).entries().into_iter().enumerate();
    entries.map(|(at, text)| ShownEntry { text, is_default: has_default && at == 0 }).collect()
}

fn name_of(tenant: &Option<TenantId>) -> &str {
    tenant.as_ref().map_or("(all others)", TenantId::as_str)
}

pub(crate) async fn show(cluster: &Cluster) -> Result<CommandOutput> {
    let current = Current::of(cluster).await?;
    let lifecycle = &current.state.lifecycle;
    let stored = &current.stored;
    let limits = stored.configured.limits;
    let mut tenants: BTreeSet<_> = lifecycle.policies.keys().chain(stored.configured.policies.keys()).collect();
    tenants.extend(limits.time.map(|_| &None));
    let mut table = Table::new(&["TENANT", "ENTRY", "FROM"]);
    let mut policies = Vec::new();
    for tenant in tenants {
        let source = match lifecycle.policies.contains_key(tenant) {
            true => "ctl",
            false if stored.configured.policies.contains_key(tenant) => "file",
            false => "flags",
        };
        let policy = lifecycle.policy_for(tenant).map_or_else(Policy::empty, |policy| Policy::clone(policy));
        let entries = entries_of(&policy, limits.time_ms());
        for ShownEntry { text, is_default } in &entries {
            let source = if *is_default { TIME_FLAG } else { source };
            table.row(vec![name_of(tenant).to_owned(), text.clone(), source.to_owned()]);
        }
        let entries: Vec<_> = entries.into_iter().map(|entry| entry.text).collect();
        policies.push(json!({"tenant": tenant.as_ref().map(TenantId::as_str), "entries": entries, "source": source}));
    }
    let mut text = if policies.is_empty() { "there is no retention policy\n".to_owned() } else { table.to_text() };
    let mut notes = origin_notes(&current);
    notes.extend(notes_of(stored));
    notes.iter().for_each(|note| text.push_str(&format!("{note}\n")));
    let data = json!({
        "policies": policies,
        "limits": {"timeMs": limits.time.map(|_| limits.time_ms()), "sizeBytes": limits.size.map(|size| size.bytes())},
        "defaultSizeLimitBytes": limits.total.map(|total| total.bytes()),
        "waiting": waiting_of(stored),
        "holds": stored.holds.iter().map(|hold| hold.name()).collect::<Vec<_>>(),
        "paused": !stored.pauses.is_empty(),
        "notes": notes,
    });
    Ok(CommandOutput::good(data, text))
}

/// Where settings that an operator has made are not the ones in effect.
fn origin_notes(current: &Current) -> Vec<String> {
    let stored = &current.stored;
    let mut notes = Vec::new();
    let limits = stored.configured.limits;
    notes.extend(limits.time.map(|_| {
        format!(
            "{TIME_FLAG}={} is the period of raw samples where a policy names none",
            Limits { time: limits.time, ..Limits::default() }
        )
    }));
    for tenant in stored.configured.policies.keys().filter(|it| current.state.lifecycle.policies.contains_key(*it)) {
        let name = name_of(tenant);
        notes.push(format!(
            "the policy of {name} in the tenants' file applies only after `ringwood ctl retention unset`"
        ));
    }
    for (tenant, policy) in &stored.before_upgrade {
        notes.push(format!(
            "the policy of {} disagreed with {TIME_FLAG}, and the upgrade has stored the shorter periods. It was: {}",
            name_of(tenant),
            policy.entries().join(", ")
        ));
    }
    notes
}

/// What else decides whether samples are removed, for a person.
pub(super) fn notes_of(stored: &RetentionState) -> Vec<String> {
    let mut notes = Vec::new();
    let limit = stored.configured.limits.size;
    notes.extend(limit.map(|size| format!("{SIZE_FLAG}={size} applies to each tenant, whatever its periods are")));
    notes.extend(stored.configured.limits.total.map(|total| {
        format!(
            "the default size limit removes the oldest history when all tenants together exceed {}, which is 80 % of the bucket's \
             volume; {DEFAULT_LIMIT_ADVICE}",
            total.rounded()
        )
    }));
    notes.extend(waiting_of(stored).iter().map(|what| format!("waits for `ringwood ctl retention confirm`: {what}")));
    notes.extend(stored.holds.iter().map(|hold| format!("on hold until `ringwood ctl retention confirm`: {hold}")));
    notes.extend(stored.pauses.values().map(|pause| match pause.kind {
        PauseKind::Restore => "nothing is removed while a restore runs".to_owned(),
        PauseKind::Undo => "nothing is removed while an undo runs".to_owned(),
    }));
    notes
}

/// The settings that would remove existing samples.
fn waiting_of(stored: &RetentionState) -> Vec<String> {
    let Some(Configured { limits, policies }) = &stored.waiting else { return Vec::new() };
    let known = &stored.configured;
    let mut settings = Vec::new();
    settings.extend(
        (limits.time != known.limits.time)
            .then(|| format!("{TIME_FLAG}={}", Limits { time: limits.time, ..Limits::default() })),
    );
    settings.extend(
        (limits.size != known.limits.size)
            .then(|| format!("{SIZE_FLAG}={}", Limits { size: limits.size, ..Limits::default() })),
    );
    let total = limits.total.filter(|_| limits.total != known.limits.total);
    settings.extend(total.map(|total| format!("a default size limit of {}, for a smaller volume", total.rounded())));
    let tenants: BTreeSet<_> = policies.keys().chain(known.policies.keys()).collect();
    for tenant in tenants.into_iter().filter(|it| policies.get(*it) != known.policies.get(*it)) {
        let entries = policies.get(tenant).map_or_else(|| "none".to_owned(), |policy| policy.entries().join(", "));
        settings.push(format!("the policy of {} in the tenants' file, {entries}", name_of(tenant)));
    }
    settings
}

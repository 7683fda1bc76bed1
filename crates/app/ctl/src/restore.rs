//! `ringwood ctl restore`.

use anyhow::{Context, Result};
use backup::{Plan, PlanOptions, PolicyOutcome, TenantPlan, date_of};
use clap::Args;
use compactor::Destination;
use model::TenantId;
use serde_json::{Value, json};
use stdx::ByteSize;

use crate::backups::{BackupPlace, env_of};
use crate::output::{CommandOutput, Consent, Output, confirm, progress, with_advice};
use crate::{BucketChoice, Cluster, Place, Table, until_interrupted};

/// The arguments of `ringwood ctl restore`.
#[derive(Debug, Args)]
pub(crate) struct RestoreOptions {
    #[command(flatten)]
    place: BackupPlace,
    /// Id of the backup, as listed by `ctl backups`. Default: the newest one.
    #[arg(long, value_name = "ID")]
    backup: Option<String>,
    /// Set no retention policies. Use this if they would remove what an old backup has.
    #[arg(long)]
    skip_policies: bool,
    /// Also add what was restored before, because its samples were deleted since.
    #[arg(long)]
    again: bool,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    bucket: BucketChoice,
}

/// Adds what the cluster lacks of a backup.
pub(crate) async fn run(place: &Place, options: &RestoreOptions, output: Output) -> Result<CommandOutput> {
    let repository = options.place.open()?;
    let mut ids = options.place.ids(&repository).await?;
    ids.retain(|id| options.backup.as_ref().is_none_or(|wanted| wanted == id));
    let unknown = || format!("{} has no such backup: `ringwood ctl backups` lists them", options.place.location);
    let id = ids.pop().with_context(unknown)?;
    let backup = repository.load(&id).await?;

    let cluster = Cluster::with_catalog(place).await?;
    let state = cluster.state().await?;
    let (env, _scratch) = env_of(&cluster, cluster.bucket(&options.bucket).await?, output)?;
    let destination =
        Destination::open(env.client.clone(), env.bucket.clone(), env.clock.clone(), env.rng.fork()).await?;
    let choices = PlanOptions { is_repeated: options.again, skips_policies: options.skip_policies };
    let plan = Plan::new(&env, &backup, choices).await?;
    progress(output, &format!("Backup {id}, of cluster {:032x}:\n{}", backup.cluster_id, text_of(&plan)));

    let mut faults: Vec<String> = plan.tenants.iter().filter_map(|(tenant, plan)| conflict_of(tenant, plan)).collect();
    let is_restored = plan.has_work() && !options.consent.dry_run;
    if is_restored {
        confirm(options.consent.yes, &format!("This is added to cluster {:032x}.", state.cluster_id))?;
        let restoring = async { Ok(backup::restore(&env, &destination, &repository, &plan).await?) };
        let damaged = until_interrupted(restoring).await;
        let damaged = damaged.map_err(|error| with_advice(error, "The same command continues the restore"))?;
        faults.extend(damaged.iter().map(|fault| format!("{fault}, so its day or its aggregates are left out")));
    }
    let result = match (plan.has_work(), is_restored, faults.is_empty()) {
        (false, _, true) => "The cluster has all of this backup already.",
        (_, false, _) => "Nothing was changed.",
        (_, true, true) => "The backup is restored.",
        (_, true, false) => "The rest of the backup is restored.",
    };
    let text = faults.iter().map(|fault| format!("error: {fault}\n")).collect::<String>() + result + "\n";
    let is_good = faults.is_empty();
    let data = json!({"id": id, "restored": is_restored, "plan": json_of(&plan), "faults": faults});
    Ok(CommandOutput { data, text, is_good })
}

fn conflict_of(tenant: &TenantId, plan: &TenantPlan) -> Option<String> {
    let first = date_of(*plan.conflicts.first()?);
    let last = date_of(*plan.conflicts.last()?);
    Some(format!(
        "{} days of tenant {tenant} from {first} to {last} are left out: hourly aggregates without raw samples can't be \
         merged with what the other side has. Restore into a new cluster",
        plan.conflicts.len()
    ))
}

fn bytes_of(plan: &TenantPlan) -> u64 {
    plan.files().map(|file| file.size_bytes).sum()
}

fn policy_outcome(outcome: PolicyOutcome) -> (&'static str, &'static str) {
    match outcome {
        PolicyOutcome::Set => ("set", "is set"),
        PolicyOutcome::HasOther => ("hasOther", "is not set: the cluster has another one"),
        PolicyOutcome::WouldRemove => ("wouldRemove", "is not set: it could remove samples that the cluster has now"),
        PolicyOutcome::Skipped => ("skipped", "is not set, because of --skip-policies"),
    }
}

fn text_of(plan: &Plan) -> String {
    let mut table = Table::new(&["TENANT", "DAYS", "FROM", "TO", "FILES", "SIZE"]);
    let mut lines = Vec::new();
    for (tenant, plan) in &plan.tenants {
        let days = plan.all_days();
        let [from, to] = [days.first(), days.last()].map(|day| day.copied().map(date_of).unwrap_or_default());
        let files = plan.files().count().to_string();
        let size = ByteSize(bytes_of(plan)).rounded();
        table.row(vec![tenant.to_string(), days.len().to_string(), from, to, files, size]);
        for deletion in &plan.deletions {
            let selectors = deletion.selectors.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
            let id = deletion.id;
            lines.push(format!(
                "Deletion {id:016x} is added, and applies to all samples of {tenant} in its range: {selectors}"
            ));
        }
        if plan.expired_days > 0 {
            let days = plan.expired_days;
            lines.push(format!("Retention then removes samples of {tenant} from {days} of these days at once."));
        }
    }
    for (tenant, _, outcome) in &plan.policies {
        let whose = tenant.as_ref().map_or("all other tenants", TenantId::as_str);
        lines.push(format!("The retention policy of {whose} {}.", policy_outcome(*outcome).1));
    }
    let [schedules, groups, links] = plan.settings.counts();
    lines.push(format!(
        "{schedules} schedules of silences, {groups} groups of batch jobs and {links} short links are added."
    ));
    let samples = if plan.tenants.is_empty() { "No samples are added.\n".to_owned() } else { table.to_text() };
    samples + &lines.join("\n")
}

fn json_of(plan: &Plan) -> Value {
    let tenants = plan.tenants.iter().map(|(tenant, plan)| {
        json!({
            "name": tenant.as_str(),
            "days": plan.all_days().len(),
            "files": plan.files().count(),
            "bytes": bytes_of(plan),
            "deletions": plan.deletions.iter().map(|deletion| format!("{:016x}", deletion.id)).collect::<Vec<_>>(),
            "expiredDays": plan.expired_days,
        })
    });
    let policies = plan.policies.iter().map(|(tenant, _, outcome)| {
        json!({"tenant": tenant.as_ref().map(TenantId::as_str), "outcome": policy_outcome(*outcome).0})
    });
    let [schedules, groups, links] = plan.settings.counts();
    json!({
        "tenants": tenants.collect::<Value>(),
        "policies": policies.collect::<Value>(),
        "schedules": schedules,
        "batchJobs": groups,
        "links": links,
    })
}

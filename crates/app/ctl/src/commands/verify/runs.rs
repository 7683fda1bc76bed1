//! Checks the runs in a bucket.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use bucket::{Bucket, BucketFault, FaultKind};
use cluster_state::{ManifestRef, day_range};
use model::{TenantId, TimeRange};
use runs::{Manifest, Manifests, RunFile, RunKeys, RunsError, check_manifest, copies_of};
use verify::Fault;

use super::bucket::{RESTORE, of_object, times};
use super::report::Report;
use crate::catalog::objects_of;
use crate::cluster::Cluster;
use crate::saved_runs::{clusters_with_runs, saved_catalogs};
use crate::unlisted::tenants_in_repair;

/// Checks the runs that a cluster has, or else those of the catalogs that are saved in the bucket.
pub(super) async fn check(bucket: &Bucket, cluster: Option<&Cluster>, report: &mut Report) -> Result<()> {
    report.faults.extend(match cluster {
        Some(cluster) => unfinished_repairs(bucket, RunKeys(cluster.state().await?.cluster_id)).await?,
        None => missing_catalogs(bucket).await?,
    });
    let mut faults = Vec::new();
    let mut files = Vec::new();
    let mut runs = 0;
    for reference in references(bucket, cluster, &mut report.faults).await? {
        let begins = |file: &RunFile| eprintln!("run {} ({} bytes)", file.key, file.size_bytes);
        let checked = check_manifest(bucket, &reference, begins).await?;
        let ranges: BTreeMap<&str, _> = checked.manifest.files().map(|file| (&*file.key, file.range)).collect();
        for fault in &checked.faults {
            if RunKeys::is_aggregates(&fault.key) {
                faults.push(fault_of_aggregates(fault, &reference.tenant, &checked.manifest));
                continue;
            }
            let range = ranges.get(&*fault.key).copied().unwrap_or(reference.range);
            faults.push(fault_of(fault, &format!("of tenant {} {}", reference.tenant, times(range))));
        }
        runs += checked.manifest.runs.len() as u64;
        files.extend(checked.manifest.files().cloned());
    }
    if !faults.is_empty() {
        // A running cluster may have replaced and deleted objects meanwhile.
        let needed = listed_keys(bucket, references(bucket, cluster, &mut Vec::new()).await?).await?;
        report.faults.extend(faults.into_iter().filter(|fault| needed.contains(&fault.file)));
    }
    for (name, count) in &mut report.counts {
        *count += match *name {
            "blocks" | "catalog" => files.len() as u64,
            "series" => files.iter().map(|file| file.series_count).sum(),
            "samples" => files.iter().map(|file| file.sample_count).sum(),
            _ => 0,
        };
    }
    report.counts.push(("runs", runs));
    Ok(())
}

/// A fault for each tenant that may have samples in files that no manifest lists.
async fn unfinished_repairs(bucket: &Bucket, keys: RunKeys) -> Result<Vec<Fault>> {
    let fault = |tenant: &TenantId| Fault {
        file: keys.repair_mark(tenant),
        offset: None,
        what: "a manifest was lost, and the repair has not listed all files again".to_owned(),
        means: format!("queries may miss samples of tenant {tenant}, and its unused files are not deleted"),
        mend: "ringwood ctl catalog rebuild; restore or delete the files that it can't read".to_owned(),
    };
    Ok(tenants_in_repair(bucket, keys).await?.iter().map(fault).collect())
}

/// A fault for each cluster whose runs no saved catalog lists.
async fn missing_catalogs(bucket: &Bucket) -> Result<Vec<Fault>> {
    let objects = objects_of(bucket).await?;
    let saved = match saved_catalogs(bucket, None).await {
        // This is reported as a fault of its own.
        Err(RunsError::Damaged { .. }) => return Ok(Vec::new()),
        saved => saved?,
    };
    let clusters = clusters_with_runs(&objects, saved.values().map(|catalog| &catalog.history));
    let fault = |cluster_id: u128| Fault {
        file: RunKeys(cluster_id).folder(),
        offset: None,
        what: "no saved catalog lists these runs".to_owned(),
        means: "they are not checked, and a new cluster has to find them by their files".to_owned(),
        mend: "copy the folder catalog/ too; a running cluster saves its catalog within ten seconds after a job"
            .to_owned(),
    };
    Ok(clusters.into_iter().filter(|cluster_id| !saved.contains_key(cluster_id)).map(fault).collect())
}

/// The current manifests. A saved catalog that is damaged is added to `faults`.
async fn references(bucket: &Bucket, cluster: Option<&Cluster>, faults: &mut Vec<Fault>) -> Result<Vec<ManifestRef>> {
    let saved = match saved_catalogs(bucket, None).await {
        Ok(saved) => saved.into_values().flat_map(|catalog| catalog.manifests).collect(),
        Err(RunsError::Damaged { key, what }) => {
            let means = "a new cluster can't adopt the runs".to_owned();
            let mend = format!("a running cluster saves its catalog again with its next job; else {RESTORE}");
            faults.push(Fault { file: key, offset: None, what: what.to_string(), means, mend });
            Vec::new()
        }
        Err(error) => return Err(error.into()),
    };
    match cluster {
        Some(cluster) => Ok(cluster.state().await?.runs.manifests().map(|it| ManifestRef::clone(it)).collect()),
        None => Ok(saved),
    }
}

async fn listed_keys(bucket: &Bucket, references: Vec<ManifestRef>) -> Result<BTreeSet<String>> {
    let manifests = Manifests::new(bucket.clone());
    let mut keys = BTreeSet::new();
    for reference in references {
        keys.extend(copies_of(&reference.key));
        match manifests.load(&reference).await {
            Ok(manifest) => keys.extend(manifest.files().map(|file| file.key.clone())),
            // Its own keys are enough to keep its faults.
            Err(RunsError::Damaged { .. }) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(keys)
}

fn fault_of_aggregates(fault: &BucketFault, tenant: &TenantId, manifest: &Manifest) -> Fault {
    let rebuild = "delete the object, and run `ringwood ctl catalog rebuild`";
    let (means, mend) = match manifest.raw_gone_days().into_iter().map(day_range).reduce(TimeRange::union) {
        Some(gone) => (
            format!(
                "these aggregates are the only copy of floats of tenant {tenant} {}, and queries may fail",
                times(gone)
            ),
            format!("{RESTORE}; else {rebuild}, and then `ringwood ctl restore`"),
        ),
        None => (
            format!("queries of tenant {tenant} that read aggregates may fail; all their raw samples exist"),
            format!("{rebuild}: the aggregates are then computed again"),
        ),
    };
    Fault { file: fault.key.clone(), offset: fault.offset, what: fault.what.clone(), means, mend }
}

fn fault_of(fault: &BucketFault, samples: &str) -> Fault {
    match fault.kind {
        FaultKind::Meta => Fault {
            means: format!("if both copies of this manifest are damaged, the runs {samples} can't be found"),
            mend: format!(
                "copy its other copy, whose key differs by the ending .copy, or {RESTORE}; else `ringwood ctl catalog rebuild`"
            ),
            ..of_object(fault, samples)
        },
        FaultKind::Missing | FaultKind::Block => of_object(fault, samples),
    }
}

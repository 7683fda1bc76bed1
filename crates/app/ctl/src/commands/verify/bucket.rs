//! Checks a bucket, and compares it with the catalog.

use api::rfc3339;
use bucket::{BucketCheck, BucketFault, FaultKind};
use cluster_state::{Block, ClusterState};
use model::{BlockId, Timestamp};
use verify::Fault;

use super::report::Report;
use crate::catalog::Difference;

/// What to do about a damaged object.
pub(super) const RESTORE: &str = "restore the object from a copy or from the store's versions";

/// The report on a bucket, and on its differences from a catalog.
pub(super) fn report(check: BucketCheck, state: Option<&ClusterState>) -> Report {
    let counts = vec![
        ("objects", check.object_count as u64),
        ("object bytes", check.size_bytes),
        ("blocks", check.blocks.len() as u64),
        ("series", check.blocks.iter().map(|block| block.meta.summary.series_count).sum()),
        ("samples", check.blocks.iter().map(|block| block.meta.summary.sample_count).sum()),
    ];
    let mut report = Report { counts, ..Report::default() };
    for fault in &check.faults {
        // A pack has several blocks, in the order of their offsets.
        let mut of_file = check.blocks.iter().filter(|block| block.key == fault.key);
        let block = of_file.rfind(|block| block.offset_bytes <= fault.offset.unwrap_or(0));
        let range = block.map(|block| (block.meta.origin.tenant.to_string(), block.meta.summary.range));
        let range = range.map(|(tenant, range)| format!("of tenant {tenant} {}", times(range)));
        report.faults.push(of_object(fault, &range.unwrap_or_else(|| "of a block".to_owned())));
    }
    for object in &check.unnamed {
        report.notes.push(format!(
            "{} ({} bytes) belongs to no block: it is from a failed or running upload, or not from Ringwood",
            object.key, object.size_bytes
        ));
    }
    match state {
        Some(state) => catalog(&check, state, &mut report),
        None => report.notes.push("not compared with a catalog: set --cluster.peers or --url to do so".to_owned()),
    }
    report
}

pub(super) fn times(range: model::TimeRange) -> String {
    format!("from {} to {}", rfc3339(range.start()), rfc3339(Timestamp(range.end().as_ms() - 1)))
}

pub(super) fn of_object(fault: &BucketFault, samples: &str) -> Fault {
    let restore = format!("{RESTORE}; else `ringwood ctl catalog rebuild`");
    let (means, mend) = match fault.kind {
        FaultKind::Meta => ("a rebuilt catalog lacks the block".to_owned(), RESTORE.to_owned()),
        FaultKind::Missing => (
            format!("samples {samples} are gone"),
            format!("{restore} removes the block from the catalog, and queries return results without it"),
        ),
        FaultKind::Block => {
            (format!("samples {samples} may be unreadable: queries that need a damaged page fail"), RESTORE.to_owned())
        }
    };
    Fault { file: fault.key.clone(), offset: fault.offset, what: fault.what.clone(), means, mend }
}

/// Adds the differences between a catalog and the blocks in the bucket.
fn catalog(check: &BucketCheck, state: &ClusterState, report: &mut Report) {
    let has_file = |block: &Block| {
        let is_named = check.blocks.iter().any(|known| known.key == block.key)
            && !check.faults.iter().any(|fault| fault.key == block.key && fault.kind == FaultKind::Missing);
        is_named || check.unnamed.iter().any(|object| object.key == block.key)
    };
    let difference = Difference::of(state, &check.blocks, has_file);
    report.counts.push(("catalog", state.blocks.len() as u64));
    let fault = |id: BlockId, file: String, what: &str, means: String, mend: &str| Fault {
        file,
        offset: None,
        what: format!("block {id}: {what}"),
        means,
        mend: mend.to_owned(),
    };
    let rebuild = "ringwood ctl catalog rebuild --dry-run, and without it";
    let is_said = |block: &Block| check.faults.iter().any(|fault| fault.key == block.key);
    for (id, block) in difference.missing.iter().filter(|(_, block)| !is_said(block)) {
        let means = format!("queries for samples that only this block has fail {}", times(block.range));
        report.faults.push(fault(
            *id,
            block.key.clone(),
            "the catalog has it, but the bucket does not",
            means,
            rebuild,
        ));
    }
    for (id, block) in &difference.changed {
        let means = "queries may fail, or read the wrong file".to_owned();
        report.faults.push(fault(*id, block.key.clone(), "its catalog entry differs", means, rebuild));
    }
    for (id, block) in &difference.unknown {
        let means = format!("queries miss samples of tenant {} {}", block.tenant, times(block.range));
        report.faults.push(fault(*id, block.key.clone(), "it is not in the catalog", means, rebuild));
    }
    for (id, block) in &difference.foreign {
        let means = format!("queries miss samples of tenant {} {}", block.tenant, times(block.range));
        let what = "it is from another cluster, and not in the catalog";
        report.notes.push(format!("{}: block {id}: {what}; {means}", block.key));
    }
}

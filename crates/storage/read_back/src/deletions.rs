//! The deletions that would hide samples which are added.

use std::collections::BTreeSet;
use std::sync::Arc;

use cluster_state::{ClusterState, Deletion};
use model::TenantId;
use runs::RunFile;

/// The deletions that are not completed, and may hide samples of these files. Only reading the files tells whether they do.
pub fn hiding_deletions(state: &ClusterState, tenant: &TenantId, files: &[Arc<RunFile>]) -> Vec<Arc<Deletion>> {
    let may_hide = |deletion: &&Arc<Deletion>| {
        let mut selectors = deletion.selectors.iter();
        selectors.any(|selector| files.iter().any(|file| file.may_match(&selector.0, deletion.range)))
    };
    state.lifecycle.deletions_of(tenant).filter(may_hide).cloned().collect()
}

/// What a person can do about the deletions with these ids: full sentences, without the last full stop.
pub fn advice_on_deletions(ids: &BTreeSet<u64>) -> String {
    let ids: Vec<String> = ids.iter().map(|id| format!("{id:016x}")).collect();
    format!(
        "Run the command again when `ringwood ctl deletions list` does not show {}. `ringwood ctl deletions clean` begins a \
         pending deletion at once, and `ringwood ctl deletions cancel ID` takes it back",
        ids.join(", ")
    )
}

//! `ringwood ctl verify`: finds damage in a data directory or a bucket, without changing anything.

mod bucket;
mod report;
mod runs;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ::bucket::{Bucket, ErrorKind, Uploaded};
use anyhow::Result;
use cluster_state::ClusterState;
use model::BlockId;
use stdx::Clock;
use tokio::sync::watch;
use verify::{NodeCheck, check_node};

use self::report::{Report, output_of};
use crate::catalog::{drop_replaced, is_own};
use crate::cluster::Cluster;
use crate::flags::{BucketChoice, BucketSettings, Place};
use crate::output::CommandOutput;

/// How long a block that is in the bucket may take to get into the catalog.
const SHIPPING_LIMIT: Duration = Duration::from_secs(15);

/// Checks a bucket, if `what` is a URL or missing, else a data directory.
pub(crate) async fn verify(what: Option<String>, settings: BucketSettings, place: &Place) -> Result<CommandOutput> {
    let (store, catalog) = match what {
        Some(path) if !path.contains("://") => {
            let NodeCheck { faults, notes, counts, .. } = check_node(Path::new(&path))?;
            return Ok(output_of(Report { faults, notes, counts }));
        }
        Some(url) if !place.is_given() => (crate::open_bucket::open(&url, &settings)?, None),
        url => {
            let cluster = Cluster::with_catalog(place).await?;
            // The catalog is read first: all its blocks must then be in the bucket.
            let state = cluster.state().await?;
            (cluster.unguarded_bucket(&BucketChoice { url, settings }).await?, Some((state, cluster)))
        }
    };
    let begins = |block: &Uploaded| {
        eprintln!("block {} ({} bytes)", block.key, block.meta.summary.size_bytes);
    };
    let mut checked = ::bucket::check_bucket(&store, begins).await?;
    let removed = retention::removed_blocks(&store).await?;
    checked.blocks.retain(|block| !removed.contains(&block.meta.id));
    let mut state = None;
    if let Some((before, cluster)) = &catalog {
        // Blocks that were merged meanwhile may be deleted already.
        let mut before = ClusterState::clone(before);
        let newest = cluster.state().await?;
        let merged: Vec<BlockId> =
            before.blocks.keys().filter(|id| !newest.blocks.contains_key(*id)).copied().collect();
        merged.iter().for_each(|id| before.blocks.remove(id));
        checked.blocks.retain(|block| merged.binary_search(&block.meta.id).is_err());
        drop_replaced(&store, &before, &mut checked.blocks).await?;
        let shipped = with_shipped(&before, &checked.blocks, cluster.client.watch(), &cluster.clock).await;
        drop_replaced(&store, &shipped, &mut checked.blocks).await?;
        drop_deleted(&store, &shipped, &mut checked.blocks).await?;
        state = Some(shipped);
    }
    let mut report = bucket::report(checked, state.as_ref());
    runs::check(&store, catalog.as_ref().map(|(_, cluster)| cluster), &mut report).await?;
    Ok(output_of(report))
}

/// Adds those of `blocks` to a catalog that the cluster has shipped since, or is about to: a block is in the bucket before it is in
/// the catalog. Blocks that were shipped after the bucket was listed are not added, because they would appear to be lost.
async fn with_shipped(
    before: &ClusterState,
    blocks: &[Uploaded],
    mut states: watch::Receiver<Arc<ClusterState>>,
    clock: &Clock,
) -> ClusterState {
    let own = blocks.iter().filter(|block| block.meta.origin.cluster_id == before.cluster_id);
    let unknown: Vec<BlockId> = own.map(|block| block.meta.id).filter(|id| !before.blocks.contains_key(id)).collect();
    // Blocks that are still unknown after this time are reported as faults. Those that arrive may be merged soon afterwards.
    let mut state = before.clone();
    let has_all = |newest: &Arc<ClusterState>| {
        state.blocks.extend(unknown.iter().filter_map(|id| Some((*id, newest.blocks.get(id)?.clone()))));
        unknown.iter().all(|id| state.blocks.contains_key(id))
    };
    clock.timeout(SHIPPING_LIMIT, async { states.wait_for(has_all).await.is_ok() }).await;
    state
}

/// Leaves out the cluster's blocks that are not in the catalog, and have left the bucket since it was listed.
///
/// The cluster deletes a merged block, and then the record that says that the block was merged. If both go during the check, nothing
/// else tells that block from one that the catalog has lost.
async fn drop_deleted(store: &Bucket, state: &ClusterState, blocks: &mut Vec<Uploaded>) -> Result<()> {
    let mut deleted = BTreeSet::new();
    let own = blocks.iter().filter(|block| is_own(state, block.meta.origin.cluster_id));
    for block in own.filter(|block| !state.blocks.contains_key(&block.meta.id)) {
        match store.size(&block.key).await {
            Ok(_) => {}
            Err(error) if error.kind() == ErrorKind::NotFound => {
                deleted.insert(block.meta.id);
            }
            Err(error) => return Err(error.into()),
        }
    }
    blocks.retain(|block| !deleted.contains(&block.meta.id));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::entry_of;
    use crate::catalog::tests::block;

    fn catalog(cuts: &[u64]) -> ClusterState {
        let entries = cuts.iter().map(|cut| entry_of(&block(7, *cut))).map(|(id, entry)| (id, Arc::new(entry)));
        ClusterState { cluster_id: 7, blocks: entries.collect(), ..ClusterState::default() }
    }

    #[tokio::test]
    async fn a_block_that_is_deleted_during_the_check_is_not_missed_in_the_catalog() {
        let store = crate::open_bucket::open("memory://", &BucketSettings { settings: Vec::new() }).unwrap();
        // Only the file of cut 2 is left. The catalog has cut 1, whose loss must still be reported.
        let mut listed = Vec::from([1, 2, 3].map(|cut| block(7, cut)));
        store.create(&listed[1].key, "abc".into()).await.unwrap();
        drop_deleted(&store, &catalog(&[1]), &mut listed).await.unwrap();
        assert_eq!(listed, [1, 2].map(|cut| block(7, cut)));
    }

    #[tokio::test(start_paused = true)]
    async fn blocks_that_are_shipped_during_the_check_count_as_known() {
        let clock = Clock::system();
        let before = catalog(&[1]);
        let (sender, states) = watch::channel(Arc::new(before.clone()));
        // Cut 2 is being shipped, cut 3 never gets into the catalog, and cut 4 is uploaded after the listing.
        let listed = [1, 2, 3].map(|cut| block(7, cut));
        let shipping = async {
            clock.sleep(Duration::from_secs(1)).await;
            sender.send_replace(Arc::new(catalog(&[1, 2, 4])));
        };
        let (state, ()) = tokio::join!(with_shipped(&before, &listed, states, &clock), shipping);
        assert_eq!(state, catalog(&[1, 2]));
    }
}

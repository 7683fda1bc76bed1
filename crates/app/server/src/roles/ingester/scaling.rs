//! Ingesters in a StatefulSet of Kubernetes: those that are removed by scaling down move their data to the others first, and an
//! annotation sets the number of shards.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use cluster_state::{Client, NodeState};
use ingester::Ingester;
use model::NodeId;
use ring::ShardCount;
use serde_json::Value;
use stdx::{Backoff, Clock, error_chain};

use crate::api_object;
use crate::process::Process;

/// How long one request to meta may take.
const ORDER_LIMIT: Duration = Duration::from_secs(5);
/// The longest pause before a failed request is repeated.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
/// How often the StatefulSet is read.
const CHECK_INTERVAL: Duration = Duration::from_secs(15);
/// The annotation of the StatefulSet with the number of shards. Unlike a flag, it changes without a restart of the pods.
const SHARDS: &str = "ringwood/shards";
/// The file that exists while the data of this node are being moved.
const DRAINING: &str = "removed-by-scaling";
/// The name of that file when the node has no replicas, and the cluster has removed it.
const DRAINED: &str = "drained-by-scaling";

/// The StatefulSet of this process.
pub(super) struct Scaling {
    /// Its path in the API.
    path: String,
    ordinal: u32,
    storage: PathBuf,
    clock: Clock,
}

/// The number at the end of a pod's name; `None` if the pod is not part of the StatefulSet.
fn ordinal_of(pod: &str, stateful_set: &str) -> Option<u32> {
    pod.strip_prefix(stateful_set)?.strip_prefix('-')?.parse().ok()
}

impl Scaling {
    /// The StatefulSet that the flags name, if any.
    ///
    /// # Errors
    /// If this process is not one of its pods.
    pub(super) fn of(process: &Process) -> Result<Option<Self>> {
        let Some((namespace, name)) = &process.flags.kubernetes.stateful_set else { return Ok(None) };
        let pod = std::env::var("POD_NAME").unwrap_or_default();
        let ordinal = ordinal_of(&pod, name).with_context(|| {
            format!("--kubernetes.statefulset: the variable POD_NAME is {pod:?}, which is no pod of {name}")
        })?;
        Ok(Some(Self {
            path: format!("/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}"),
            ordinal,
            storage: process.flags.storage.path.clone(),
            clock: process.clock.clone(),
        }))
    }

    /// How many ingesters form a new cluster. The first pods do, and the others join them: several new ones without a connection to
    /// the first would otherwise form a second cluster.
    pub(super) fn founders(&self, expected: u32) -> u32 {
        if self.ordinal < expected { expected } else { 0 }
    }

    /// Deletes the `folder` of a node that was drained and removed, so that a pod with its volume joins as a new node.
    pub(super) fn forget_drained_node(&self, folder: &Path) -> Result<()> {
        let mark = self.storage.join(DRAINED);
        let forget = || -> io::Result<()> {
            if !mark.try_exists()? {
                return Ok(());
            }
            tracing::info!("the node on this volume was drained and removed; joining as a new node");
            if folder.try_exists()? {
                std::fs::remove_dir_all(folder)?;
            }
            std::fs::remove_file(&mark)?;
            // The mark must not come back after a power loss, when the folder has the data of the new node.
            std::fs::File::open(&self.storage)?.sync_all()
        };
        forget().with_context(|| format!("remove {} of a drained node", folder.display()))
    }

    /// Cancels the drain that the previous pod with this volume did not finish.
    pub(super) async fn return_node(&self, ingester: &Ingester) {
        let mark = self.storage.join(DRAINING);
        if !mark.try_exists().unwrap_or(false) {
            return;
        }
        let client = ingester.client();
        let node = ingester.identity().node;
        let mut backoff = Backoff::up_to(LONGEST_PAUSE);
        while let Err(error) = client.drain(node, true, ORDER_LIMIT).await {
            tracing::warn!(%error, "cannot cancel the drain of this node yet");
            self.clock.sleep(backoff.next_pause()).await;
        }
        match std::fs::remove_file(&mark) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                tracing::error!(%error, file = %mark.display(), "cannot remove the file");
            }
            _ => tracing::info!("the StatefulSet has this pod again, and the node takes replicas"),
        }
    }

    /// Reports the number of shards in the StatefulSet's annotation. The `flag` counts only for a new cluster: otherwise a left-over
    /// one would apply when the annotation is removed.
    pub(super) async fn follow_shard_count(&self, ingester: &Ingester, flag: ShardCount) {
        let mut states = ingester.client().watch();
        let mut last_failure = None;
        while let Ok(Some(map)) = states.wait_for(|it| it.shard_map.is_some()).await.map(|it| it.shard_map.clone()) {
            let flag = if map.scaling.configured.is_none() { flag } else { ShardCount::Unset };
            let annotated = self.read(&self.path).await.and_then(|set| {
                let set = set.context("it does not exist")?;
                let count = set["metadata"]["annotations"][SHARDS].as_str().map(str::parse::<ShardCount>);
                count.transpose().with_context(|| format!("annotation {SHARDS}"))
            });
            let annotated = annotated.map_err(|error| error_chain(error.as_ref()));
            match &annotated {
                Ok(count) => ingester.configure_shards(count.unwrap_or(flag), count.is_none()),
                Err(why) if last_failure.as_ref() == Some(why) => {}
                Err(why) => {
                    tracing::warn!(why, "cannot read the number of shards from the StatefulSet; it stays as it is")
                }
            }
            last_failure = annotated.err();
            self.clock.sleep(CHECK_INTERVAL).await;
        }
    }

    /// Moves the data of this node to others, if the StatefulSet was scaled down and no longer has this pod. Returns when the node has
    /// left the cluster, or when the StatefulSet is scaled up again, stopped or deleted.
    pub(super) async fn drain_if_removed(&self, ingester: &Ingester) {
        match self.is_removed().await {
            Ok(true) => tracing::info!("the StatefulSet was scaled down; moving the data of this node to the others"),
            Ok(false) => return,
            Err(error) => {
                let why = error_chain(error.as_ref());
                return tracing::warn!(why, "cannot read the StatefulSet; stopping without moving data");
            }
        }
        tokio::select! {
            left = self.leave(ingester.client(), ingester.identity().node) => match left {
                Ok(()) => tracing::info!("the node is drained, and removed from the cluster"),
                Err(error) => tracing::error!(%error, folder = %self.storage.display(), "cannot record the drain; stopping"),
            },
            () = self.removal_is_cancelled() => {
                tracing::info!("the StatefulSet has changed again; stopping before all data are moved");
            }
        }
    }

    async fn leave(&self, client: &Client, node: NodeId) -> io::Result<()> {
        std::fs::write(self.storage.join(DRAINING), "")?;
        let mut backoff = Backoff::up_to(LONGEST_PAUSE);
        while let Err(error) = client.drain(node, false, ORDER_LIMIT).await {
            tracing::warn!(%error, "cannot drain this node yet");
            self.clock.sleep(backoff.next_pause()).await;
        }
        drained(client, node).await;
        backoff.reset();
        while let Err(error) = client.remove(node, false, ORDER_LIMIT).await {
            tracing::warn!(%error, "cannot remove this node from the cluster yet");
            self.clock.sleep(backoff.next_pause()).await;
        }
        std::fs::rename(self.storage.join(DRAINING), self.storage.join(DRAINED))
    }

    /// One answer is not enough: an upgrade that enlarges volumes deletes the StatefulSet for a moment.
    async fn removal_is_cancelled(&self) {
        let mut answers = 0;
        while answers < 2 {
            self.clock.sleep(CHECK_INTERVAL).await;
            answers = if matches!(self.is_removed().await, Ok(false)) { answers + 1 } else { 0 };
        }
    }

    /// Whether the StatefulSet goes on without this pod.
    async fn is_removed(&self) -> Result<bool> {
        let replicas = self.read(&self.path).await?.and_then(|set| set["spec"]["replicas"].as_u64());
        Ok(replicas.is_some_and(|replicas| replicas > 0 && u64::from(self.ordinal) >= replicas))
    }

    /// Reads an object; `None` if it does not exist.
    async fn read(&self, path: &str) -> Result<Option<Value>> {
        api_object::read(path, &self.clock).await
    }
}

/// Waits until a node that is being drained has no replicas.
async fn drained(client: &Client, node: NodeId) {
    let mut states = client.watch();
    let mut reported = None;
    loop {
        let state = states.borrow_and_update().clone();
        let is_draining = state.nodes.get(&node).is_some_and(|node| node.state == NodeState::Draining);
        let held = state.replicas_on(node);
        if is_draining && held == 0 {
            return;
        }
        if is_draining && reported != Some(held) {
            tracing::info!(replicas = held, "moving replicas to other nodes");
            reported = Some(held);
        }
        if states.changed().await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_files_of_a_drained_node_are_deleted() {
        assert_eq!([DRAINING, DRAINED], ["removed-by-scaling", "drained-by-scaling"]);
        let volume = tempfile::tempdir().unwrap();
        let storage = volume.path().to_owned();
        let node = volume.path().join("node");
        let scaling = Scaling { path: String::new(), ordinal: 3, storage, clock: Clock::system() };
        for (file, is_kept) in [(DRAINING, true), (DRAINED, false), ("kubernetes-zone", true)] {
            std::fs::create_dir_all(node.join("raft")).unwrap();
            std::fs::write(volume.path().join(file), "").unwrap();
            scaling.forget_drained_node(&node).unwrap();
            assert_eq!(node.try_exists().unwrap(), is_kept, "{file}");
        }
    }

    #[test]
    fn ordinals_are_at_the_end_of_pod_names() {
        assert_eq!(ordinal_of("r-ingester-12", "r-ingester"), Some(12));
        assert_eq!(ordinal_of("r-ingester-12", "r"), None);
        assert_eq!(ordinal_of("r-ingester", "r-ingester"), None);
        assert_eq!(ordinal_of("", "r-ingester"), None);
    }
}

//! Adapts a state machine to openraft.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::{FutureExt, Stream, StreamExt};
use openraft::alias::{SnapshotMetaOf, SnapshotOf};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine, SnapshotMeta};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use proto::raft;
use raftlog::{CommandReply, Entry, LogId, StoredMembership, TypeConfig};
use stdx::CpuPool;
use tokio::sync::{Mutex, watch};

use crate::files::{SnapshotFolder, SnapshotReader, SnapshotWriter};
use crate::snapshot::{SnapshotData, manifest_of, meta_from_manifest};
use crate::state_machine::{AnyMachine, TooNew};

/// The most bytes of commands that are applied before the state's lock is released.
const APPLY_BYTES: usize = 1 << 20;

/// The thread pools for the blocking work of a group.
#[derive(Clone)]
pub(crate) struct Pools {
    /// Applies entries.
    pub(crate) applying: CpuPool,
    /// Builds snapshots.
    pub(crate) saving: CpuPool,
    /// Receives, installs and publishes snapshots. The leader waits for that, so it must not queue behind snapshot builds.
    pub(crate) installing: CpuPool,
}

/// The state of a group on this node, shared by apply, readers and snapshots.
pub(crate) struct Shared {
    pub(crate) state: Arc<Mutex<Applied>>,
    pub(crate) folder: SnapshotFolder,
    pub(crate) pools: Pools,
    /// How many entries are applied: one more than the index of the last one.
    pub(crate) applied: watch::Sender<u64>,
    /// The size of the last snapshot that was built or installed.
    pub(crate) snapshot_bytes: AtomicU64,
}

impl Shared {
    fn note_size(&self, manifest: &raft::Manifest) {
        self.snapshot_bytes.store(manifest.files.iter().map(|file| file.size_bytes).sum(), Ordering::Relaxed);
    }
}

pub(crate) struct Applied {
    pub(crate) machine: Box<dyn AnyMachine>,
    last: Option<LogId>,
    membership: StoredMembership,
    /// How many bytes of commands this process has applied. Decides when a snapshot is due.
    pub(crate) bytes: u64,
}

impl Applied {
    /// Applies one entry, and sends the answer to its proposer, if there is one.
    fn apply(&mut self, entry: Entry, responder: Option<ApplyResponder<TypeConfig>>) -> Result<(), TooNew> {
        let answer = match entry.payload {
            EntryPayload::Blank => CommandReply::default(),
            EntryPayload::Normal(_) if responder.is_none() && stdx::bug_injected("skip entries on followers") => {
                CommandReply::default()
            }
            EntryPayload::Normal(command) => {
                self.bytes += command.0.len() as u64;
                if stdx::bug_injected("apply twice") {
                    self.machine.apply(entry.log_id.index(), command.0.clone())?;
                }
                CommandReply(self.machine.apply(entry.log_id.index(), command.0)?)
            }
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(entry.log_id), membership);
                CommandReply::default()
            }
        };
        self.last = Some(entry.log_id);
        if let Some(responder) = responder {
            responder.send(answer);
        }
        Ok(())
    }

    pub(crate) fn applied_count(&self) -> u64 {
        self.last.map_or(0, |last| last.index() + 1)
    }
}

/// The adapter.
pub(crate) struct Machine(pub(crate) Arc<Shared>);

impl Machine {
    /// Loads the current snapshot, if there is one, into `machine`.
    pub(crate) async fn open(machine: Box<dyn AnyMachine>, folder: SnapshotFolder, pools: Pools) -> io::Result<Self> {
        let state = Applied { machine, last: None, membership: StoredMembership::default(), bytes: 0 };
        let (applied, _) = watch::channel(0);
        let state = Arc::new(Mutex::new(state));
        let shared = Arc::new(Shared { state, folder, pools, applied, snapshot_bytes: AtomicU64::new(0) });
        let folder = shared.folder.clone();
        let read = move || folder.clean().and_then(|()| folder.manifest());
        if let Some(manifest) = shared.pools.installing.run(read).await? {
            install(&shared, manifest).await?;
        }
        Ok(Self(shared))
    }
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let state = self.0.state.lock().await;
        Ok((state.last, state.membership.clone()))
    }

    async fn apply<T>(&mut self, mut entries: T) -> io::Result<()>
    where
        T: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some(first) = entries.next().await {
            let mut batch = vec![first?];
            let mut bytes = command_bytes(&batch[0].0);
            // Entries that are ready already are applied in the same batch.
            while bytes < APPLY_BYTES
                && let Some(Some(next)) = entries.next().now_or_never()
            {
                let next = next?;
                bytes += command_bytes(&next.0);
                batch.push(next);
            }
            let mut state = self.0.state.clone().lock_owned().await;
            if stdx::bug_injected("apply in another order") {
                batch.reverse();
            }
            let applied = self.0.pools.applying.run(move || {
                let applied = batch.into_iter().try_for_each(|(entry, responder)| state.apply(entry, responder));
                (state.applied_count(), applied)
            });
            let (count, applied) = applied.await;
            self.0.applied.send_replace(count);
            applied.map_err(|error| io::Error::new(io::ErrorKind::Unsupported, error))?;
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder(self.0.clone())
    }

    async fn install_snapshot(&mut self, _: &SnapshotMetaOf<TypeConfig>, snapshot: SnapshotData) -> io::Result<()> {
        install(&self.0, snapshot.manifest.clone()).await?;
        self.0.folder.publish(snapshot.manifest.clone(), &self.0.pools.installing).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<TypeConfig, SnapshotData>>> {
        let folder = self.0.folder.clone();
        let folder_use = self.0.folder.begin_use().await;
        let read = move || {
            let manifest = folder.manifest()?;
            Ok::<_, io::Error>(manifest.map(|manifest| {
                let pin = folder.pin(&manifest, &folder_use);
                SnapshotData::new(manifest, pin)
            }))
        };
        let current = self.0.pools.installing.run(read).await?;
        current.map(SnapshotData::into_snapshot).transpose().map_err(invalid)
    }
}

/// Saves the state as of the start of the build.
pub(crate) struct Builder(Arc<Shared>);

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<TypeConfig, SnapshotData>> {
        let (save, meta) = {
            let state = self.0.state.lock().await;
            let meta = SnapshotMeta { last_log_id: state.last, last_membership: state.membership.clone() };
            (state.machine.capture(), meta)
        };
        let folder = self.0.folder.clone();
        let folder_use = self.0.folder.begin_use().await;
        let saved = self.0.pools.saving.run(move || {
            let mut writer = SnapshotWriter::new(&folder);
            save(&mut writer)?;
            let mut files = writer.finish();
            if stdx::bug_injected("save all files but the last") {
                files.pop();
            }
            let manifest = manifest_of(&meta, files);
            let pin = folder.pin(&manifest, &folder_use);
            Ok::<_, io::Error>(SnapshotData::new(manifest, pin))
        });
        let snapshot = saved.await?;
        self.0.note_size(&snapshot.manifest);
        if !stdx::bug_injected("purge before the snapshot is there") {
            self.0.folder.publish(snapshot.manifest.clone(), &self.0.pools.installing).await?;
        }
        snapshot.into_snapshot().map_err(invalid)
    }
}

/// Replaces the state by that of a snapshot whose files are all present.
async fn install(shared: &Arc<Shared>, manifest: raft::Manifest) -> io::Result<()> {
    let meta = meta_from_manifest(&manifest).map_err(invalid)?;
    shared.note_size(&manifest);
    let mut state = shared.state.clone().lock_owned().await;
    let folder = shared.folder.clone();
    let installed = shared.pools.installing.run(move || {
        state.machine.install(&SnapshotReader::new(&folder, &manifest.files))?;
        state.last = meta.last_log_id;
        state.membership = meta.last_membership;
        Ok::<_, io::Error>(state.applied_count())
    });
    shared.applied.send_replace(installed.await?);
    Ok(())
}

fn command_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(command) => command.0.len(),
        _ => 0,
    }
}

fn invalid(error: raftlog::WireError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

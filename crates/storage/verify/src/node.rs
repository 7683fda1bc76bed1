//! Checks the data directory of an ingester.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use consensus::{SnapshotCheck, SnapshotFolder, check_snapshot};
use head::HeadLimits;
use meta::{Identity, IdentityFile, MetaMachine};
use model::ShardId;
use prost::Message;
use rocks_device::{GroupCheck, LogFault, check_log};
use shard::ShardMachine;
use stdx::{Classified, ErrorClass, RealDisk};

use crate::Fault;

/// The contents of a data directory, and its faults.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NodeCheck {
    /// All faults.
    pub faults: Vec<Fault>,
    /// Remarks that are not faults.
    pub notes: Vec<String>,
    /// How many items of each kind were checked.
    pub counts: Vec<(&'static str, u64)>,
    /// The identity of the node.
    pub identity: Option<Identity>,
    /// The Raft log of each group.
    pub logs: BTreeMap<u32, GroupCheck>,
    /// The snapshot of each group.
    pub snapshots: BTreeMap<ShardId, SnapshotSize>,
}

/// The size of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotSize {
    /// The number of entries that it includes; 0: there is no snapshot.
    pub entry_count: u64,
    /// The number of its files.
    pub file_count: usize,
    /// Their total size.
    pub size_bytes: u64,
}

/// A node that is being checked.
struct Node {
    /// The directory with its identity, log and snapshots.
    folder: PathBuf,
    /// Its id as an argument of commands.
    name: String,
    check: NodeCheck,
}

/// Why a data directory can't be checked.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    /// The folder has no log.
    #[error(
        "{0} is not a data directory of an ingester: it has no node/raft. For a bucket, use its URL: file:///directory"
    )]
    NoDataDirectory(PathBuf),
    /// A file can't be read.
    #[error("check {path}: {source}")]
    Read {
        /// The data directory.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
}

impl Classified for CheckError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::NoDataDirectory(_) => ErrorClass::Input,
            Self::Read { .. } => ErrorClass::Setup,
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("its command does not decode: {0}")]
struct UndecodableCommand(#[source] prost::DecodeError);

/// The consequences and the repair of a fault.
struct Advice {
    means: String,
    mend: String,
}

/// Checks the data directory of a stopped ingester, without changing anything: the identity, all checksums of the log and of
/// the snapshots, and their consistency. Blocks.
///
/// # Errors
/// If there is no data directory, or a read fails. Damage is reported in the result.
pub fn check_node(path: &Path) -> Result<NodeCheck, CheckError> {
    let is_there = |folder: &Path| fs::metadata(folder.join("raft")).is_ok();
    let folder = [path.join("node"), path.to_owned()].into_iter().find(|folder| is_there(folder));
    let folder = folder.ok_or_else(|| CheckError::NoDataDirectory(path.to_owned()))?;
    let mut node = Node { folder, name: "NODE".to_owned(), check: NodeCheck::default() };
    let failed = |source| CheckError::Read { path: path.to_owned(), source };
    node.identity();
    node.log().map_err(failed)?;
    node.snapshots().map_err(failed)?;
    Ok(node.check)
}

impl Node {
    fn count(&mut self, name: &'static str, more: u64) {
        match self.check.counts.iter_mut().find(|(known, _)| *known == name) {
            Some((_, count)) => *count += more,
            None => self.check.counts.push((name, more)),
        }
    }

    fn fault(&mut self, file: &Path, what: String, Advice { means, mend }: Advice) {
        let file = file.display().to_string();
        self.check.faults.push(Fault { file, offset: None, what, means, mend });
    }

    /// The consequences and the repair of a damaged replica.
    fn of_replica(&self, group: ShardId) -> Advice {
        let Self { folder, name, .. } = self;
        match group {
            ShardId::META => Advice {
                means: "the node has lost acknowledged entries of meta".to_owned(),
                mend: format!(
                    "move {} away and start the node: it joins as a new node, and receives its data from the others",
                    folder.display()
                ),
            },
            _ => Advice {
                means: format!("the node has lost acknowledged entries of shard {group}"),
                mend: format!("ringwood ctl rebuild {group} {name}"),
            },
        }
    }

    /// The consequences and the repair of a damaged log.
    fn of_log(&self) -> Advice {
        Advice {
            means: "the node may have lost acknowledged entries, so it can't keep its identity".to_owned(),
            mend: "start the node: it moves its data aside, joins as a new node, and receives its data from the others"
                .to_owned(),
        }
    }

    fn identity(&mut self) {
        let path = self.folder.join("identity.json");
        match IdentityFile::new(Arc::new(RealDisk), path.clone()).load() {
            Ok(Some(identity)) => {
                self.name = identity.node.to_string();
                self.check.identity = Some(identity);
            }
            Ok(None) => self
                .check
                .notes
                .push(format!("{} does not exist: the node has not joined a cluster yet", path.display())),
            Err(error) => {
                let means = "the node has no valid identity, and does not start".to_owned();
                let mend = format!(
                    "move {} away and start the node: it joins as a new node, and receives its data from the others",
                    self.folder.display()
                );
                self.fault(&path, stdx::error_chain(&error), Advice { means, mend });
            }
        }
    }

    /// Checks the log of all groups.
    fn log(&mut self) -> io::Result<()> {
        let folder = self.folder.join("raft");
        let check = check_log(&folder, decodes)?;
        for LogFault { file, group, log_index, what } in check.faults {
            let of = match group {
                Some(group) => self.of_replica(ShardId(group)),
                None if file == "SYNCED" => of_synced_file(),
                None => self.of_log(),
            };
            let about = match (group, log_index) {
                (Some(group), Some(log_index)) => format!("entry {log_index} of group {group}: {what}"),
                (Some(group), None) => format!("group {group}: {what}"),
                _ => what,
            };
            self.fault(&folder.join(file), about, of);
        }
        self.count("groups", check.groups.len() as u64);
        for group in check.groups.values() {
            self.count("log entries", group.entry_count);
            self.count("log bytes", group.entry_bytes);
        }
        self.check.logs = check.groups;
        Ok(())
    }

    fn snapshots(&mut self) -> io::Result<()> {
        let shards = self.folder.join("shards");
        let mut groups: BTreeSet<u32> = self.check.logs.keys().copied().collect();
        match fs::read_dir(&shards) {
            Ok(items) => {
                for item in items {
                    groups.extend(item?.file_name().to_str().and_then(|name| name.parse::<u32>().ok()));
                }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        groups.insert(ShardId::META.0);
        for group in groups.into_iter().map(ShardId) {
            if group == ShardId::META {
                let path = self.folder.join(group.to_string());
                self.snapshot(group, &path, MetaMachine::new())?;
                continue;
            }
            let path = shards.join(group.to_string());
            // The snapshot has the limits.
            let machine = ShardMachine::new(HeadLimits::default());
            if let Some(machine) = self.snapshot(group, &path, machine)? {
                self.cuts(group, &path, &machine);
            }
        }
        Ok(())
    }

    /// Checks a snapshot, and whether the log continues from it. Returns the state, if it can be loaded.
    fn snapshot<S: consensus::StateMachine>(
        &mut self,
        group: ShardId,
        path: &Path,
        machine: S,
    ) -> io::Result<Option<S>> {
        let folder = SnapshotFolder::new(Arc::new(RealDisk), path.to_owned());
        let SnapshotCheck { entry_count, file_count, size_bytes, faults, strays, machine } =
            check_snapshot(&folder, machine)?;
        let is_whole = faults.is_empty();
        for fault in faults {
            let of = self.of_replica(group);
            self.fault(&path.join(fault.file), fault.what, of);
        }
        for stray in strays {
            let path = path.join(stray);
            self.check
                .notes
                .push(format!("{} belongs to no snapshot, and will be removed when the node starts", path.display()));
        }
        self.count("snapshot files", file_count as u64);
        self.count("snapshot bytes", size_bytes);
        self.check.snapshots.insert(group, SnapshotSize { entry_count, file_count, size_bytes });
        let log = self.check.logs.get(&group.0);
        let purged = log.and_then(|log| log.state.purged.as_ref()).map_or(0, |purged| purged.log_index + 1);
        if is_whole && purged > entry_count {
            let what =
                format!("the log was purged up to entry {purged}, but the snapshot has only {entry_count} entries");
            let of = self.of_replica(group);
            self.fault(path, what, of);
        }
        Ok(machine)
    }

    /// Decodes the unshipped cuts.
    fn cuts(&mut self, group: ShardId, path: &Path, machine: &ShardMachine) {
        let view = consensus::StateMachine::view(machine);
        for (cut, _) in view.unshipped_cuts() {
            self.count("unshipped cuts", 1);
            let contents = view.cut_contents(cut);
            if let Err(error) = contents.and_then(|all| all.iter().try_for_each(|tenant| tenant.series().map(drop))) {
                let of = self.of_replica(group);
                self.fault(path, format!("cut {cut}: {error}"), of);
            }
        }
        self.count("series", view.series_count());
    }
}

/// The consequences and the repair of a damaged record of how far the log was synced.
fn of_synced_file() -> Advice {
    Advice {
        means: "a loss of synced log entries can't be detected".to_owned(),
        mend: "start the node: it writes the file again. If other faults of the log are listed, repair those first"
            .to_owned(),
    }
}

/// Checks that a command decodes.
fn decodes(group: u32, command: Bytes) -> Result<(), UndecodableCommand> {
    let decoded = match ShardId(group) {
        ShardId::META => proto::meta::Command::decode(command).map(drop),
        _ => proto::entry::Entry::decode(command).map(drop),
    };
    decoded.map_err(UndecodableCommand)
}

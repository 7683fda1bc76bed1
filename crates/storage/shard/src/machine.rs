//! Applies log entries to the head.

use std::io;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use consensus::{SnapshotReader, SnapshotWriter, StateMachine, TooNew};
use head::{Head, HeadLimits, HeadView, SegmentError, SegmentFile, SlotPiece};
use model::{Slot, TimeRange, Timestamp};
use parking_lot::Mutex;
use prost::Message;
use proto::entry::entry::Entry as Command;
use proto::{entry, quota, raft};
use record::{Malformed, Outcome, RecordResult};

use crate::records::{self, answer_to_proto, malformed, tenant_of};

/// The stems and extensions of a snapshot's files.
const SEGMENT: (&str, &str) = ("segment", "seg");
const OPEN: (&str, &str) = ("open", "head");

/// The state of a data shard.
#[derive(Clone, Debug)]
pub struct ShardMachine {
    head: Head,
    /// The state as of the last digest entry, until it is taken. Not part of the replicated state.
    marked: Arc<Mutex<Option<Mark>>>,
    /// Not part of the replicated state.
    charged_units: Arc<AtomicU64>,
}

/// The state as of an entry that requested a digest.
#[derive(Clone, Debug)]
pub struct Mark {
    /// The log index of the entry.
    pub log_index: u64,
    head: HeadView,
}

impl Mark {
    /// A hash of the state, which is the same on all replicas. Walks over the whole state.
    pub fn digest(&self) -> u128 {
        self.head.digest()
    }
}

/// An immutable view of a data shard. Cheap to create and to keep.
#[derive(Clone, Debug)]
pub struct ShardView {
    head: HeadView,
    marked: Arc<Mutex<Option<Mark>>>,
}

impl ShardView {
    /// Takes the state as of the last entry that requested a digest; `None` if it was taken before.
    pub fn take_mark(&self) -> Option<Mark> {
        self.marked.lock().take()
    }
}

impl Deref for ShardView {
    type Target = HeadView;

    fn deref(&self) -> &HeadView {
        &self.head
    }
}

impl ShardMachine {
    /// An empty shard. Every replica must start with the same limits: those of the cluster.
    pub fn new(limits: HeadLimits) -> Self {
        Self { head: Head::new(limits), marked: Arc::default(), charged_units: Arc::default() }
    }

    /// [`Head::charged_units`] after the last applied entry. The number can be read while the next entry is being applied.
    pub fn charged_units(&self) -> &Arc<AtomicU64> {
        &self.charged_units
    }

    fn count_series(&self) {
        self.charged_units.store(self.head.charged_units(), Ordering::Relaxed);
    }

    fn command(&mut self, log_index: u64, command: &Command) -> Vec<entry::RecordAnswer> {
        let only_appends = matches!(
            command,
            Command::Batch(_)
                | Command::Digest(_)
                | Command::Collect(_)
                | Command::Grant(_)
                | Command::DeleteExemplars(_)
        );
        self.head.begin_entry(log_index, only_appends);
        let changed = match command {
            Command::Batch(batch) => return records::apply(&mut self.head, batch),
            Command::Fence(fence) => match slot_of(fence.slot) {
                Ok(slot) => self.head.fence(slot, fence.r#move),
                Err(why) => return vec![malformed(why)],
            },
            Command::Adopt(piece) => match self.adopt(piece) {
                Ok(changed) => changed,
                Err(why) => return vec![malformed(why)],
            },
            Command::ResizeTenant(step) => match self.resize_tenant(step) {
                Ok(changed) => changed,
                Err(why) => return vec![malformed(why)],
            },
            Command::PlaceSites(step) => match self.head.place_sites(step) {
                Ok(changed) => changed,
                Err(why) => return vec![malformed(Malformed::new(why))],
            },
            Command::ForgetResizes(forget) => {
                let tenants = forget.tenants.iter().map(|name| tenant_of(name));
                match tenants.collect::<Result<Vec<_>, _>>() {
                    Ok(tenants) => self.head.forget_resizes(forget.over, &tenants),
                    Err(why) => return vec![malformed(why)],
                }
                true
            }
            Command::Collect(collect) => match tenant_of(&collect.tenant) {
                Ok(tenant) => self.head.collect_quota(&tenant, collect),
                Err(why) => return vec![malformed(why)],
            },
            Command::Grant(grant) => match self.grant_quota(grant) {
                Ok(changed) => changed,
                Err(why) => return vec![malformed(why)],
            },
            Command::Cut(cut) => self.head.apply_cut(cut),
            Command::Shipped(shipped) => self.head.shipped(shipped),
            Command::Rewind(rewind) => {
                self.head.rewind(rewind);
                true
            }
            Command::DeletionsVersion(version) => self.head.note_deletions(*version),
            Command::DeleteExemplars(deletion) => match self.delete_exemplars(deletion) {
                Ok(changed) => changed,
                Err(why) => return vec![malformed(why)],
            },
            Command::Limits(limits) => {
                self.head.set_limits(HeadLimits {
                    window_ms: limits.block_window_ms.max(1),
                    tick_window_ms: limits.tick_window_ms,
                    out_of_order_ms: limits.out_of_order_window_ms,
                    max_exemplars: limits.max_exemplars,
                });
                true
            }
            Command::Digest(entry::Digest {}) => {
                *self.marked.lock() = Some(Mark { log_index, head: self.head.view() });
                true
            }
        };
        let outcome = if changed { Outcome::Stored } else { Outcome::Duplicate };
        vec![answer_to_proto(RecordResult { outcome, ..RecordResult::default() })]
    }

    fn resize_tenant(&mut self, step: &entry::ResizeTenant) -> Result<bool, Malformed> {
        self.head.resize_tenant(&tenant_of(&step.tenant)?, step.resize, &step.exported).map_err(Malformed::new)
    }

    fn grant_quota(&mut self, grant: &quota::Grant) -> Result<bool, Malformed> {
        self.head.grant_quota(&tenant_of(&grant.tenant)?, grant).map_err(Malformed::new)
    }

    fn delete_exemplars(&mut self, deletion: &entry::DeleteExemplars) -> Result<bool, Malformed> {
        let selectors = deletion.selectors.iter().map(|selector| head::matchers_from_proto(&selector.matchers));
        let selectors = selectors.collect::<Result<Vec<_>, _>>().map_err(Malformed::new)?;
        let range = TimeRange::new(Timestamp(deletion.start_ms), Timestamp(deletion.end_ms));
        Ok(self.head.delete_exemplars(&tenant_of(&deletion.tenant)?, &selectors, range))
    }

    fn adopt(&mut self, adopt: &entry::Adopt) -> Result<bool, Malformed> {
        let piece = SlotPiece {
            by: adopt.r#move,
            slot: slot_of(adopt.slot)?,
            export: adopt.export,
            piece: adopt.piece,
            pieces: adopt.pieces,
            exported: &adopt.exported,
            sites_version: adopt.sites_version,
        };
        let tenants = adopt.fences.iter().map(|fence| tenant_of(&fence.tenant)).collect::<Result<Vec<_>, _>>()?;
        let is_adopted = self.head.adopt(&piece).map_err(Malformed::new)?;
        if is_adopted {
            for (tenant, fence) in tenants.into_iter().zip(&adopt.fences) {
                self.head.inherit_fence(tenant, fence.resize);
            }
        }
        Ok(is_adopted)
    }
}

fn slot_of(number: u32) -> Result<Slot, Malformed> {
    record::decode_slot(number).ok_or_else(|| Malformed::new(format!("there is no slot {number}")))
}

impl StateMachine for ShardMachine {
    type View = ShardView;

    fn apply(&mut self, log_index: u64, command: Bytes) -> Result<Bytes, TooNew> {
        let records = match entry::Entry::decode(command) {
            Ok(entry::Entry { entry: Some(command) }) => {
                let charges_version = self.head.charges_version();
                let answers = self.command(log_index, &command);
                // Counting visits each tenant, so a batch without new series is spared.
                if !matches!(command, Command::Batch(_))
                    || self.head.charges_version() != charges_version
                    || answers.iter().any(|answer| answer.new_series > 0)
                {
                    self.count_series();
                }
                answers
            }
            Ok(_) => return Err(TooNew { log_index, what: "a kind of entry of a shard".to_owned() }),
            Err(error) => vec![answer_to_proto(RecordResult::malformed(format!("the entry does not decode: {error}")))],
        };
        Ok(entry::Answer { records }.encode_to_vec().into())
    }

    fn view(&self) -> ShardView {
        ShardView { head: self.head.view(), marked: self.marked.clone() }
    }

    fn save(view: &ShardView, files: &mut SnapshotWriter<'_>) -> io::Result<()> {
        for segment in view.segments() {
            if let Some(file) = segment.file() {
                files.keep(&snapshot_file(file));
                continue;
            }
            let name = format!("{}-{:08}", SEGMENT.0, segment.number());
            let (file, mapped) = files.put(&name, SEGMENT.1, &[&segment.to_file()])?;
            segment.saved(segment_file(&file)?, &mapped);
        }
        files.put(OPEN.0, OPEN.1, &[&view.open_file()]).map(drop)
    }

    fn install(&mut self, files: &SnapshotReader<'_>) -> io::Result<()> {
        let Some((open, segments)) = files.files().split_last() else {
            return Err(invalid("a snapshot of a shard has at least one file"));
        };
        let open = files.read(open)?;
        let segment = |name: &str| -> Result<(SegmentFile, Bytes), SegmentError> {
            let damaged = |error: io::Error| SegmentError::Damaged(error.to_string());
            let file = segments.iter().find(|file| file.name == name);
            let file = file.ok_or_else(|| SegmentError::Damaged(format!("{name} is not in the snapshot")))?;
            Ok((segment_file(file).map_err(damaged)?, files.map(file).map_err(damaged)?))
        };
        self.head = Head::load(&open, segment).map_err(|error| invalid(&error.to_string()))?;
        self.count_series();
        Ok(())
    }
}

fn invalid(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

fn segment_file(file: &raft::SnapshotFile) -> io::Result<SegmentFile> {
    let hash = file.hash[..].try_into().map_err(|_| invalid(&format!("{}: its hash is not of 16 bytes", file.name)))?;
    Ok(SegmentFile { name: file.name.clone(), size_bytes: file.size_bytes, hash: u128::from_be_bytes(hash) })
}

fn snapshot_file(file: &SegmentFile) -> raft::SnapshotFile {
    raft::SnapshotFile {
        name: file.name.clone(),
        size_bytes: file.size_bytes,
        hash: Bytes::copy_from_slice(&file.hash.to_be_bytes()),
    }
}

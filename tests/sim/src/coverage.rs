//! Counts the events of simulation runs, to show what they cover.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

/// An event that a run may reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Event {
    /// A process was killed, and its connections broke.
    Crash,
    /// A machine lost power. Its connections were not closed.
    PowerLoss,
    /// All machines lost power at once.
    Blackout,
    /// Unsynced writes were lost.
    UnsyncedLost,
    /// The last surviving write was torn.
    TornWrite,
    /// A disk was full.
    DiskFull,
    /// Syncs failed.
    SyncFailed,
    /// A link was cut in both directions.
    Partition,
    /// A link was cut in one direction.
    OneWayPartition,
    /// The link between two machines was cut. Both could reach all others.
    Split,
    /// A link was slow.
    SlowLink,
    /// A link was slow in one direction.
    OneWaySlowLink,
    /// All ingesters were slow.
    SlowIngesters,
    /// Connections were reset.
    Reset,
    /// A wall clock jumped.
    ClockJump,
    /// The bucket was unreachable.
    BucketDown,
    /// Random operations of the bucket failed.
    BucketFaults,
    /// A node was drained.
    Drain,
    /// A disk was lost permanently.
    Wipe,
    /// A machine was off while its files were damaged.
    Rot,
    /// A bit of a file was flipped.
    BitFlipped,
    /// An order to move a slot was accepted.
    SlotSent,
    /// A slot was moved to another shard.
    SlotMoved,
    /// A shard was added.
    ShardAdded,
    /// A retired shard was removed.
    ShardRemoved,
    /// A tenant was resized.
    TenantResized,
    /// The link of a ring to its gateway was cut.
    RingCut,
    /// A gateway was killed.
    GatewayKilled,
    /// A target got another address.
    TargetMoved,
    /// A job got another name.
    JobRenamed,
    /// A ruler was killed.
    RulerKilled,
    /// A rule group was renamed.
    GroupRenamed,
    /// The push of a batch job was answered.
    PushAnswered,
    /// A scrape of a ring behind a gateway was found in the cluster.
    RemoteScrapeRead,
    /// A query about some sites has returned all their samples.
    SiteRead,
    /// A site has got other slots.
    SiteResized,
    /// The series of a page with timestamps and changing lines were compared with the model.
    PageCompared,
    /// A shard had dropped such a series, and stored a sample of its backlog out of order.
    StoredOutOfOrder,
    /// A write was acknowledged.
    Acknowledged,
    /// The outcome of a write is unknown.
    UnknownWrite,
    /// A read was answered and checked.
    ReadCompared,
    /// A read was not answered.
    ReadFailed,
    /// A group had a leader in a new term.
    NewTerm,
    /// A block was added to the catalog.
    BlockShipped,
    /// A block overlaps an earlier one, because it has samples that arrived after their cut.
    BacklogShipped,
    /// Blocks or runs were replaced by new runs.
    RunsReplaced,
    /// A compactor paused for longer than its lease.
    CompactorPaused,
    /// A block or a file of a run was deleted.
    FileDeleted,
    /// The bucket applied a request, and its reply was lost.
    BucketReplyLost,
    /// A second value was stored for a sample that is in the bucket.
    ConflictStored,
    /// A slice of a range query was compared with the model.
    SliceCompared,
    /// Such a slice came from the results cache.
    CachedSliceCompared,
    /// A query was paused for longer than the deletion delay, and then answered and checked.
    PausedQueryCompared,
    /// Such a query failed, although it only had to read what its old catalog names.
    OldCatalogFailed,
    /// An import has added a run.
    Imported,
    /// A deletion of series has begun.
    SeriesDeleted,
    /// Only the aggregates of a tenant were left, and gave the same answers.
    RawDropped,
    /// A scenario has reached all its states.
    ScenarioCompleted,
}

/// How often each event happened. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Coverage(Arc<Mutex<BTreeMap<Event, u64>>>);

impl Coverage {
    /// Counts an event.
    pub fn note(&self, event: Event) {
        self.add(event, 1);
    }

    /// Counts an event `count` times.
    pub fn add(&self, event: Event, count: u64) {
        if count > 0 {
            *self.0.lock().entry(event).or_default() += count;
        }
    }

    /// The count of each event.
    pub fn counts(&self) -> BTreeMap<Event, u64> {
        self.0.lock().clone()
    }
}

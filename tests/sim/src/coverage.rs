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
    /// Series of exploding targets were refused.
    ScrapedExplosionRefused,
    /// Series of exploding pushes were refused.
    PushedExplosionRefused,
    /// Series of exploding rules were refused.
    RecordedExplosionRefused,
    /// Exploding series were refused, and the senders that did not grow had to be spared.
    QuietSendersSpared,
    /// A shard was cut before its window was over.
    EarlyCut,
    /// A shard dropped samples before their local retention was over.
    EarlyDrop,
    /// The sender that had exploded got room for new series.
    RoomCameBack,
    /// A scenario has reached all its states.
    ScenarioCompleted,
    /// The link of a ring was cut within seconds of its return.
    RingCutAgain,
    /// A ring delivered its samples with a delay.
    RingTrailed,
    /// A scraper's clock was ahead.
    ScraperClockAhead,
    /// A scraper's clock was behind.
    ScraperClockBehind,
    /// A site had a second ring.
    SecondRing,
    /// A ring with two scrapers was late.
    TwoScrapersLate,
    /// A site that pushes with parallel queues was late.
    PushingSiteLate,
    /// A scraper of the centre sent series of a site.
    CentralSender,
    /// A ruler handed its groups over to a new one.
    RulerReplaced,
    /// A ruler was killed or replaced while a site was late.
    RulerChangedWhileLate,
    /// The stored result of a tick that had waited was compared with that of the site's Prometheus.
    LateTickCompared,
    /// A stored result was that of incomplete input, at a tick that may have such input.
    IncompleteTickAccepted,
    /// The start or end of an alert that waits was judged.
    WaitingChangeJudged,
    /// Such a change was sent late, because its site was late.
    DelayedChangeJudged,
    /// Such a change was of a ring's own alert.
    OwnChangeJudged,
    /// Such a change was of an alert that reads `ALERTS`.
    AlertsReaderChangeJudged,
    /// An alert about silence started or ended on time while its site was late.
    SilenceChangeJudged,
    /// An alert on series of another sender did so.
    OtherSenderChangeJudged,
    /// An alert had to be kept at a tick at which its condition did not hold.
    AlertKept,
    /// Links had a long delay until the end of a run, ...
    LastingDelay,
    /// ... lost a tenth of their packets, ...
    LastingLoss,
    /// ... lost all large packets, ...
    LastingWrongMtu,
    /// ... were cut, ...
    LastingCut,
    /// ... or took no connections.
    LastingFirewall,
    /// Each sync of an ingester took a second or more.
    LastingSlowDisk,
    /// The ingesters of a zone returned one by one.
    StaggeredReturn,
    /// A group elected another leader during such a fault.
    ImpairedLeaderReplaced,
    /// The victim of such a fault was a ruler, a compactor or a scraper of the centre.
    WorkerImpaired,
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

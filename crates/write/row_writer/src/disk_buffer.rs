//! The disk buffer: scrapes that their shards do not accept for a while are kept in files, and delivered in order afterwards.
//!
//! ```text
//! direct ──a scrape has waited for seconds, or too many wait──▶ through files ──the delivery has caught up──▶ direct
//! ```
//!
//! While the buffer is in use, every scrape passes through the files, behind the earlier ones. A file is removed once all of its
//! records have their answers: after a crash, records of it may be sent twice, which their shards notice.

mod files;

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::mem;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::join_all;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use model::{LayoutHash, TargetId};
use parking_lot::Mutex;
use stdx::{Backoff, ByteSize, Clock, CpuPool, Disk, Tasks};
use tokio::sync::watch;
use tokio::time::Instant;

use self::files::{Damage, Files};
use crate::metrics::DeliveryMetrics;
use crate::shipment::{PartOrder, Shipment, Shipped, StoredRecord, ship};
use crate::sink::Sink;

/// How often the files are written: a process that is killed loses the scrapes of this time.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);
/// The time until the first write, in which the scrapes that wait for their answers are kept, too.
const FIRST_SAVE_DELAY: Duration = Duration::from_millis(100);
/// The delivery has caught up if the newest file is delivered within this time and [`Sink::delay`]. On a long link, further files are
/// under way by then. It is shorter than the wait that makes scrapes pass through the files.
const CAUGHT_UP_WITHIN: Duration = Duration::from_secs(3);
/// The longest pause before a scrape is sent again.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Measures how many further bytes the files of a disk buffer may take of their disk.
pub type SpareBytes = Arc<dyn Fn() -> u64 + Send + Sync>;

/// Gets the outcomes of a scrape that was kept on disk, which its sender no longer waits for.
pub type OnDelivery = Arc<dyn Fn(&[Shipped]) + Send + Sync>;

/// The settings of a disk buffer.
#[derive(Clone)]
pub struct DiskBufferConfig {
    /// The folder, which nothing else uses.
    pub folder: PathBuf,
    /// The maximum size of its files.
    pub limit: ByteSize,
    /// A second bound on that size, for a disk that has other users.
    pub spare_bytes: Option<SpareBytes>,
    /// The maximum memory for scrapes that wait for their answers.
    pub memory: ByteSize,
    /// The file system.
    pub disk: Arc<dyn Disk>,
}

impl DiskBufferConfig {
    /// Whether the disk has room for further files.
    pub fn has_room(&self) -> bool {
        self.room_bytes(0) > 0
    }

    /// The size that the disk allows for the files, if they have `used_bytes` now.
    fn room_bytes(&self, used_bytes: u64) -> u64 {
        self.spare_bytes.as_ref().map_or(u64::MAX, |measure| used_bytes.saturating_add(measure()))
    }
}

impl std::fmt::Debug for DiskBufferConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DiskBufferConfig").field("folder", &self.folder).finish_non_exhaustive()
    }
}

/// See the module.
pub(crate) struct DiskBuffer {
    config: DiskBufferConfig,
    sink: Arc<dyn Sink>,
    clock: Clock,
    cpu: CpuPool,
    metrics: DeliveryMetrics,
    on_delivery: Option<OnDelivery>,
    files: Arc<Mutex<Files>>,
    /// Whether scrapes pass through the files.
    in_use: watch::Sender<bool>,
    /// Scrapes that are not written yet, the oldest first. Locked together with changes of `in_use`.
    unsaved: Mutex<Vec<Vec<Shipment>>>,
    /// The files whose records were read and wait for their answers.
    under_way: Mutex<BTreeMap<u64, ReadFile>>,
    /// The time of the oldest scrape of the last file that was read, in ms. Later files have later ones.
    last_read_ms: Mutex<Option<i64>>,
    /// The size of these records.
    waiting_bytes: AtomicU64,
    /// The layout that was sent last for each part of a target.
    sent_layouts: Mutex<HashMap<(TargetId, u32), LayoutHash>>,
}

struct ReadFile {
    samples: u64,
    oldest_ms: Option<i64>,
}

impl DiskBuffer {
    /// Opens the folder. If it has records of an earlier process, they are delivered first.
    pub(crate) fn open(
        config: DiskBufferConfig,
        sink: Arc<dyn Sink>,
        clock: Clock,
        cpu: CpuPool,
        metrics: DeliveryMetrics,
        on_delivery: Option<OnDelivery>,
    ) -> io::Result<Arc<Self>> {
        let in_folder =
            |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", config.folder.display()));
        let files = Files::open(config.disk.clone(), config.folder.clone()).map_err(in_folder)?;
        let has_records = files.numbers().next().is_some();
        if has_records {
            tracing::info!(bytes = files.bytes(), "delivering the samples that were kept on disk");
        }
        metrics.disk_buffer_bytes.set(files.bytes() as i64);
        metrics.set_disk_buffer_capacity(config.limit.bytes().min(config.room_bytes(files.bytes())));
        Ok(Arc::new(Self {
            config,
            sink,
            clock,
            cpu,
            metrics,
            on_delivery,
            files: Arc::new(Mutex::new(files)),
            in_use: watch::channel(has_records).0,
            unsaved: Mutex::default(),
            under_way: Mutex::default(),
            last_read_ms: Mutex::default(),
            waiting_bytes: AtomicU64::new(0),
            sent_layouts: Mutex::default(),
        }))
    }

    /// The maximum size of records that wait for their answers in memory: those that are sent directly, and those from files.
    pub(crate) fn memory_limit(&self) -> u64 {
        self.config.memory.bytes() / 2
    }

    /// Whether scrapes pass through the files.
    pub(crate) fn is_in_use(&self) -> bool {
        *self.in_use.borrow()
    }

    /// The time in ms before which all scrapes of the files are delivered; `None` until one was read.
    pub(crate) fn oldest_ms(&self) -> Option<i64> {
        let under_way = self.under_way.lock().values().filter_map(|file| file.oldest_ms).min();
        under_way.or(*self.last_read_ms.lock())
    }

    /// Makes all scrapes pass through the files from now on. If the disk has no room, they wait in the memory of the sink instead.
    pub(crate) fn begin(&self) {
        if self.is_in_use() || !self.config.has_room() {
            return;
        }
        let unsaved = self.unsaved.lock();
        if !self.in_use.send_replace(true) {
            let folder = self.config.folder.display();
            tracing::warn!(%folder, "the cluster does not accept samples; keeping them on disk until it does");
        }
        drop(unsaved);
    }

    /// Waits until scrapes pass through the files.
    pub(crate) async fn begun(&self) {
        let mut in_use = self.in_use.subscribe();
        // The sender is part of this buffer, so the wait does not fail.
        drop(in_use.wait_for(|in_use| *in_use).await);
    }

    /// Keeps the parts of a scrape; returns them if scrapes do not pass through the files.
    pub(crate) fn keep(&self, shipments: Vec<Shipment>) -> Result<(), Vec<Shipment>> {
        let mut unsaved = self.unsaved.lock();
        if !*self.in_use.borrow() {
            return Err(shipments);
        }
        unsaved.push(shipments);
        Ok(())
    }

    /// Writes and delivers scrapes until the process stops. The remaining ones stay in the files.
    pub(crate) async fn run(self: Arc<Self>, tasks: Tasks) {
        let mut deliveries = FuturesUnordered::new();
        let mut next_save = self.clock.now();
        loop {
            let mut has_caught_up = false;
            tokio::select! {
                Some((number, newest_at)) = deliveries.next() => {
                    self.remove(number).await;
                    has_caught_up = self.has_caught_up(number, newest_at);
                }
                () = self.begun_and(next_save) => {
                    self.save().await;
                    next_save = self.clock.now() + SAVE_INTERVAL;
                }
                () = tasks.stopped() => break,
            }
            while let Some((number, shipments)) = self.next_file().await {
                let newest_at = self.is_all_under_way().then(|| self.clock.now());
                deliveries.push(self.clone().deliver(number, shipments).map(move |number| (number, newest_at)));
            }
            if deliveries.is_empty() || has_caught_up {
                self.end(&tasks);
            }
        }
        self.save().await;
        let mut lost = mem::take(&mut *self.under_way.lock());
        self.files.lock().numbers().for_each(|number| {
            lost.remove(&number);
        });
        self.note_full(lost.into_values().map(|file| file.samples).sum());
    }

    /// Waits until scrapes pass through the files and have done so for a while.
    async fn begun_and(&self, next_save: Instant) {
        if !*self.in_use.borrow() {
            self.begun().await;
            // Scrapes that wait for their answers are kept now, too.
            self.clock.sleep(FIRST_SAVE_DELAY).await;
        }
        self.clock.sleep_until(next_save).await;
    }

    /// Waits until the delivery has caught up, for at most `limit`.
    pub(crate) async fn drain(&self, limit: Duration) {
        let mut in_use = self.in_use.subscribe();
        if self.clock.timeout(limit, in_use.wait_for(|in_use| !*in_use)).await.is_none() {
            tracing::info!("the remaining samples stay on disk, and are delivered after a restart");
        }
    }

    /// Whether a file that was just delivered was the newest one a moment ago, and no earlier one waits.
    fn has_caught_up(&self, number: u64, newest_at: Option<Instant>) -> bool {
        newest_at.is_some_and(|at| self.clock.now() <= at + CAUGHT_UP_WITHIN + self.sink.delay())
            && self.under_way.lock().range(..number).next().is_none()
    }

    fn is_all_under_way(&self) -> bool {
        let under_way = self.under_way.lock();
        self.files.lock().numbers().all(|number| under_way.contains_key(&number))
    }

    /// Sends scrapes directly again, if all earlier ones are in the sink, which keeps their order.
    fn end(self: &Arc<Self>, tasks: &Tasks) {
        let mut unsaved = self.unsaved.lock();
        if !self.sink.is_ready() || !self.is_all_under_way() || !*self.in_use.borrow() {
            return;
        }
        // The last ones are being sent before any later one, because these need the lock.
        for shipments in mem::take(&mut *unsaved) {
            let sent = ship(self.sink.clone(), shipments, PartOrder::AfterParents);
            let buffer = self.clone();
            tasks.spawn("deliver-scrape", async move { buffer.report(&sent.await) });
        }
        self.in_use.send_replace(false);
        *self.last_read_ms.lock() = None;
        *self.sent_layouts.lock() = HashMap::new();
        tracing::info!("all samples that were kept on disk are delivered");
    }

    fn report(&self, shipped: &[Shipped]) {
        self.metrics.count_answers(shipped);
        if let Some(on_delivery) = &self.on_delivery {
            on_delivery(shipped);
        }
    }

    /// Writes the scrapes that are not in a file yet.
    async fn save(&self) {
        let mut kept = mem::take(&mut *self.unsaved.lock());
        if !kept.is_empty() {
            // Scrapes that waited for their answers were added in any order.
            kept.sort_by_key(|scrape| scrape.first().map(|part| part.scrape_id().1));
            let used_bytes = self.files.lock().bytes();
            let room_bytes = self.config.room_bytes(used_bytes);
            let files = self.files.clone();
            let to_save = kept.clone();
            let saved = self.cpu.run(move || {
                // The new file would be removed at once, while memory can still hold its scrapes.
                if to_save.iter().map(|scrape| size_bytes(scrape)).sum::<u64>() > room_bytes {
                    return Err(io::ErrorKind::StorageFull.into());
                }
                let records: Vec<StoredRecord> = to_save.into_iter().flatten().map(Shipment::into_stored).collect();
                files.lock().append(&records)
            });
            if let Err(error) = saved.await {
                tracing::error!(%error, folder = %self.config.folder.display(), "cannot keep samples on disk");
                self.return_unsaved(kept);
            }
            self.remove_excess(self.config.limit.bytes().min(room_bytes)).await;
        }
        self.metrics.disk_buffer_bytes.set(self.files.lock().bytes() as i64);
    }

    /// Returns scrapes that could not be written. The newest ones stay in memory, as far as there is room.
    fn return_unsaved(&self, mut kept: Vec<Vec<Shipment>>) {
        let mut unsaved = self.unsaved.lock();
        kept.append(&mut unsaved);
        let mut bytes = 0;
        let has_room = |shipments: &&Vec<Shipment>| {
            bytes += size_bytes(shipments);
            bytes <= self.memory_limit()
        };
        let newest = kept.iter().rev().take_while(has_room).count();
        let dropped = kept.drain(..kept.len() - newest).flatten();
        self.metrics.count_not_kept("failed", dropped.map(|shipment| u64::from(shipment.samples())).sum());
        *unsaved = kept;
    }

    /// Removes the oldest files above the capacity.
    async fn remove_excess(&self, capacity_bytes: u64) {
        self.metrics.set_disk_buffer_capacity(capacity_bytes);
        while self.files.lock().bytes() > capacity_bytes {
            let Some(oldest) = self.files.lock().numbers().next() else { return };
            // Records that are being delivered are in memory, too.
            if !self.under_way.lock().contains_key(&oldest) {
                let files = self.files.clone();
                let records = self.cpu.run(move || files.lock().read(oldest)).await.unwrap_or_default();
                self.note_full(records.iter().map(|record| u64::from(record.samples)).sum());
            }
            self.remove(oldest).await;
        }
    }

    fn note_full(&self, samples: u64) {
        if samples > 0 {
            tracing::warn!(samples, "the disk buffer is full; the oldest samples are lost");
            self.metrics.count_not_kept("full", samples);
        }
    }

    async fn remove(&self, number: u64) {
        let files = self.files.clone();
        if let Err(error) = self.cpu.run(move || files.lock().remove(number)).await {
            tracing::error!(%error, folder = %self.config.folder.display(), "cannot remove a file");
        }
        self.metrics.disk_buffer_bytes.set(self.files.lock().bytes() as i64);
    }

    /// Reads the oldest file whose records are not being delivered yet, if there is memory for them.
    async fn next_file(&self) -> Option<(u64, Vec<Shipment>)> {
        while self.sink.is_ready() && self.waiting_bytes.load(Ordering::Relaxed) < self.memory_limit() {
            let number = {
                let under_way = self.under_way.lock();
                self.files.lock().numbers().find(|number| !under_way.contains_key(number))?
            };
            let files = self.files.clone();
            let read = self.cpu.run(move || {
                let records = files.lock().read(number)?;
                records
                    .into_iter()
                    .map(Shipment::from_stored)
                    .collect::<Result<Vec<Shipment>, _>>()
                    .map_err(Damage::from)
            });
            match read.await {
                Ok(mut shipments) => {
                    let mut sent = self.sent_layouts.lock();
                    shipments.iter_mut().for_each(|shipment| shipment.define_if_new(&mut sent));
                    let samples = shipments.iter().map(|shipment| u64::from(shipment.samples())).sum();
                    let oldest_ms = shipments.iter().map(Shipment::timestamp_ms).min();
                    *self.last_read_ms.lock() = oldest_ms;
                    self.under_way.lock().insert(number, ReadFile { samples, oldest_ms });
                    return Some((number, shipments));
                }
                Err(why) => {
                    tracing::error!(number, %why, "a file of the disk buffer is damaged, its samples are lost");
                    self.metrics.damaged_buffer_files.inc();
                    self.remove(number).await;
                }
            }
        }
        None
    }

    /// Delivers the records of a file: they are being sent when this returns. The future returns the number of the file.
    fn deliver(self: Arc<Self>, number: u64, shipments: Vec<Shipment>) -> impl Future<Output = u64> {
        let scrapes = shipments.chunk_by(|one, next| one.scrape_id() == next.scrape_id());
        let all: Vec<_> = scrapes.map(|scrape| self.clone().deliver_scrape(scrape.to_vec())).collect();
        async move {
            join_all(all).await;
            self.under_way.lock().remove(&number);
            number
        }
    }

    /// Delivers a scrape, which is being sent when this returns.
    fn deliver_scrape(self: Arc<Self>, scrape: Vec<Shipment>) -> impl Future<Output = ()> {
        let bytes = size_bytes(&scrape);
        self.waiting_bytes.fetch_add(bytes, Ordering::Relaxed);
        let mut sent = ship(self.sink.clone(), scrape.clone(), PartOrder::AfterParents);
        async move {
            let mut backoff = Backoff::up_to(LONGEST_PAUSE);
            loop {
                let shipped = sent.await;
                self.report(&shipped);
                if !shipped.iter().any(Shipped::may_be_sent_again) {
                    break;
                }
                self.clock.sleep(backoff.next_pause()).await;
                sent = ship(self.sink.clone(), scrape.clone(), PartOrder::AfterParents);
            }
            self.waiting_bytes.fetch_sub(bytes, Ordering::Relaxed);
        }
    }
}

fn size_bytes(shipments: &[Shipment]) -> u64 {
    shipments.iter().map(|shipment| shipment.size_bytes() as u64).sum()
}

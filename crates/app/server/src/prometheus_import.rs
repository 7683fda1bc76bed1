//! Imports the history of Prometheus when an ingester first starts in its data directory. No file of Prometheus changes.

mod state;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use anyhow::{Context as _, Result, bail};
use api::Notice;
use bucket::Bucket;
use cluster_state::{Client, day_range};
use compactor::Destination;
use import::{Context, DayOutcome, Estimate, Event, Importer, Options, Plan, Source, Summary, Target};
use ingester::Ingester;
use model::{TenantId, TimeRange, Timestamp};
use parking_lot::Mutex;
use querier::{CacheLimits, Querier, QuerierEnv};
use ruler::ImportProgress;
use stdx::{Backoff, CpuPool, Disk, RealDisk, error_chain};
use telemetry::Registry;

use self::state::{Resumed, State};
use crate::process::Process;

const SCRATCH_FOLDER: &str = "import-scratch";
/// The room that an import leaves on a disk, for the samples that arrive meanwhile.
const RESERVE_BYTES: u64 = 256 << 20;
/// The pauses after failed attempts.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(600);
/// After this many failed attempts, rules do not wait for the import any longer: a missed alert is worse than a false one.
const AWAITED_ATTEMPTS: u32 = 3;
/// The time before the start that is imported first. It has the states of alerts, and covers ranges of an hour.
const NEWEST: Duration = Duration::from_secs(2 * 3600);
/// The days of this time before the start are imported next. They cover ranges of a day.
const RECENT: Duration = Duration::from_secs(26 * 3600);
/// The pause between two log lines about the progress.
const LOG_PAUSE: Duration = Duration::from_secs(30);
/// How long the web pages say that the import has succeeded.
const SUCCESS_SHOWN: Duration = Duration::from_secs(3600);
/// How many failures a message names. The file of the state has all.
const SHOWN_FAILURES: usize = 10;

/// What a node does about the data of Prometheus.
pub(crate) enum Decision {
    /// There are none, or nothing is left to do.
    Nothing,
    /// It imports them.
    Import,
    /// It reports the failures of an import that has ended.
    Report(Vec<String>),
}

/// What the web pages say about the import. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct ImportNotice(Arc<Mutex<Option<Notice>>>);

impl ImportNotice {
    pub(crate) fn get(&self) -> Option<Notice> {
        self.0.lock().clone()
    }

    fn show(&self, text: String, since: Timestamp) {
        *self.0.lock() = Some(Notice { text, since: Some(since), is_public: false });
    }
}

/// Whether the data directory has files of Prometheus, or may have them.
pub(crate) fn may_have_prometheus(folder: &Path) -> bool {
    import::is_prometheus_directory(folder).unwrap_or(true)
}

/// Decides whether there is an import to do. It must be called before the node gets its identity in `node_folder`.
///
/// # Errors
/// If the data directory can't be read or written.
pub(crate) fn decide(process: &Process, node_folder: &Path) -> Result<Decision> {
    let folder = &process.flags.storage.path;
    let is_enabled = process.flags.storage.import_prometheus;
    let decide = || -> io::Result<Decision> {
        if !import::is_prometheus_directory(folder)? {
            return Ok(Decision::Nothing);
        }
        let state = match State::read(folder)? {
            Some(state) => state,
            // A refusal is recorded too, because a node that has lost its identity starts as a new one.
            None if is_enabled && !node_folder.try_exists()? => State::Pending.write(folder)?,
            None => State::Declined.write(folder)?,
        };
        let is_open = matches!(state, State::Pending | State::Started);
        if state == State::Declined || is_open && !is_enabled {
            let folder = folder.display();
            tracing::info!(%folder, "the data of Prometheus in the data directory are not imported; `ringwood tool import` does that");
        }
        Ok(match state {
            State::Incomplete(failures) => Decision::Report(failures),
            _ if is_open && is_enabled => Decision::Import,
            _ => Decision::Nothing,
        })
    };
    decide().with_context(|| format!("look for data of Prometheus in {}", folder.display()))
}

/// Carries out a decision. An import runs in the background.
pub(crate) fn start(process: &Process, ingester: &Ingester, decision: Decision) -> ImportNotice {
    let folder = process.flags.storage.path.clone();
    let notice = ImportNotice::default();
    match decision {
        Decision::Nothing => return notice,
        Decision::Report(failures) => {
            notice.show(report_failures(&folder, &failures), process.started);
            return notice;
        }
        Decision::Import => {}
    }
    let client = ingester.client();
    let querier = Querier::new(QuerierEnv {
        client: client.clone(),
        nodes: process.nodes.clone(),
        local: Some(ingester.local_shards()),
        bucket: process.bucket.clone(),
        // No day is read often enough for a cache.
        cache: CacheLimits { page_bytes: 0, index_bytes: 0 },
        clock: process.clock.clone(),
        rng: process.rng.fork(),
        registry: Registry::new(),
    });
    let import = Import {
        querier,
        context: Context {
            clock: process.clock.clone(),
            rng: process.rng.fork(),
            // One thread, so that scrapes and queries keep the other cores.
            cpu: CpuPool::new(1),
            disk: Arc::new(RealDisk),
            scratch_folder: folder.join(SCRATCH_FOLDER),
        },
        folder,
        tenant: process.flags.scrape.tenant.clone(),
        client: client.clone(),
        bucket: process.guarded_bucket(client),
        notice: notice.clone(),
        progress: process.import.clone(),
        started: process.started,
    };
    import.progress.begin();
    import.show("The history of Prometheus is being imported. Older samples are missing until then.".to_owned());
    process.tasks.spawn_until_stopped("prometheus-import", import.run());
    notice
}

struct Import {
    context: Context,
    folder: PathBuf,
    tenant: TenantId,
    client: Client,
    /// Reads the samples back.
    querier: Querier,
    bucket: Bucket,
    notice: ImportNotice,
    /// Tells the rules of this process which samples are stored.
    progress: ImportProgress,
    started: Timestamp,
}

/// What the periods of an attempt have imported together. Two periods can share a day.
#[derive(Default)]
struct Totals {
    days: BTreeSet<i64>,
    /// The days that are older than the retention.
    expired_days: BTreeSet<i64>,
    samples: u64,
}

impl Import {
    async fn run(self) {
        tracing::info!(folder = %self.folder.display(), tenant = %self.tenant, "importing the history of Prometheus in the background");
        let mut backoff = Backoff::new(SHORTEST_PAUSE, LONGEST_PAUSE, self.context.rng.fork());
        let mut failed_attempts = 0;
        let summary = loop {
            let outcome = self.attempt().await;
            if let Err(error) = self.on_disk(remove_scratch).await {
                tracing::warn!(error = error_chain(error.as_ref()), "can't remove the scratch folder of the import");
            }
            match outcome {
                Ok(summary) => break summary,
                Err(error) => {
                    let error = error_chain(error.as_ref());
                    tracing::warn!(
                        error,
                        "the import of the history of Prometheus has stopped, and will be tried again"
                    );
                    self.show(format!(
                        "The import of the history of Prometheus has stopped, and will be tried again: {error}."
                    ));
                    failed_attempts += 1;
                    if failed_attempts == AWAITED_ATTEMPTS {
                        tracing::warn!("rules go on without the history of Prometheus that is not imported yet");
                        self.progress.end(Timestamp(self.context.clock.wall_ms()));
                    }
                    self.context.clock.sleep(backoff.next_pause()).await;
                }
            }
        };
        let Summary { days, beyond_retention, stored: samples, failures, .. } = summary;
        if !failures.is_empty() {
            tracing::info!(days, samples, beyond_retention, "a part of the history of Prometheus is stored");
            return self.show(report_failures(&self.folder, &failures));
        }
        if beyond_retention > 0 {
            let text = format!(
                "The retention has left out {beyond_retention} days of the history of Prometheus; the others are imported. To get \
                 these days, raise it and run `ringwood tool import`."
            );
            tracing::warn!(days, samples, "{text}");
            self.show(text);
        } else {
            tracing::info!(days, samples, "the history of Prometheus is imported");
            self.show(
                "The history of Prometheus is imported. Its files are unchanged, and Ringwood does not need them."
                    .to_owned(),
            );
        }
        self.context.clock.sleep(SUCCESS_SHOWN).await;
        *self.notice.0.lock() = None;
    }

    async fn attempt(&self) -> Result<Summary> {
        let Context { clock, rng, .. } = &self.context;
        let destination =
            Destination::open(self.client.clone(), self.bucket.clone(), clock.clone(), rng.fork()).await?;
        let target = Target { destination, querier: self.querier.clone(), clock: clock.clone() };
        self.on_disk(|folder| remove_scratch(folder).and_then(|()| fs::create_dir(folder.join(SCRATCH_FOLDER))))
            .await?;
        let is_pending = self.on_disk(State::read).await? == Some(State::Pending);
        let mut resumed = if is_pending { Resumed::default() } else { self.on_disk(Resumed::read).await? };
        // The estimate counts the days that are imported already, so it holds only before the first of them.
        if is_pending {
            self.check_room(self.plan(TimeRange::ALL).await?.estimate().unwrap_or_default())?;
            self.on_disk(|folder| State::Started.write(folder)).await?;
        }
        let mut totals = Totals::default();
        for start in self.period_starts() {
            let first = resumed.last_day.map_or(start, |day| day_range(day).end().max(start));
            let end = resumed.since.unwrap_or(Timestamp::MAX);
            let is_oldest = start == Timestamp::MIN;
            if first < end {
                let plan = self.plan(TimeRange::new(first, end)).await?;
                self.import_period(plan, is_oldest, &target, &mut resumed, &mut totals).await?;
                if !is_oldest {
                    resumed.since = Some(start);
                    let reached = resumed.clone();
                    self.on_disk(move |folder| reached.write(folder)).await?;
                }
            }
            self.progress.reach(start, Timestamp(clock.wall_ms()));
        }
        let failures = resumed.failures;
        let state = if failures.is_empty() { State::Complete } else { State::Incomplete(failures.clone()) };
        self.on_disk(move |folder| state.write(folder)).await?;
        let Totals { days, expired_days, samples } = totals;
        Ok(Summary {
            days: days.len(),
            beyond_retention: expired_days.len(),
            stored: samples,
            failures,
            ..Summary::default()
        })
    }

    /// The starts of the periods that are imported one after the other. The newest samples come first, because rules wait for them.
    fn period_starts(&self) -> [Timestamp; 3] {
        let before = |time: Duration| self.started.as_ms() - time.as_millis() as i64;
        let first_recent_day = before(RECENT).div_euclid(day_range(0).end().as_ms());
        [Timestamp(before(NEWEST)), day_range(first_recent_day).start(), Timestamp::MIN]
    }

    async fn plan(&self, range: TimeRange) -> Result<Plan> {
        let options = Options { tenant: Some(self.tenant.clone()), range, ..Options::default() };
        Ok(Plan::of(Source::Path(self.folder.clone()), options, &self.context).await?)
    }

    /// Imports one period, oldest day first. Only the oldest period is long enough to be resumed by days.
    async fn import_period(
        &self,
        plan: Plan,
        is_oldest: bool,
        target: &Target,
        resumed: &mut Resumed,
        totals: &mut Totals,
    ) -> Result<()> {
        let clock = &self.context.clock;
        let history = if is_oldest { "history" } else { "recent history" };
        let mut logged = clock.now();
        let mut is_reading = false;
        let mut observe = |event| match event {
            Event::Progress(progress) => {
                is_reading = true;
                self.show(format!(
                    "The {history} of Prometheus is being imported: {progress}. Older samples are missing until then."
                ));
                if clock.now() - logged >= LOG_PAUSE {
                    logged = clock.now();
                    tracing::info!("import of Prometheus: {progress}");
                }
            }
            Event::Day(day) => {
                // Days are read in ascending order, and none is read again: its samples may have been deleted since. Those that
                // need not be read are reported before the first progress.
                if is_reading && is_oldest {
                    resumed.last_day = Some(day.day);
                    if let Err(error) = resumed.write(&self.folder) {
                        tracing::warn!(%error, "can't record the progress of the import");
                    }
                }
                match day.outcome {
                    DayOutcome::Stored(_) | DayOutcome::Incomplete { .. } => totals.days.extend([day.day]),
                    DayOutcome::BeyondRetention => totals.expired_days.extend([day.day]),
                    DayOutcome::AlreadyImported | DayOutcome::Planned(_) => {}
                }
                tracing::info!("import of Prometheus: {day}");
            }
            Event::Note(note) => tracing::info!("import of Prometheus: {note}"),
            // Prometheus keeps a block until all of it is past the retention, so most servers have such days. Each is logged above,
            // and the final notice counts them.
            Event::Expired(_) => {}
            Event::Failure(failure) => {
                tracing::error!("import of Prometheus: {failure}");
                if !resumed.failures.contains(&failure) {
                    resumed.failures.push(failure);
                }
            }
        };
        let summary = Importer::new(&self.context, &mut observe).run(plan, target).await?;
        totals.samples += summary.stored;
        Ok(())
    }

    fn check_room(&self, estimate: Estimate) -> Result<()> {
        let scratch = Plan::stored_bytes(estimate.scratch_samples);
        let stored = Plan::stored_bytes(estimate.samples).min(estimate.source_bytes);
        let bucket = bucket::folder_of(self.bucket.url()).map(|folder| (folder, stored));
        let measure = |folder: &Path| {
            rustix::fs::statvfs(folder).with_context(|| format!("measure the disk of {}", folder.display()))
        };
        let own_disk = measure(&self.folder)?.f_fsid;
        for (folder, bytes) in [(&*self.folder, 0)].into_iter().chain(bucket) {
            let disk = measure(folder)?;
            let needed =
                RESERVE_BYTES.saturating_add(bytes).saturating_add(if disk.f_fsid == own_disk { scratch } else { 0 });
            let free = disk.f_bavail.saturating_mul(disk.f_frsize);
            if free < needed {
                let [needed, free] = [needed, free].map(|bytes| stdx::ByteSize(bytes).rounded());
                bail!("it needs {needed} on the disk of {}, which has {free} free", folder.display());
            }
        }
        Ok(())
    }

    /// Runs blocking work on the data directory.
    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T> {
        let folder = self.folder.clone();
        self.context.cpu.run(move || work(&folder).with_context(|| folder.display().to_string())).await
    }

    fn show(&self, text: String) {
        self.notice.show(text, self.started);
    }
}

/// Logs what an import has left out, and returns that text for the web pages.
fn report_failures(folder: &Path, failures: &[String]) -> String {
    let (shown, others) = failures.split_at(failures.len().min(SHOWN_FAILURES));
    let others =
        if others.is_empty() { String::new() } else { format!("; the file below has {} more failures", others.len()) };
    let text = format!(
        "The import of the history of Prometheus is incomplete: {}{others}. Write `pending` to {} and restart to \
         import again after a repair, or `complete` to accept the loss.",
        shown.join("; "),
        folder.join(state::FILE).display()
    );
    tracing::error!("{text}");
    text
}

fn remove_scratch(folder: &Path) -> io::Result<()> {
    RealDisk.remove_folder(&folder.join(SCRATCH_FOLDER))
}

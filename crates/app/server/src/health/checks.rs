//! Examines this process by its own metrics, with the thresholds of Ringwood's alerts.

use std::fs::File;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use http_security::WebSecurity;
use model::{RingName, Timestamp};
use parking_lot::Mutex;
use proto::health::{self as wire, Activity, Check, Work};
use rustix::io::Errno;
use rustix::process::{Resource, getrlimit};
use stdx::{ByteSize, Clock, Instant, event};
use telemetry::{Gauge, Registry};
use transport::Role;

use super::activities;
use super::failing_jobs::FailingJobs;
use super::found::Found;
use super::identity::shown_error;
use super::limit_events::log_limit_events;
use super::losses::{of_losses, of_scrape_losses};
use super::overrides::of_overrides;
use super::panics::first_panic;
use super::probe::{Read, Reads};
use super::readings::Readings;
use super::thresholds;
use super::undelivered::Undelivered;
use crate::addresses::web_security;
use crate::process::Process;
use crate::reload::Settings;

/// The least time between two examinations, each of which reads all metrics.
pub(super) const INTERVAL: Duration = Duration::from_secs(9);
/// How long the discovery of Alertmanagers may take after a reload.
const DISCOVERY_MS: i64 = 15_000;
/// A certificate that ends within this time may end before the next report.
const ENDING_MS: i64 = 20_000;
/// Further jobs do not fit into a report.
const MOST_JOBS: usize = 3000;
/// How many problems of one check a report has. Those of an edge are in each renewal of its lease, on a link that may be slow.
const MOST_OF_CHECK: usize = 20;
const MOST_OF_CHECK_AT_EDGE: usize = 4;

pub(super) struct Examiner {
    registry: Registry,
    settings: Weak<Settings>,
    /// The data directory of an ingester.
    folder: Option<PathBuf>,
    web: Option<WebSecurity>,
    clock: Clock,
    /// Each with the counter of its work.
    roles: Vec<(&'static str, Option<&'static str>)>,
    ring: RingName,
    /// The jobs and the rule files, at the last examination.
    configured: Vec<Activity>,
    /// Whether there were more than [`MOST_JOBS`] then.
    omits_jobs: bool,
    reads: Arc<Mutex<Reads>>,
    readings: Readings,
    /// Only for a scraper behind a gateway.
    edge_jobs: Option<FailingJobs>,
    /// Only for a scraper of a named ring.
    undelivered: Option<Undelivered>,
    lasting_warnings: Gauge,
    found: Found,
    most_of_check: usize,
    started: Instant,
    due: Instant,
}

impl Examiner {
    pub(super) fn new(process: &Process, settings: &Arc<Settings>, reads: Arc<Mutex<Reads>>) -> Self {
        let flags = &process.flags;
        let help = "Number of statements that have kept logging warnings or errors for over 30 seconds";
        Self {
            lasting_warnings: process.registry.register("log_lasting_warnings", help, Gauge::default()),
            roles: activities::missable_roles(flags),
            ring: flags.scrape.ring.clone(),
            configured: Vec::new(),
            omits_jobs: false,
            reads,
            registry: process.registry.clone(),
            settings: Arc::downgrade(settings),
            folder: process.flags.has(Role::Ingester).then(|| process.flags.storage.path.clone()),
            // A process does not start with an invalid file.
            web: web_security(&process.flags).unwrap_or_default(),
            clock: process.clock.clone(),
            readings: Readings::default(),
            edge_jobs: flags.cluster.gateway.is_some().then(FailingJobs::default),
            undelivered: (flags.has(Role::Scraper) && flags.scrape.ring.is_named()).then(Undelivered::default),
            found: Found::default(),
            most_of_check: if flags.cluster.gateway.is_some() { MOST_OF_CHECK_AT_EDGE } else { MOST_OF_CHECK },
            started: process.clock.now(),
            // Some gauges are not set yet.
            due: process.clock.now() + INTERVAL / 3,
        }
    }

    /// Adds the results to the identity of the process. Those of the last report are new.
    pub(super) fn report(&mut self, identity: &wire::Process, is_last: bool) -> wire::Process {
        if is_last || self.clock.now() >= self.due {
            self.examine();
        }
        let peers = self.readings.risen_by("ingester_unanswered_calls_total", 3.0).into_iter();
        wire::Process {
            problems: self.found.problems(self.most_of_check),
            lossy_peers: peers.filter_map(|labels| labels.value("peer").parse().ok()).collect(),
            uptime_seconds: self.clock.now().duration_since(self.started).as_secs(),
            is_certificate_ending: (1..self.clock.wall_ms() + ENDING_MS)
                .contains(&expiry_ms(&self.readings, "cluster")),
            work: Some(self.work()),
            activities: self
                .roles
                .iter()
                .map(|role| activities::of_role(*role, &self.readings))
                .chain(self.configured.clone())
                .collect(),
            ..identity.clone()
        }
    }

    fn work(&self) -> Work {
        let readings = &self.readings;
        let reads = self.reads.lock();
        Work {
            has_read_shards: reads.shards == Read::Works,
            has_read_bucket: reads.bucket == Read::Works,
            has_stored_samples: readings.risen("ingester_stored_samples_total").is_some(),
            has_evaluated_rules: readings.risen("rule_evaluations_total").is_some(),
            has_sent_alerts: readings.risen("notifications_sent_total").is_some()
                && readings.risen("notifications_errors_total").is_none(),
        }
    }

    fn examine(&mut self) {
        self.readings.update(self.registry.values().expect("reading a metric can't fail"), self.clock.now());
        // After an upgrade, reports begin long after the start.
        if self.clock.now() > self.due + 2 * INTERVAL {
            self.readings.forget_increases();
        }
        self.due = self.clock.now() + INTERVAL;
        let mut found = Found::default();
        if let Some(place) = first_panic() {
            found.add(
                Check::Panicked,
                "panic",
                format!("has had an internal error at {place}: save its log, and restart it"),
            );
            if !self.found.has(Check::Panicked, "panic") {
                tracing::error!(name: event::NODE, place, "a task has panicked");
            }
        }
        of_resources(&self.readings, &mut found);
        of_work(&self.readings, &mut found);
        of_losses(&self.readings, &mut found);
        if let Some(settings) = self.settings.upgrade() {
            self.examine_configured(&settings, &mut found);
        }
        of_open_files(&self.readings, &mut found);
        let warnings = telemetry::lasting_warnings();
        self.lasting_warnings.set(warnings.len() as i64);
        for line in &warnings {
            found.add(Check::WarningsRepeated, line, format!("keeps logging: {}", shown_error(line)));
        }
        of_reads(&self.reads.lock(), &mut found);
        of_certificates(&self.readings, self.clock.wall_ms(), &mut found);
        if let Some(text) = self.full_disk() {
            found.add(Check::DiskFilling, "disk", text);
        }
        if self.web.as_ref().is_some_and(|web| web.expiry_s().is_err()) {
            found.add(
                Check::TlsFilesInvalid,
                "web",
                "can't load --web.config.file, so it serves no requests".to_owned(),
            );
        }
        if self.expects_alertmanagers() && self.readings.value("notifications_alertmanagers_discovered") == 0.0 {
            found.add(Check::NotificationsFailing, "discovery", "has discovered no Alertmanager".to_owned());
        }
        log_limit_events(&self.found, &found);
        self.found = found;
    }

    fn examine_configured(&mut self, settings: &Settings, found: &mut Found) {
        let pools = settings.scraper().map(|scraper| scraper.targets()).unwrap_or_default();
        let undiscovered = settings.scraper_role().map(|role| role.undiscovered_jobs()).unwrap_or_default();
        if let Some(why) = settings.scraper_role().and_then(|role| role.why_buffer_is_in_memory()) {
            found.add(Check::ScrapeBufferFilling, "in memory", format!("has its buffer only in memory: {why}"));
        }
        of_overrides(&pools, found);
        of_scrape_losses(&self.readings, &pools, found);
        if let Some(undelivered) = &mut self.undelivered {
            undelivered.examine_targets(&pools, &undiscovered, self.clock.now(), found);
            undelivered.examine_buffers(&self.readings, self.clock.now(), found);
        }
        if let Some(jobs) = &mut self.edge_jobs {
            return jobs.examine(&pools, &undiscovered, self.clock.now(), found);
        }
        self.configured =
            pools.iter().filter_map(|pool| activities::of_job(self.ring.as_str(), pool, &undiscovered)).collect();
        let first_omitted = self.configured.get(MOST_JOBS);
        if let Some(job) = first_omitted.filter(|_| !self.omits_jobs) {
            tracing::warn!(
                name: event::LIMIT,
                job = job.name,
                "the doctor will not notice if this job or a later one stops: a scraper reports {MOST_JOBS} jobs"
            );
        }
        self.omits_jobs = first_omitted.is_some();
        self.configured.truncate(MOST_JOBS);
        let Some(ruler) = settings.ruler() else { return };
        self.configured.extend(ruler.file_settings(&settings.current()).into_iter().map(activities::of_rule_files));
        for (tenant, why) in ruler.rules.faults() {
            let text =
                format!("does not evaluate the rules of tenant {tenant} as they are written: {}", shown_error(&why));
            found.add(Check::RulesInvalid, &format!("{tenant} {why}"), text);
        }
    }

    fn expects_alertmanagers(&self) -> bool {
        self.settings.upgrade().is_some_and(|settings| {
            let (_, loaded) = settings.last_load();
            !settings.current().config.alerting.alertmanagers.is_empty()
                && self.clock.wall_ms() > loaded.as_ms() + DISCOVERY_MS
        })
    }

    fn full_disk(&self) -> Option<String> {
        let folder = self.folder.as_ref()?;
        let disk = match rustix::fs::statvfs(folder) {
            Ok(disk) => disk,
            Err(error) => return Some(format!("fails to read the free space of {}: {error}", folder.display())),
        };
        let free = ByteSize(disk.f_bavail.saturating_mul(disk.f_frsize));
        let is_full =
            (disk.f_bavail as f64) < thresholds::FREE_DISK_SHARE * disk.f_blocks as f64 && free < thresholds::FREE_DISK;
        is_full.then(|| format!("has only {} free on the disk of {}", free.rounded(), folder.display()))
    }
}

fn of_resources(readings: &Readings, found: &mut Found) {
    for (check, largest_share, used, limit, what) in [
        (
            Check::DiskFilling,
            thresholds::DISK_LIMIT_SHARE,
            "ingester_disk_bytes",
            "ingester_disk_limit_bytes",
            "--storage.disk-limit",
        ),
        (Check::MemoryShort, thresholds::MEMORY_SHARE, "memory_used_bytes", "memory_limit_bytes", "its memory"),
        (
            Check::MemoryBudgetReached,
            thresholds::HEAD_MEMORY_SHARE,
            "ingester_head_memory_bytes",
            "ingester_head_memory_limit_bytes",
            "--storage.memory-limit",
        ),
        (
            Check::ScrapeBufferFilling,
            thresholds::BUFFER_SHARE,
            "distributor_buffer_bytes",
            "distributor_buffer_capacity_bytes",
            "its buffer for unsent samples",
        ),
        (
            Check::ScrapeBufferFilling,
            thresholds::BUFFER_SHARE,
            "scraper_disk_buffer_bytes",
            "scraper_disk_buffer_capacity_bytes",
            "its disk buffer for unsent samples",
        ),
    ] {
        let percent = readings.percent(used, limit);
        if percent > 100.0 * largest_share {
            found.add(check, used, format!("uses {percent:.0} % of {what}"));
        }
    }
    let offsets = ["ingester_clock_offset_seconds", "scraper_clock_offset_seconds", "clock_offset_seconds"];
    let offset = offsets.into_iter().map(|name| readings.value(name).abs()).fold(0.0, f64::max);
    if offset > thresholds::CLOCK_SKEW.as_secs_f64() {
        found.add(Check::ClockSkew, "clock", format!("has a clock that differs from the cluster's by {offset:.0} s"));
    }
    if let Some(sync) = readings.slow_sync_seconds()
        && sync > thresholds::SLOW_SYNC.as_secs_f64()
    {
        found.add(Check::LogSlow, "sync", format!("has a slow disk: writes of its log take up to {sync:.1} s"));
    }
}

fn of_open_files(readings: &Readings, found: &mut Found) {
    let most = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    // Without a free descriptor, the open ones can't be counted.
    let is_exhausted = File::open("/dev/null").is_err_and(|error| Errno::from_io_error(&error) == Some(Errno::MFILE));
    if is_exhausted || readings.value("process_open_fds") > thresholds::OPEN_FILES_SHARE * most as f64 {
        found.add(Check::FilesShort, "files", format!("is running out of file descriptors: its limit is {most}"));
    }
}

fn of_work(readings: &Readings, found: &mut Found) {
    let value = |name| readings.value(name);
    let is_unanswered = readings.increase("bucket_errors_total")
        >= readings.increase("bucket_request_duration_seconds_count")
        && readings
            .risen_by("bucket_errors_total", 1.0)
            .iter()
            .any(|labels| labels.value("kind") == bucket::ErrorKind::Unavailable.as_str());
    let fails_to_ship =
        value("ingester_unshipped_cuts") > 0.0 && readings.risen("ingester_ship_failures_total").is_some();
    for (check, has_failed, text) in [
        (Check::BucketFailing, is_unanswered, "gets only errors or no answers from the bucket"),
        (Check::BucketFailing, fails_to_ship, "can't upload blocks to the bucket"),
        (
            Check::FollowerLagging,
            value("ingester_follower_lag_entries") > thresholds::FOLLOWER_LAG_ENTRIES,
            "leads a shard whose follower lags",
        ),
        (Check::ConfigReloadFailed, value("config_last_reload_successful") == 0.0, "can't load its configuration"),
        (Check::TenantsFileInvalid, value("tenants_file_valid") == 0.0, "can't load --tenants.file"),
        (Check::TlsFilesInvalid, value("cluster_tls_files_invalid") > 0.0, "can't load the files of --cluster.tls-*"),
        (
            Check::SharedStateFilling,
            value("shared_state_usage_ratio") > thresholds::SHARED_STATE_SHARE,
            "has shared state at over 80 % of a limit",
        ),
        (
            Check::TargetsDiffer,
            value("scraper_stand_in_targets") > 0.0,
            "scrapes targets that their owners have not discovered",
        ),
        (
            Check::DiscoveryFailing,
            value("sd_failed_configs") > 0.0,
            "can't start a service discovery: its log has the cause",
        ),
        (
            Check::TenantLimitReached,
            value("rule_groups_limited") > 0.0,
            "leaves out or slows rule groups at a limit of their tenant",
        ),
        (
            Check::DiscoveryFailing,
            readings.value_with("kubernetes_monitors", ("state", "rejected")) > 0.0,
            "skips monitors that are invalid, so it misses their targets: `kubectl get events` has the reasons",
        ),
        (
            Check::QueriesLimited,
            readings.times_above_zero("api_queries_waiting") >= 3,
            "keeps letting queries wait at --query.max-concurrency",
        ),
        (Check::RuleGroupsPaused, value("rule_groups_paused") > 0.0, "has paused rule groups"),
        (
            Check::RetentionNeedsConfirmation,
            value("retention_needs_confirmation") > 0.0,
            "waits for the confirmation of a retention",
        ),
        (
            Check::HistoryNearLimit,
            value("retention_default_limit_near") > 0.0,
            "will soon remove the oldest history, at the default size limit of 80 % of the bucket's volume: enlarge the volume, \
             or set a retention",
        ),
    ] {
        if has_failed {
            found.add(check, text, text.to_owned());
        }
    }
    for (check, counter, text) in [
        (Check::TenantLimitReached, "tenant_rate_limited_pushes_total", "refuses pushes at the rate limit of"),
        (Check::TenantLimitReached, "tenant_rate_limited_scrapes_total", "delays scrapes at the rate limit of"),
        (Check::TenantLimitReached, "tenant_refused_series_total", "refuses series at the limit"),
        (Check::RulesFailing, "rule_evaluation_failures_total", "has lately failed to evaluate rules of"),
        (Check::RulesMissed, "rule_group_iterations_missed_total", "has lately missed evaluations of"),
        (Check::NotificationsFailing, "notifications_dropped_total", "has lately dropped alerts for"),
        (Check::NotificationsFailing, "notifications_errors_total", "has lately failed to send alerts to"),
    ] {
        if let Some(labels) = readings.risen(counter) {
            found.add(check, counter, format!("{text} {labels}"));
        }
    }
}

fn of_reads(reads: &Reads, found: &mut Found) {
    for (read, what) in [(&reads.shards, "recent samples"), (&reads.bucket, "the bucket")] {
        if let Read::Fails(why) = read {
            found.add(Check::ReadsFailing, what, format!("can't read {what}: {why}"));
        }
    }
}

fn of_certificates(readings: &Readings, now_ms: i64, found: &mut Found) {
    for kind in ["web", "cluster"] {
        let end_ms = expiry_ms(readings, kind);
        if (1..now_ms + thresholds::CERTIFICATE_NOTICE.as_millis() as i64).contains(&end_ms) {
            let (check, verb) = if end_ms < now_ms {
                (Check::CertificateExpired, "expired")
            } else {
                (Check::CertificateExpiring, "expires")
            };
            found.add(
                check,
                kind,
                format!("has a {kind} certificate that {verb} at {}", api::rfc3339(Timestamp(end_ms))),
            );
        }
    }
}

/// 0 without a certificate.
fn expiry_ms(readings: &Readings, kind: &str) -> i64 {
    (readings.value(&format!("{kind}_certificate_expiry_timestamp_seconds")) * 1000.0) as i64
}

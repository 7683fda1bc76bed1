//! The settings of tenants that drop, relabel and sum series, as a scraper knows them.
//!
//! Each lease names the digest of the scraper's settings, and meta replies with the settings if they have changed. A scraper with a
//! disk buffer keeps them there, because it goes on scraping when it restarts during an outage.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cluster_state::ClusterState;
use futures::future::BoxFuture;
use membership::Cluster;
use model::{Selector, TenantId, Timestamp};
use parking_lot::{Mutex, RwLock};
use prost::Message;
use proto::meta::{self, LeaseReply, LeaseRequest, LeaveRequest};
use ring::SiteLabel;
use series_filter::{Context, Entry, EntryId, SeriesFilter};
use stdx::{CpuPool, Disk};
use tenant_settings::{Stored, Tenants};
use tokio::sync::watch;
use transport::RpcError;

/// The name of the file in the folder of the disk buffer.
const FILE: &str = "filters";

/// How many series each entry drops or sums.
pub(crate) type SeriesByEntry = BTreeMap<EntryId, u64>;

/// The filters of all tenants, and what they drop.
#[derive(Debug, Default)]
pub(crate) struct Filters {
    /// The last message of meta.
    message: watch::Sender<meta::Filters>,
    compiled: RwLock<Compiled>,
    /// Whether the last reply of meta had settings that are damaged.
    is_reply_damaged: AtomicBool,
    /// Whether any entry since the start has summed over targets.
    has_had_shared_sums: AtomicBool,
    /// The sums of all [`DroppedCount`]s.
    dropped: Mutex<SeriesByEntry>,
}

#[derive(Debug, Default)]
struct Compiled {
    tenants: Tenants,
    site_label: Arc<str>,
    has_invalid_entries: bool,
}

/// The filter for the pages of one target, at the time of one scrape.
#[derive(Clone, Debug)]
pub(crate) struct TargetFilter {
    pub(crate) filter: Arc<SeriesFilter>,
    pub(crate) site_label: Arc<str>,
    pub(crate) now: Timestamp,
}

impl TargetFilter {
    pub(crate) fn context<'a>(&'a self, tenant: &'a TenantId) -> Context<'a> {
        Context { tenant, site_label: &self.site_label, pair_labels: None, now: self.now }
    }

    /// Whether an earlier filter decides the same on every series: it has the same settings, and no entry has expired since.
    pub(crate) fn decides_like(&self, earlier: &Self) -> bool {
        let active_count = |it: &Self| it.filter.active_entries(it.now).count();
        (Arc::ptr_eq(&self.filter, &earlier.filter) || self.filter == earlier.filter)
            && self.site_label == earlier.site_label
            && active_count(self) == active_count(earlier)
    }
}

/// Selects the series about which two filters may decide differently.
pub(crate) fn changed_series(
    earlier: Option<&TargetFilter>,
    later: Option<&TargetFilter>,
) -> impl Iterator<Item = Selector> + use<> {
    let relabelling = |it: Option<&TargetFilter>| it.map(|it| it.filter.relabelling().clone()).unwrap_or_default();
    if relabelling(earlier) != relabelling(later) {
        return vec![Selector::default()].into_iter();
    }
    let entries =
        [earlier, later].map(|it| Vec::from_iter(it.into_iter().flat_map(|it| it.filter.active_entries(it.now))));
    let is_in_both = |entry: &Entry| {
        entries.iter().all(|all| all.iter().any(|it| it.id == entry.id && it.operations == entry.operations))
    };
    Vec::from_iter(entries.iter().flatten().filter(|it| !is_in_both(it)).map(|it| it.selector.clone())).into_iter()
}

impl Filters {
    /// Why the scraper does not apply all entries that meta has sent.
    pub(crate) fn fault(&self) -> Option<&'static str> {
        if self.is_reply_damaged.load(Ordering::Relaxed) {
            return Some("the scraper can't read the settings that the cluster has sent");
        }
        self.compiled.read().has_invalid_entries.then_some("the release of the scraper rejects an entry")
    }

    /// Whether any entry since the start has summed over targets.
    pub(crate) fn has_had_shared_sums(&self) -> bool {
        self.has_had_shared_sums.load(Ordering::Relaxed)
    }

    /// The filter of a tenant; `None` if the tenant has no such settings.
    pub(crate) fn of_tenant(&self, tenant: &TenantId, now: Timestamp) -> Option<TargetFilter> {
        let compiled = self.compiled.read();
        Some(TargetFilter { filter: compiled.tenants.filter(tenant)?, site_label: compiled.site_label.clone(), now })
    }

    /// The label by which the cluster names sites. The flags of an edge site usually do not name it.
    pub(crate) fn site_label(&self) -> SiteLabel {
        SiteLabel::new(&self.compiled.read().site_label)
    }

    /// Replaces the filters. Returns false, without any change, if the message is damaged.
    fn replace(&self, message: meta::Filters) -> bool {
        let Some(stored) = Stored::from_scraper_documents(&message.documents) else { return false };
        let has_invalid_entries = stored.has_invalid_entries();
        let owners = stored.file.tenants().chain(stored.command.tenants()).map(Some).chain([None]);
        let spans_targets =
            owners.flat_map(|it| stored.drop_entries(it)).any(|it| it.written.compile(None).spans_targets());
        self.has_had_shared_sums.fetch_or(spans_targets, Ordering::Relaxed);
        let tenants = Tenants::default();
        tenants.set(&stored);
        let mut compiled = self.compiled.write();
        *compiled = Compiled { tenants, site_label: message.site_label.as_str().into(), has_invalid_entries };
        // The lock is still held, so that the digest is that of the compiled filters also when two replies arrive at once.
        self.message.send_replace(message);
        true
    }

    fn digest(&self) -> u64 {
        self.message.borrow().digest
    }
}

/// The file with the last filters.
pub(crate) struct FilterFile {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) folder: PathBuf,
}

impl FilterFile {
    /// Reads the filters that an earlier process has written, if there are any.
    pub(crate) fn load_into(&self, filters: &Filters) -> io::Result<()> {
        let path = self.folder.join(FILE);
        let bytes = match self.disk.map(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            read => read?,
        };
        if !meta::Filters::decode(&bytes[..]).is_ok_and(|message| filters.replace(message)) {
            tracing::warn!(path = %path.display(), "the file is damaged, so no series is dropped until the cluster answers");
        }
        Ok(())
    }

    /// The task that writes the filters whenever they change from now on. It never ends.
    pub(crate) fn keep(self, filters: &Filters, cpu: CpuPool) -> impl Future<Output = ()> + use<> {
        let mut messages = filters.message.subscribe();
        async move {
            while messages.changed().await.is_ok() {
                let bytes = messages.borrow_and_update().encode_to_vec();
                let (disk, path) = (self.disk.clone(), self.folder.join(FILE));
                if let Err(error) = cpu.run(move || disk.write_atomic(&path, &[&bytes])).await {
                    tracing::warn!(%error, folder = %self.folder.display(), "cannot write the settings that drop series");
                }
            }
        }
    }
}

/// The connection to meta, which exchanges the filters with each lease.
pub(crate) struct FilteringCluster {
    pub(crate) cluster: Arc<dyn Cluster>,
    pub(crate) filters: Arc<Filters>,
}

impl Cluster for FilteringCluster {
    fn lease(&self, mut request: LeaseRequest, limit: Duration) -> BoxFuture<'_, Result<LeaseReply, RpcError>> {
        request.filters_digest = Some(self.filters.digest());
        request.dropped_series = self.filters.dropped.lock().iter().map(|(entry, count)| (entry.0, *count)).collect();
        Box::pin(async move {
            let mut reply = self.cluster.lease(request, limit).await?;
            // This precedes the effects of the lease, so that a new scraper has the filters before its first scrape.
            let changed = reply.filters.take().filter(|message| message.digest != self.filters.digest());
            let is_replaced = changed.map(|message| self.filters.replace(message));
            match is_replaced {
                Some(true) => tracing::info!("the settings that drop series have changed"),
                Some(false) => tracing::warn!("meta has sent damaged settings that drop series; the known ones stay"),
                None => {}
            }
            self.filters.is_reply_damaged.store(is_replaced == Some(false), Ordering::Relaxed);
            Ok(reply)
        })
    }

    fn leave(&self, request: LeaveRequest, limit: Duration) -> BoxFuture<'_, Result<(), RpcError>> {
        self.cluster.leave(request, limit)
    }

    fn watch(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.cluster.watch()
    }
}

/// The dropped series of one target, which count for the scraper until this value is dropped.
pub(crate) struct DroppedCount {
    filters: Arc<Filters>,
    series: SeriesByEntry,
}

impl DroppedCount {
    pub(crate) fn new(filters: Arc<Filters>) -> Self {
        Self { filters, series: SeriesByEntry::new() }
    }

    pub(crate) fn set(&mut self, series: &SeriesByEntry) {
        if self.series == *series {
            return;
        }
        let mut sums = self.filters.dropped.lock();
        series.iter().for_each(|(entry, count)| *sums.entry(*entry).or_default() += count);
        self.series.iter().for_each(|(entry, count)| *sums.entry(*entry).or_default() -= count);
        sums.retain(|_, count| *count > 0);
        self.series.clone_from(series);
    }

    pub(crate) fn clear(&mut self) {
        self.set(&SeriesByEntry::new());
    }
}

impl Drop for DroppedCount {
    fn drop(&mut self) {
        self.clear();
    }
}

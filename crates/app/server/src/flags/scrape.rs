//! The flags for scrapers.

use std::path::PathBuf;

use clap::Args;
use model::{RingName, TenantId};
use shared_flags::{scrape_ring, tenant};
use stdx::ByteSize;

/// The flags for scrapers.
#[derive(Clone, Debug, Args)]
pub(crate) struct ScrapeFlags {
    /// Name of the scraper, which must be the same after a restart. Default: its HTTP address.
    #[arg(long = "scrape.name", env = "RINGWOOD_SCRAPE_NAME")]
    pub(crate) name: Option<String>,
    /// Ring of the scraper: the scrapers with the same configuration and network, such as those of one Kubernetes cluster, share
    /// its targets. Each ring needs a name, except for one.
    #[arg(
        long = "scrape.ring",
        env = "RINGWOOD_SCRAPE_RING",
        default_value = "",
        hide_default_value = true,
        value_parser = scrape_ring
    )]
    pub(crate) ring: RingName,
    /// Whether the external labels of a named ring replace other values, which are kept as `exported_NAME`. true: all of them do,
    /// except in series from `/federate`. false: none does. Default: only the label of the site does, and only values from a page.
    #[arg(
        long = "scrape.enforce-external-labels",
        env = "RINGWOOD_SCRAPE_ENFORCE_EXTERNAL_LABELS",
        value_name = "BOOL",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "true"
    )]
    pub(crate) enforces_external_labels: Option<bool>,
    /// Tenant of the scraped samples, unless a target has the label `__tenant_id__` after relabelling.
    #[arg(
        long = "scrape.tenant",
        env = "RINGWOOD_SCRAPE_TENANT",
        default_value = TenantId::DEFAULT,
        value_parser = tenant
    )]
    pub(crate) tenant: TenantId,
    /// File to which each acknowledged scrape is written, for tests.
    #[arg(long = "scrape.journal", env = "RINGWOOD_SCRAPE_JOURNAL", hide = true)]
    pub(crate) journal: Option<PathBuf>,
    /// Maximum memory for scrapes that are not yet delivered to ingesters. Default: a quarter of the memory (an eighth beside an
    /// ingester), and at most 256MiB.
    #[arg(long = "scrape.buffer", env = "RINGWOOD_SCRAPE_BUFFER")]
    pub(crate) buffer: Option<ByteSize>,
    /// Directory in which a scraper keeps scrapes that are not delivered within five seconds. After a restart they are delivered,
    /// and the scraper continues with its last targets even if the cluster is not reachable. Default: `scrape-buffer` in
    /// `--storage.path`, where the buffer leaves a tenth of the disk and the reserve of an ingester free.
    #[arg(long = "scrape.buffer-path", env = "RINGWOOD_SCRAPE_BUFFER_PATH")]
    pub(crate) buffer_path: Option<PathBuf>,
    /// Maximum size of the files of the disk buffer.
    #[arg(long = "scrape.buffer-path-size", env = "RINGWOOD_SCRAPE_BUFFER_PATH_SIZE", default_value = "8GiB")]
    pub(crate) buffer_path_size: ByteSize,
}

impl ScrapeFlags {
    /// Whether the scraper stores some values of external labels as `exported_NAME`.
    pub(crate) fn exports_labels(&self) -> bool {
        self.enforces_external_labels.unwrap_or(self.ring.is_named())
    }
}

//! Hands scrapers the settings of tenants that drop, relabel and sum series, with the replies to their leases.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use proto::meta::{Filters, LeaseRequest};
use ring::{SITE_LABEL, SiteLabel};
use shared_state::{Space, Table};

use crate::machine::MetaView;

/// Reduces the settings of tenants to the documents of [`Filters`]. It is told the scraper's feature level, and which tenants the
/// scraper may write.
pub(super) type ReduceForScraper = fn(&Table, u32, &dyn Fn(&str) -> bool) -> BTreeMap<String, Bytes>;

/// The filters that scrapers have asked for since the settings last changed. Every lease needs their digest.
#[derive(Default)]
pub(super) struct FilterCache {
    pub(super) reduce: OnceLock<ReduceForScraper>,
    cached: Mutex<Cached>,
}

#[derive(Default)]
struct Cached {
    settings_version: u64,
    site_label: SiteLabel,
    /// By the feature level of a scraper, and the tenants that it may write. The empty list stands for all tenants.
    by_tenants: BTreeMap<(u32, Vec<String>), Filters>,
}

impl FilterCache {
    /// The filters for the reply to a lease; `None` if the scraper has to keep those that it has.
    pub(super) fn changed_for(&self, request: &LeaseRequest, view: &MetaView) -> Option<Filters> {
        let known_digest = request.filters_digest?;
        let reduce = self.reduce.get()?;
        // Settings that are still being taken over from the bucket must not look like settings that were removed.
        let table = view.shared_state().filter(|table| !table.is_pending(Space::TenantSettings))?;
        let settings_version = table.version_of(Space::TenantSettings);
        let site_label = view.state().site_label();
        let mut cached = self.cached.lock();
        if cached.settings_version != settings_version || cached.site_label != site_label {
            *cached = Cached { settings_version, site_label: site_label.clone(), by_tenants: BTreeMap::new() };
        }
        let tenants = &request.writable_tenants;
        let level = request.feature_level.min(cluster_state::FEATURE_LEVEL);
        let filters = cached.by_tenants.entry((level, tenants.clone())).or_insert_with(|| {
            let documents = reduce(table, level, &|tenant| tenants.is_empty() || tenants.iter().any(|it| it == tenant));
            with_digest(Filters { digest: 0, documents, site_label: site_label.as_str().to_owned() })
        });
        (filters.digest != known_digest).then(|| filters.clone())
    }
}

/// A scraper enforces the label of its site even without any settings, so it must learn of another label than the default.
fn with_digest(filters: Filters) -> Filters {
    if filters.documents.is_empty() && filters.site_label == SITE_LABEL {
        return Filters::default();
    }
    Filters { digest: simd::xxhash::xxh3_64(&filters.encode_to_vec()), ..filters }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scraper_without_settings_is_told_only_of_another_site_label() {
        let sent = |label: &str| with_digest(Filters { site_label: label.to_owned(), ..Filters::default() });
        assert_eq!(sent("cluster"), Filters::default());
        assert_ne!(sent("site").digest, 0);
        assert_eq!(sent("site").site_label, "site");
    }
}

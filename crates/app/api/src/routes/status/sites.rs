//! `/status/sites`: whether the samples of each site arrive.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;

use crate::answer::{Annotations, success_with};
use crate::app::App;
use crate::backend::{RemovedRing, SiteReports, SiteRing, SiteSender};
use crate::caller::Caller;
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::restriction::sites::is_visible;
use crate::route::Route;

const UNKNOWN: &str = "the reports of rings are not available";

pub(crate) fn routes() -> Vec<Route> {
    let summary = "List the named rings, the pushing sites that are late, and the sites with refused series.";
    vec![
        Route::of_tenant("/api/v1/status/sites", summary).applying_matchers().get(sites).returns_json(
            "The label that names sites, each sender with its state, the refused series of each site, and the removed rings.",
        ),
    ]
}

/// `/status/sites`. Clients need the label even while meta has no leader, so that failure is a warning.
async fn sites(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    let _turn = caller.turn(&app).await?;
    let label = app.backend.site_label();
    let mut shown = Shown { label, senders: Vec::new(), refused: Vec::new(), removed: Vec::new() };
    let mut annotations = Annotations::default();
    match app.backend.site_reports(caller.tenants().cloned().collect()).await {
        Ok(reports) => {
            shown.refused = refused_sites(&caller, label, &reports);
            shown.senders = reports.senders;
            shown.senders.retain(|sender| is_visible(&caller, sender.tenant.as_ref(), &sender.labels));
            shown.removed = reports.removed;
            shown.removed.retain(|ring| is_visible(&caller, ring.tenant.as_ref(), &ring.labels));
        }
        Err(error) if caller.is_operator => annotations.warn(format!("{UNKNOWN}: {error}")),
        // The error may have the addresses of nodes.
        Err(_) => annotations.warn(UNKNOWN.to_owned()),
    }
    Ok(success_with(shown, &annotations))
}

/// The sites with refused series that the caller may see, by name. Ingesters and rings both report the scraped series that were
/// refused for lack of memory, so the larger of their figures counts.
fn refused_sites(caller: &Caller, label: &str, reports: &SiteReports) -> Vec<RefusedSite> {
    let mut largest: BTreeMap<&str, u64> = BTreeMap::new();
    for refusals in [&reports.refused_by_ingesters, &reports.refused_in_rings] {
        let mut sums: BTreeMap<&str, u64> = BTreeMap::new();
        for refusal in refusals.iter().filter(|it| is_visible(caller, it.tenant.as_ref(), &it.labels)) {
            let Some(site) = refusal.labels.get(label) else { continue };
            let sum = sums.entry(site).or_default();
            *sum = sum.saturating_add(refusal.series);
        }
        for (site, sum) in sums {
            let series = largest.entry(site).or_default();
            *series = sum.max(*series);
        }
    }
    largest.into_iter().map(|(site, series)| RefusedSite { site: site.to_owned(), series }).collect()
}

struct Shown<'a> {
    label: &'a str,
    senders: Vec<SiteSender>,
    refused: Vec<RefusedSite>,
    removed: Vec<RemovedRing>,
}

/// A site, and the number of its refused series.
struct RefusedSite {
    site: String,
    series: u64,
}

impl ToJson for Shown<'_> {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("label", self.label);
            json.member("senders", &self.senders);
            json.member("refused", &self.refused);
            json.member("removed", &self.removed);
        });
    }
}

impl ToJson for RefusedSite {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("site", &self.site);
            json.member("series", self.series);
        });
    }
}

impl ToJson for SiteSender {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("labels", &self.labels);
            json.member("state", self.state.as_str());
            json.member("latenessSeconds", self.lateness.map(|lateness| lateness.as_secs()));
            json.member("ring", &self.ring);
        });
    }
}

impl ToJson for RemovedRing {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("labels", &self.labels);
            json.member("removedMs", self.removed_at.as_ms());
        });
    }
}

impl ToJson for SiteRing {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("name", &self.name);
            json.member("targets", self.targets);
            json.member("series", self.series);
            json.member("versions", &self.versions);
        });
    }
}

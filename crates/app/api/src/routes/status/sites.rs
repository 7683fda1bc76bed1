//! `/status/sites`: whether the samples of each site arrive.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use model::Labels;

use crate::answer::{Annotations, success_with};
use crate::app::App;
use crate::backend::{SiteRing, SiteSender};
use crate::caller::Caller;
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::restriction;
use crate::route::Route;

const UNKNOWN: &str = "the reports of rings are not available";

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::of_tenant("/api/v1/status/sites", "List the named rings, and the sites that have stopped pushing.")
            .applying_matchers()
            .get(sites)
            .returns_json("The label that names sites, and each sender with its labels, state and lateness."),
    ]
}

/// `/status/sites`. Clients need the label even while meta has no leader, so that failure is a warning.
async fn sites(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    let _turn = caller.turn(&app).await?;
    let mut shown = Shown { label: app.backend.site_label(), senders: Vec::new() };
    let mut annotations = Annotations::default();
    match app.backend.site_senders().await {
        Ok(all) => shown.senders.extend(all.into_iter().filter(|sender| is_visible(&caller, sender))),
        Err(error) if caller.is_operator => annotations.warn(format!("{UNKNOWN}: {error}")),
        // The error may have the addresses of nodes.
        Err(_) => annotations.warn(UNKNOWN.to_owned()),
    }
    Ok(success_with(shown, &annotations))
}

/// The figures of a sender are about all its targets, so its own labels must pass the matchers.
fn is_visible(caller: &Caller, sender: &SiteSender) -> bool {
    let has_tenant = match &sender.tenant {
        Some(tenant) => caller.tenants().any(|own| own == tenant),
        None => caller.is_operator,
    };
    has_tenant && restriction::targets::is_visible(caller.matchers(), &Labels::empty(), &sender.labels)
}

struct Shown<'a> {
    label: &'a str,
    senders: Vec<SiteSender>,
}

impl ToJson for Shown<'_> {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("label", self.label);
            json.member("senders", &self.senders);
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

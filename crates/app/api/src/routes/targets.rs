//! Targets and scrape pools.

pub(crate) mod gateway;
mod relabel_steps;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;

use crate::answer::{Annotations, Yaml, success, success_with};
use crate::app::App;
use crate::backend::{ActiveTarget, DroppedTarget, Scope, TargetOwner, TargetStates, Targets};
use crate::caller::Caller;
use crate::description::{Origin, Parameter};
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::params::Params;
use crate::restriction;
use crate::route::Route;
use crate::time::rfc3339_or_zero;
use relabel_steps::{find_pool, relabel_steps};

/// The warning for tenants, who do not see the names and addresses of scrapers.
const SILENT_SCRAPERS: &str = "some scrapers did not answer, so targets may be missing";

pub(crate) fn routes() -> Vec<Route> {
    let state = Parameter::text("state", "The target state: active, dropped or any.");
    let pool = Parameter::text("scrapePool", "The name of a scrape pool.");
    let owners = Parameter::boolean(
        "owners",
        "Whether to include the ring and the scraper of each target, and `droppedTargetCountsByRing`.",
    );
    let ring =
        Parameter::text("ring", "The ring of scrapers that has the pool; empty for the default ring. Without it: any.")
            .extension();
    vec![
        Route::of_tenant("/api/v1/targets", "Targets.")
            .applying_matchers()
            .get(list)
            .origin(Origin::Prometheus)
            .parameters([state, pool, Parameter::SCOPE, owners.extension()])
            .returns_json("Active and dropped targets."),
        Route::of_tenant(
            "/api/v1/targets/relabel_steps",
            "Apply the relabelling rules of a scrape pool to a label set.",
        )
        .get(relabel_steps)
        .origin(Origin::Prometheus)
        .parameters([pool.required(), Parameter::text("labels", "The labels, as a JSON object.").required(), ring])
        .returns_json("The rules, each with the resulting labels."),
        Route::of_tenant("/api/v1/scrape_pools", "List the scrape pools.")
            .applying_matchers()
            .get(pools)
            .origin(Origin::Prometheus)
            .returns_json("The sorted names."),
        Route::of_tenant("/api/v1/scrape_pools/config", "Get the configuration of a scrape pool.")
            .get(pool_config)
            .origin(Origin::Prometheus)
            .parameters([pool.required(), ring])
            .returns_json("The configuration as YAML."),
    ]
}

/// `/targets`
async fn list(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let pool = Some(params.first("scrapePool")).filter(|pool| !pool.is_empty());
    let states = match params.first("state").to_lowercase().as_str() {
        "" | "any" => TargetStates::Any,
        "active" => TargetStates::Active,
        "dropped" => TargetStates::Dropped,
        // Prometheus omits them in this case.
        _ => return Ok(success(Shown { targets: Targets::default(), states: TargetStates::Active })),
    };
    let mut targets = Targets::default();
    let mut warnings = BTreeSet::new();
    let keep = |found: Targets| {
        let found = restriction::targets::visible(caller.matchers(), found);
        let active =
            found.active.iter().map(|it| size_of_val(it) + it.discovered_labels.size_bytes() + it.labels.size_bytes());
        let bytes =
            active.chain(found.dropped.iter().map(|it| size_of_val(it) + it.discovered_labels.size_bytes())).sum();
        targets.active.extend(found.active);
        targets.dropped.extend(found.dropped);
        for (ring, counts) in found.dropped_counts_by_ring {
            targets.add_dropped_counts(&ring, counts);
        }
        warnings.extend(found.warnings);
        match caller.is_operator {
            true => warnings.extend(found.silent_scrapers),
            false => warnings.extend(found.silent_scrapers.first().map(|_| SILENT_SCRAPERS.to_owned())),
        }
        bytes
    };
    caller
        .ask_each(&app, params.scope(), |tenant| app.backend.targets(tenant, states, pool, params.scope()), keep)
        .await?;
    if !params.is_set("owners")? {
        targets.active.iter_mut().for_each(|target| target.owner = None);
        targets.dropped.iter_mut().for_each(|target| target.ring = None);
        targets.dropped_counts_by_ring.clear();
    }
    let mut annotations = Annotations::default();
    warnings.into_iter().for_each(|warning| annotations.warn(warning));
    Ok(success_with(Shown { targets, states }, &annotations))
}

/// `/scrape_pools`
async fn pools(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    if !caller.matchers().is_empty() {
        return Ok(success(pools_with_own_targets(&app, &caller).await?));
    }
    let mut pools = BTreeSet::new();
    let keep = |found: Vec<String>| {
        let bytes = found.iter().filter(|pool| !pools.contains(*pool)).map(String::len).sum();
        pools.extend(found);
        bytes
    };
    caller
        .ask_each(
            &app,
            Scope::Cluster,
            |tenant| app.backend.scrape_pools((!caller.is_operator).then_some(tenant)),
            keep,
        )
        .await?;
    Ok(success(Pools(pools.into_iter().collect())))
}

async fn pools_with_own_targets(app: &App, caller: &Caller) -> Result<Pools, ApiError> {
    let mut pools = BTreeSet::new();
    let keep = |found: Targets| {
        let own = restriction::targets::visible(caller.matchers(), found).active.into_iter().map(|it| it.scrape_pool);
        own.map(|pool| (pool.len(), pools.insert(pool))).filter_map(|(bytes, is_new)| is_new.then_some(bytes)).sum()
    };
    caller
        .ask_each(
            app,
            Scope::Cluster,
            |tenant| app.backend.targets(tenant, TargetStates::Active, None, Scope::Cluster),
            keep,
        )
        .await?;
    Ok(Pools(pools.into_iter().collect()))
}

/// `/scrape_pools/config`
async fn pool_config(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let pool = params.first("scrapePool");
    if pool.is_empty() {
        return Err(ApiError::bad_data("no scrapePool parameter provided"));
    }
    Ok(success(Yaml(find_pool(&app, &caller, &params, pool).await?.yaml)))
}

struct Pools(Vec<String>);

impl ToJson for Pools {
    fn write(&self, json: &mut Json) {
        json.object(|json| json.member("scrapePools", &self.0));
    }
}

struct Shown {
    targets: Targets,
    states: TargetStates,
}

impl ToJson for Shown {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("activeTargets", &self.targets.active);
            json.member("droppedTargets", &self.targets.dropped);
            json.key("droppedTargetCounts");
            if !self.states.has_dropped() {
                return json.raw("null");
            }
            write_counts(json, &self.targets.dropped_counts);
            if !self.targets.dropped_counts_by_ring.is_empty() {
                json.key("droppedTargetCountsByRing").open_object();
                for (ring, counts) in &self.targets.dropped_counts_by_ring {
                    write_counts(json.key_text(ring), counts);
                }
                json.close_object();
            }
        });
    }
}

fn write_counts(json: &mut Json, by_pool: &BTreeMap<String, u64>) {
    json.open_object();
    for (pool, count) in by_pool {
        json.key_text(pool).integer(*count);
    }
    json.close_object();
}

impl ToJson for ActiveTarget {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("discoveredLabels", &self.discovered_labels);
            json.member("labels", &self.labels);
            json.member("scrapePool", &self.scrape_pool);
            json.member("scrapeUrl", &self.scrape_url);
            json.member("globalUrl", &self.global_url);
            json.member("lastError", &self.last_error);
            json.member("lastScrape", rfc3339_or_zero(self.last_scrape));
            json.member("lastScrapeDuration", self.last_scrape_duration.as_secs_f64());
            json.member("health", self.health.as_str());
            json.member("scrapeInterval", &self.scrape_interval);
            json.member("scrapeTimeout", &self.scrape_timeout);
            if !self.drops.is_empty() {
                json.key("drops").open_array();
                for it in &self.drops {
                    json.object(|json| {
                        json.member("entry", &it.entry);
                        json.member("series", it.series);
                        json.member("description", &it.description);
                    });
                }
                json.close_array();
            }
            if let Some(TargetOwner { ring, scraper }) = &self.owner {
                json.member("ring", ring);
                json.member("scraper", scraper);
                if !self.ring_labels.is_empty() {
                    json.member("ringLabels", &self.ring_labels);
                }
            }
        });
    }
}

impl ToJson for DroppedTarget {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("discoveredLabels", &self.discovered_labels);
            json.member("scrapePool", &self.scrape_pool);
            if let Some(ring) = &self.ring {
                json.member("ring", ring);
            }
        });
    }
}

//! Rules, alerts and Alertmanagers.

pub(super) mod alertmanager;
mod filter;
pub(super) mod muting;
pub(super) mod stored;

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use model::{TimeRange, Timestamp};

use crate::answer::{success, success_with};
use crate::app::App;
use crate::backend::{Alert, AlertingRule, Alertmanagers, Backfilled, Rule, RuleGroup, SiteSet, WriteError};
use crate::caller::Caller;
use crate::description::{Effect, Origin, Parameter, Right};
use crate::error::{ApiError, ErrorKind};
use crate::json::{Json, Raw, ToJson};
use crate::params::{FormParams, Params};
use crate::restriction::hide_growth;
use crate::restriction::rules::visible_groups;
use crate::route::Route;
use crate::time::{rfc3339, rfc3339_or_zero};
use filter::{Filter, Page};

pub(crate) fn routes() -> Vec<Route> {
    let scope_note = "With Ringwood's `scope=process`, no other ruler is asked.";
    let objects_summary = "Get the PrometheusRule objects that this scraper offers to rulers.";
    vec![
        Route::of_tenant("/api/v1/rules", "Rule groups.")
            .applying_matchers()
            .get(groups)
            .origin(Origin::Prometheus)
            .parameters([
                Parameter::text("type", "The rule type: alert or record."),
                Parameter::texts("rule_name[]", "Rule names."),
                Parameter::texts("rule_group[]", "Rule group names."),
                Parameter::texts("file[]", "Rule file names."),
                Parameter::MATCH,
                Parameter::boolean("exclude_alerts", "Whether to omit active alerts."),
                Parameter::boolean(
                    "lint",
                    "Whether to include the warnings, classes and omitted results of rules, and the sites of groups.",
                )
                .extension(),
                Parameter::integer("group_limit", "The maximum number of groups per page."),
                Parameter::text("group_next_token", "The token for the next page."),
            ])
            .note(scope_note)
            .returns_json("The rule groups with their rules."),
        Route::of_cluster("/api/v1/rules/objects", objects_summary)
            .needs(Right::Read)
            .get(objects)
            .parameters([Parameter::text("known", "The hash of the objects that the client has.")])
            .returns_json("The objects, unless they are unchanged."),
        Route::of_tenant("/api/v1/rules/backfill", "Evaluate recording rules over the past, for about ten seconds.")
            .needs(Right::Rules)
            .applying_matchers()
            .post(backfill)
            .changing(Effect::Data)
            .refused_without("--rules.enable-backfill")
            .parameters([
                Parameter::text("record", "The recorded metric.").required(),
                Parameter::time("start", "The start of the range.").required(),
                Parameter::time("end", "The end of the range; now by default."),
            ])
            .returns_json("The number of samples, and the start for the next request unless the range is complete."),
        Route::of_tenant("/api/v1/alerts", "Active alerts.")
            .applying_matchers()
            .get(alerts)
            .origin(Origin::Prometheus)
            .note(scope_note)
            .returns_json("The alerts."),
        Route::of_tenant("/api/v1/alertmanagers", "List the Alertmanagers that receive alerts.")
            .applying_matchers()
            .get(alertmanagers)
            .origin(Origin::Prometheus)
            .returns_json("Active and dropped Alertmanagers."),
    ]
}

/// `/rules`
async fn groups(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    params.check()?;
    let filter = Filter::new(&params, &app).await?;
    let (mut groups, annotations) = visible_groups(&app, &caller, params.scope()).await?;
    if !params.is_set("lint")? {
        for rule in groups.iter_mut().flat_map(|group| &mut group.rules) {
            rule.warnings.clear();
            rule.class = None;
            rule.omitted_results.clear();
        }
        groups.iter_mut().for_each(|group| (group.site_sets, group.undivided) = Default::default());
    }
    // Only other processes need this, and Prometheus does not have it.
    groups.iter_mut().for_each(|group| group.is_read_only &= params.scope() == crate::backend::Scope::Process);
    Ok(success_with(filter.page(groups)?, &annotations))
}

/// `/alerts`
async fn alerts(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let (groups, annotations) = visible_groups(&app, &caller, params.scope()).await?;
    Ok(success_with(Alerts(alerts_of(groups).collect()), &annotations))
}

fn alerts_of(groups: Vec<RuleGroup>) -> impl Iterator<Item = Alert> {
    let rules = groups.into_iter().flat_map(|group| group.rules);
    rules.filter_map(|rule| rule.alerting).filter_map(|alerting| alerting.alerts).flatten()
}

/// `/rules/objects`: an extension of Prometheus' API.
async fn objects(State(app): State<Arc<App>>, params: Params) -> Response {
    success(Raw(&app.backend.rule_objects(params.first("known"))))
}

/// `/rules/backfill`: an extension of Prometheus' API.
async fn backfill(
    State(app): State<Arc<App>>,
    caller: Caller,
    FormParams(params): FormParams,
) -> Result<Response, ApiError> {
    let start = params.time("start")?;
    let end = params.time_or("end", app.now())?.min(app.now());
    if start < Timestamp(0) || start > end {
        return Err(ApiError::parameter("start", "it must be between 1970 and the end, which is now at the latest"));
    }
    match app
        .backend
        .backfill(&caller.tenant, caller.matchers(), params.first("record"), TimeRange::new(start, end))
        .await
    {
        Ok(progress) => Ok(success(progress)),
        Err(WriteError::Invalid(mut why)) => {
            hide_growth(caller.matchers(), &mut why);
            Err(ApiError::bad_data(why))
        }
        Err(WriteError::Unavailable(why) | WriteError::Throttled(why, _)) => {
            Err(ApiError::new(ErrorKind::Unavailable, why))
        }
    }
}

/// `/alertmanagers`
async fn alertmanagers(State(app): State<Arc<App>>, caller: Caller) -> Response {
    success(app.backend.alertmanagers(caller.limited_to()))
}

impl ToJson for Backfilled {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("samples", self.samples);
            if let Some(next) = self.next {
                json.member("next", rfc3339(next));
            }
        });
    }
}

struct Alerts(Vec<Alert>);

impl ToJson for Alerts {
    fn write(&self, json: &mut Json) {
        json.object(|json| json.member("alerts", &self.0));
    }
}

impl ToJson for Alertmanagers {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            for (key, urls) in [("activeAlertmanagers", &self.active), ("droppedAlertmanagers", &self.dropped)] {
                json.member(key, urls.iter().map(|url| Url(url)).collect::<Vec<_>>());
            }
        });
    }
}

struct Url<'a>(&'a str);

impl ToJson for Url<'_> {
    fn write(&self, json: &mut Json) {
        json.object(|json| json.member("url", self.0));
    }
}

impl ToJson for Page {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("groups", &self.groups);
            if let Some(token) = &self.next_token {
                json.member("groupNextToken", token);
            }
        });
    }
}

impl ToJson for RuleGroup {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("name", &self.name);
            json.member("file", &self.file);
            if !self.matchers.is_empty() {
                json.member("matchers", &self.matchers);
            }
            if self.is_read_only {
                json.member("isReadOnly", true);
            }
            json.member("rules", &self.rules);
            json.member("interval", self.interval.as_secs_f64());
            json.member("limit", self.limit);
            json.member("evaluationTime", self.evaluation_time.as_secs_f64());
            json.member("lastEvaluation", rfc3339_or_zero(self.last_evaluation));
            if !self.site_sets.is_empty() {
                json.member("siteSets", &self.site_sets);
            }
            if !self.undivided.is_empty() {
                json.member("undivided", &self.undivided);
            }
        });
    }
}

impl ToJson for SiteSet {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("ruler", &self.ruler);
            json.member("sites", &self.sites);
            json.member("late", &self.late);
            json.member("failing", &self.failing);
        });
    }
}

impl ToJson for Rule {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            if let Some(alerting) = &self.alerting {
                json.member("state", alerting.state.as_str());
            }
            json.member("name", &self.name);
            json.member("query", &self.query);
            if let Some(AlertingRule { hold, keep_firing_for, .. }) = &self.alerting {
                json.member("duration", hold.as_secs_f64());
                json.member("keepFiringFor", keep_firing_for.as_secs_f64());
            }
            json.member("labels", Texts(&self.labels));
            if let Some(AlertingRule { annotations, alerts, .. }) = &self.alerting {
                json.member("annotations", Texts(annotations));
                match alerts {
                    Some(alerts) => json.member("alerts", alerts),
                    None => json.key("alerts").raw("null"),
                }
            }
            json.member("health", self.health.as_str());
            if !self.warnings.is_empty() {
                json.member("warnings", &self.warnings);
            }
            if let Some(class) = &self.class {
                json.member("class", if class.is_on_time { "on_time" } else { "waits" });
                json.member("classReason", &class.reason);
            }
            if !self.omitted_results.is_empty() {
                json.key("omittedResults").object(|json| {
                    self.omitted_results.iter().for_each(|(site, count)| count.write(json.key_text(site)));
                });
            }
            if !self.last_error.is_empty() {
                json.member("lastError", &self.last_error);
            }
            json.member("evaluationTime", self.evaluation_time.as_secs_f64());
            json.member("lastEvaluation", rfc3339_or_zero(self.last_evaluation));
            json.member("type", if self.alerting.is_some() { "alerting" } else { "recording" });
        });
    }
}

impl ToJson for Alert {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("labels", &self.labels);
            json.member("annotations", Texts(&self.annotations));
            json.member("state", self.state.as_str());
            json.member("activeAt", rfc3339(self.active_at));
            if let Some(since) = self.keep_firing_since {
                json.member("keepFiringSince", rfc3339(since));
            }
            json.member("value", &self.value);
        });
    }
}

/// Labels or annotations, which may have empty values here.
struct Texts<'a>(&'a BTreeMap<String, String>);

impl ToJson for Texts<'_> {
    fn write(&self, json: &mut Json) {
        json.object(|json| self.0.iter().for_each(|(name, value)| json.plain_key(name).plain_text(value)));
    }
}

//! The API of Pushgateway: `/metrics/job/<job>{/<label>/<value>}` and `/api/v1/metrics`.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use go_compat::format_float;
use http::{HeaderMap, StatusCode, header};
use model::{Labels, TenantId, Value};
use receiver::{
    GroupChange, GroupLabels, InvalidPush, PushedFamily, PushedGroup, Refusal, charge_pushed, read_group, read_pushed,
};

use super::receive::{compression_of, read_body, refuse, tenant_of};
use crate::answer::success;
use crate::app::App;
use crate::caller::Caller;
use crate::description::{Effect, Origin, Parameter, Right};
use crate::json::{Json, ToJson};
use crate::restriction;
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let group = Parameter::in_path("group", "The labels of the group: `job/JOB`, then any number of `/LABEL/VALUE`.");
    let routes = [
        Route::of_tenant("/metrics/{*group}", "Change a group of pushed metrics.")
            .needs(Right::Write)
            .applying_matchers()
            .put(replace)
            .post(merge)
            .delete(delete)
            .changing(Effect::Data)
            .parameters([group])
            .note(
                "`PUT` replaces all metrics of the group, `POST` those with the pushed names, and `DELETE` deletes it.",
            ),
        Route::of_tenant("/api/v1/metrics", "List groups of pushed metrics, if the server has this enabled.")
            .applying_matchers()
            .get(list)
            .returns_json("The groups."),
    ];
    let enabled = |route: Route| route.only_with("--web.enable-pushgateway", |config| config.pushgateway_is_enabled);
    routes.into_iter().map(|route| enabled(route).origin(Origin::Pushgateway)).collect()
}

/// `PUT`: the group has the pushed metrics only.
async fn replace(
    State(app): State<Arc<App>>,
    caller: Caller,
    Path(group): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let pushed = push(&app, &caller, &group, &headers, body, GroupChange::Replace).await;
    pushed.map_or_else(refuse, |()| StatusCode::OK.into_response())
}

/// `POST`: metrics with other names stay.
async fn merge(
    State(app): State<Arc<App>>,
    caller: Caller,
    Path(group): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let pushed = push(&app, &caller, &group, &headers, body, GroupChange::Merge).await;
    pushed.map_or_else(refuse, |()| StatusCode::OK.into_response())
}

/// `DELETE`: deletes the group.
async fn delete(State(app): State<Arc<App>>, caller: Caller, Path(group): Path<String>) -> Response {
    let deleted = async {
        let tenant = tenant_of(&caller)?;
        let group = restriction::writes::own_group(caller.matchers(), read_group(&group)?)?;
        change(&app, tenant, &group, GroupChange::Delete).await
    };
    deleted.await.map_or_else(refuse, |()| StatusCode::ACCEPTED.into_response())
}

async fn push(
    app: &App,
    caller: &Caller,
    group: &str,
    headers: &HeaderMap,
    body: Body,
    of: fn(Vec<PushedFamily>) -> GroupChange,
) -> Result<(), Refusal> {
    let tenant = tenant_of(caller)?;
    let group = restriction::writes::own_group(caller.matchers(), read_group(group)?)?;
    // Even an empty or a failed push stores its time.
    let times = PushedGroup { labels: group.clone(), ..PushedGroup::default() }.times();
    restriction::writes::check_relabelled(app, caller, &times)?;
    let content_type =
        headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default().to_owned();
    let compression = compression_of(headers)?;
    let (body, mut memory) = read_body(app, caller, body).await?;
    let labels = group.clone();
    let reading = app.pool.run(move || {
        let body = compression.decompress(body, &mut memory)?;
        charge_pushed(&body, &content_type, &labels, &mut memory)?;
        Ok::<_, Refusal>((read_pushed(&body, &content_type, &labels), memory))
    });
    let (read, memory) = reading.await?;
    let outcome = match read {
        Ok(families) => {
            restriction::writes::check_relabelled(app, caller, families.iter().flat_map(|family| &family.series))?;
            change(app, tenant, &group, of(families)).await.map_err(|mut refusal| {
                if let Refusal::Invalid(fault) = &mut refusal {
                    restriction::hide_growth(caller.matchers(), fault);
                }
                refusal
            })
        }
        Err(InvalidPush::Syntax(fault)) => Err(Refusal::Invalid(fault)),
        Err(error @ (InvalidPush::Metrics(_) | InvalidPush::Group(_))) => {
            change(app, tenant, &group, GroupChange::Fail).await?;
            Err(Refusal::invalid(error))
        }
    };
    drop(memory);
    outcome
}

async fn change(app: &App, tenant: &TenantId, group: &GroupLabels, change: GroupChange) -> Result<(), Refusal> {
    Ok(app.backend.change_group(tenant, group, change).await?)
}

/// `/api/v1/metrics`
async fn list(State(app): State<Arc<App>>, caller: Caller) -> Response {
    let mut groups = app.backend.pushed_groups(&caller.tenant);
    groups.retain(|group| restriction::writes::has_group(caller.matchers(), &group.labels));
    success(groups.into_iter().map(Shown).collect::<Vec<_>>())
}

struct Shown(Arc<PushedGroup>);

impl ToJson for Shown {
    fn write(&self, json: &mut Json) {
        let group = &*self.0;
        json.object(|json| {
            json.key("labels").open_object();
            for (name, value) in &group.labels {
                json.key_text(name).text(value);
            }
            json.close_object();
            json.member("last_push_successful", group.pushed_ms >= group.failed_ms);
            for series in group.times() {
                let name = series.0.metric().to_owned();
                write_family(&name, "gauge", "", &[series], json);
            }
            for family in &group.families {
                write_family(&family.name, family.metric_type.as_str(), &family.help, &family.series, json);
            }
        });
    }
}

fn write_family(name: &str, metric_type: &str, help: &str, series: &[(Labels, Value)], json: &mut Json) {
    json.key_text(name).object(|json| {
        json.member("type", metric_type.to_uppercase().as_str());
        json.member("help", help);
        json.key("metrics").open_array();
        for (labels, value) in series {
            json.object(|json| {
                json.member("labels", labels);
                match value {
                    Value::Float(value) => json.member("value", format_float(*value).as_str()),
                    Value::Histogram(histogram) => json.member("histogram", histogram.to_string().as_str()),
                }
            });
        }
        json.close_array();
    });
}

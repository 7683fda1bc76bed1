//! Label names, label values, series.

mod escaped_name;

use std::sync::Arc;

use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::response::Response;
use futures::TryStreamExt;
use futures::future::BoxFuture;
use go_compat::quote_bytes;
use http::Uri;
use model::{Labels, Matcher, NameScheme, TimeRange};
use series::{Budget, Charge, Hints, LabelQuery, QueryError, Queryable, Select, Texts};

use crate::answer::{Annotations, List, Pieces, success_in_pieces};
use crate::app::App;
use crate::caller::{Caller, charge_matchers};
use crate::description::{Origin, Parameter};
use crate::error::{ApiError, not_found};
use crate::json::Json;
use crate::params::{FormParams, Params, decode_bytes};
use crate::route::Route;
use escaped_name::unescape;

pub(crate) fn routes() -> Vec<Route> {
    let name = Parameter::in_path("name", "The label name, which may be escaped unless it is a legacy name.");
    vec![
        Route::of_tenant("/api/v1/series", "List series.")
            .applying_matchers()
            .get_or_post(series)
            .origin(Origin::Prometheus)
            .parameters([Parameter::MATCH.required(), Parameter::START, Parameter::END, Parameter::LIMIT])
            .returns_json("The label sets."),
        Route::of_tenant("/api/v1/labels", "List label names.")
            .applying_matchers()
            .get_or_post(names)
            .origin(Origin::Prometheus)
            .parameters([Parameter::START, Parameter::END, Parameter::MATCH, Parameter::LIMIT])
            .returns_json("The sorted names."),
        Route::of_tenant("/api/v1/label/{name}/values", "List the values of a label.")
            .applying_matchers()
            .get(values)
            .origin(Origin::Prometheus)
            .parameters([name, Parameter::START, Parameter::END, Parameter::MATCH, Parameter::LIMIT])
            .returns_json("The sorted values."),
    ]
}

/// `/labels`
async fn names(
    State(app): State<Arc<App>>,
    caller: Caller,
    FormParams(params): FormParams,
) -> Result<Response, ApiError> {
    texts(&app, &caller, &params, |storage, query| storage.label_names(query)).await
}

/// `/label/{name}/values`
async fn values(
    State(app): State<Arc<App>>,
    caller: Caller,
    uri: Uri,
    name: Result<Path<String>, PathRejection>,
    params: Params,
) -> Result<Response, ApiError> {
    let invalid = |name: &[u8]| ApiError::bad_data(format!("invalid label name: {}", quote_bytes(name)));
    let Ok(Path(name)) = name else {
        // The name is not valid UTF-8, otherwise it would have been accepted.
        let segment = uri.path().rsplit('/').nth(1).unwrap_or_default();
        return Err(invalid(&decode_bytes(segment).unwrap_or_default()));
    };
    if name.contains('/') {
        // An escaped slash still separates path segments, and no route has that many.
        return Ok(not_found().await);
    }
    let name = unescape(&name);
    if !NameScheme::Utf8.allows_label(&name) {
        return Err(invalid(name.as_bytes()));
    }
    texts(&app, &caller, &params, |storage, query| storage.label_values(&name, query)).await
}

/// `/series`
async fn series(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    params.check()?;
    if params.all("match[]").next().is_none() {
        return Err(ApiError::bad_data("no match[] parameter provided"));
    }
    let limit = params.limit()?;
    let range = params.range()?;
    let turn = caller.turn(&app).await?;
    let selectors = params.selectors(&app).await.map_err(|fault| ApiError::parameter("match[]", fault))?;
    let storage = caller.storage_with_remote(&app);
    let budget = caller.budget_with_warnings(&app, &turn);
    let _matchers = charge_matchers(&budget, &selectors)?;
    let found = app.in_time(select_labels(storage, selectors, range, limit, &budget)).await?;
    let mut annotations = Annotations::default();
    app.backend.storage_warnings(budget.trace()).into_iter().for_each(|warning| annotations.warn(warning));
    if found.is_truncated {
        annotations.warn_truncated();
    }
    Ok(turn.end_with(&budget, success_in_pieces(List::charged(found.sets, found.charge), annotations)))
}

/// Responds with the union of what `ask` returns for each of the selectors.
async fn texts<F>(app: &App, caller: &Caller, params: &Params, ask: F) -> Result<Response, ApiError>
where
    F: for<'a> Fn(&'a dyn Queryable, LabelQuery) -> BoxFuture<'a, Result<Texts, QueryError>>,
{
    let limit = params.limit()?;
    let range = params.range()?;
    let turn = caller.turn(app).await?;
    let selectors = params.selectors(app).await.map_err(ApiError::bad_data)?;
    let storage = caller.storage(app);
    let budget = caller.budget_with_warnings(app, &turn);
    let found = find_texts(&*storage, selectors, range, one_more_than(limit), &budget, ask);
    let (mut texts, charge) = app.in_time(found).await?;
    let mut annotations = Annotations::default();
    app.backend.storage_warnings(budget.trace()).into_iter().for_each(|warning| annotations.warn(warning));
    // One more than the limit was requested.
    if limit > 0 && texts.len() > limit {
        texts = texts.cut(limit);
        annotations.warn_truncated();
    }
    Ok(turn.end_with(&budget, success_in_pieces(TextList { texts, written: 0, _charge: charge }, annotations)))
}

/// A list of strings.
struct TextList {
    texts: Texts,
    /// The number of strings written so far.
    written: usize,
    /// Their budget charge.
    _charge: Charge,
}

impl Pieces for TextList {
    fn write_next(&mut self, json: &mut Json) -> bool {
        if self.written == 0 {
            json.open_array();
        }
        let Some(text) = self.texts.get(self.written) else {
            json.close_array();
            return false;
        };
        json.text(text);
        self.written += 1;
        true
    }
}

/// The union of what `ask` returns for each of the selectors. Without selectors, all series are included.
///
/// `limit` is the maximum per selector; 0 means no limit. Results are charged to `budget`.
pub(crate) async fn find_texts<F>(
    storage: &dyn Queryable,
    mut selectors: Vec<Vec<Matcher>>,
    range: TimeRange,
    limit: usize,
    budget: &Budget,
    ask: F,
) -> Result<(Texts, Charge), QueryError>
where
    F: for<'a> Fn(&'a dyn Queryable, LabelQuery) -> BoxFuture<'a, Result<Texts, QueryError>>,
{
    if selectors.is_empty() {
        selectors.push(Vec::new());
    }
    let _matchers = charge_matchers(budget, &selectors)?;
    let mut found = Vec::new();
    let mut charge = budget.charge(0, String::new)?;
    for matchers in selectors {
        let limit_bytes = budget.limit().saturating_sub(budget.used()).max(1);
        let query = LabelQuery { matchers: matchers.into(), range, limit, budget: budget.sibling(limit_bytes) };
        let texts = ask(storage, query.clone()).await.map_err(|error| match error {
            // Storage knows only what is left of the limit.
            QueryError::OverBudget { what, .. } => QueryError::OverBudget { limit_bytes: budget.limit(), what },
            other => other,
        })?;
        charge.grow(texts.size_bytes() as u64, || query.to_string())?;
        found.push(texts);
    }
    Ok((Texts::union(found, 0), charge))
}

/// Storage is asked for one more than the limit, to detect truncation.
fn one_more_than(limit: usize) -> usize {
    if limit == 0 { 0 } else { limit.saturating_add(1) }
}

/// The label sets of series.
struct LabelSets {
    sets: Vec<Labels>,
    is_truncated: bool,
    /// Their budget charge.
    charge: Charge,
}

async fn select_labels(
    storage: Arc<dyn Queryable>,
    selectors: Vec<Vec<Matcher>>,
    range: TimeRange,
    limit: usize,
    budget: &Budget,
) -> Result<LabelSets, QueryError> {
    let hints = Hints { function: "series", labels_only: true, limit: one_more_than(limit), ..Hints::default() };
    let mut streams = Vec::with_capacity(selectors.len());
    for matchers in selectors {
        let select = Select { matchers: matchers.into(), range, hints: hints.clone() };
        streams.push(storage.select(select, budget).await?);
    }
    let mut charge = budget.charge(0, String::new)?;
    let mut sets = Vec::new();
    let mut batches = series::merge(streams);
    while let Some(batch) = batches.try_next().await? {
        let size: usize = batch.iter().map(|series| series.labels.size_bytes() + size_of::<Labels>()).sum();
        charge.grow(size as u64, || "the labels of the series".to_owned())?;
        sets.extend(batch.into_iter().map(|series| series.labels));
        if limit > 0 && sets.len() > limit {
            break;
        }
        tokio::task::yield_now().await;
    }
    let is_truncated = limit > 0 && sets.len() > limit;
    if is_truncated {
        sets.truncate(limit);
    }
    Ok(LabelSets { sets, is_truncated, charge })
}

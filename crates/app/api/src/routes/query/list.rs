//! The running and the slowest queries of all queriers.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use proto::peer::{ListedQuery, QueriesReply, QueriesRequest};

use crate::answer::success;
use crate::app::App;
use crate::app::running::MAX_LISTED;
use crate::caller::Caller;
use crate::description::{Control, Effect, Parameter};
use crate::error::{ApiError, ErrorKind};
use crate::json::{Json, ToJson};
use crate::route::Route;

/// The queries of this process, for other queriers. Cheap to clone.
#[derive(Clone)]
pub struct QueryLists(pub(crate) Arc<App>);

impl QueryLists {
    /// Lists queries, or cancels one.
    pub fn answer(&self, request: &QueriesRequest) -> QueriesReply {
        self.0.queries.answer(request, self.0.clock.now())
    }

    /// Whether a flag lets every client cancel the queries of this process.
    pub fn anyone_may_cancel(&self) -> bool {
        self.0.config.open_controls.contains(&Control::EndingQueries)
    }
}

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::of_tenant("/api/v1/status/queries", "List the queries of all queriers.")
            .applying_matchers()
            .get(list)
            .returns_json("Those that run, the slowest ones, and the queriers that have not answered."),
        Route::of_tenant("/api/v1/status/queries/{id}", "Cancel a query.")
            .applying_matchers()
            .delete(cancel)
            .changing(Effect::Control(Control::EndingQueries))
            .note("A client ends its own query by closing the request, which needs no flag and no right.")
            .parameters([Parameter::ID])
            .returns_nothing("The query is canceled."),
    ]
}

async fn list(State(app): State<Arc<App>>, caller: Caller) -> Response {
    success(List::ask(&app, &caller, None).await)
}

async fn cancel(State(app): State<Arc<App>>, caller: Caller, Path(id): Path<u64>) -> Result<Response, ApiError> {
    let List { replies, unanswered, .. } = List::ask(&app, &caller, Some(id)).await;
    if replies.iter().any(|reply| reply.has_canceled) {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    let place = if unanswered.is_empty() { "" } else { " in any querier that has answered" };
    Err(ApiError::new(ErrorKind::NotFound, format!("query {id} is not running{place}")))
}

struct List {
    replies: Vec<QueriesReply>,
    unanswered: Vec<String>,
    /// The tenant that is shown for queries over several.
    names: String,
}

impl List {
    async fn ask(app: &App, caller: &Caller, cancel: Option<u64>) -> Self {
        let tenants = caller.tenants().map(ToString::to_string).collect();
        let request = QueriesRequest { tenants, matchers: caller.asker().matchers, cancel };
        let own = app.queries.answer(&request, app.clock.now());
        let (mut replies, mut unanswered) = app.backend.queries_of_others(&request).await;
        replies.insert(0, own);
        if !caller.is_operator {
            unanswered.fill("a querier did not answer".to_owned());
        }
        Self { replies, unanswered, names: caller.names() }
    }

    /// Adds up the runs of a query in several queriers.
    fn slowest(&self) -> Vec<ListedQuery> {
        let mut merged = BTreeMap::<_, ListedQuery>::new();
        for query in self.replies.iter().flat_map(|reply| &reply.slowest) {
            let add = |sum: &mut ListedQuery| {
                sum.count += query.count;
                sum.total_seconds += query.total_seconds;
                sum.max_seconds = sum.max_seconds.max(query.max_seconds);
            };
            let key = [&query.text, &query.tenant, &query.user, &query.dashboard];
            merged.entry(key).and_modify(add).or_insert_with(|| query.clone());
        }
        let mut slowest: Vec<_> = merged.into_values().collect();
        slowest.sort_by(|a, b| b.max_seconds.total_cmp(&a.max_seconds));
        slowest.truncate(MAX_LISTED);
        slowest
    }

    fn write_query(&self, query: &ListedQuery, json: &mut Json) {
        json.member("query", &query.text);
        json.member("tenant", if query.tenant.is_empty() { &self.names } else { &query.tenant });
        for (name, value) in [("user", &query.user), ("dashboard", &query.dashboard)] {
            if !value.is_empty() {
                json.member(name, value);
            }
        }
    }
}

impl ToJson for List {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.key("running").open_array();
            for query in self.replies.iter().flat_map(|reply| &reply.running) {
                json.object(|json| {
                    json.member("id", query.id);
                    self.write_query(query, json);
                    json.member("seconds", query.max_seconds);
                });
            }
            json.close_array();
            json.key("slowest").open_array();
            for query in self.slowest() {
                json.object(|json| {
                    self.write_query(&query, json);
                    json.member("count", query.count);
                    json.member("totalSeconds", query.total_seconds);
                    json.member("maxSeconds", query.max_seconds);
                });
            }
            json.close_array();
            if !self.unanswered.is_empty() {
                json.key("unanswered").list(&self.unanswered);
            }
        });
    }
}

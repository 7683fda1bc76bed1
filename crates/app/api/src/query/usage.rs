//! Which metrics are queried, to find those that are not used.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use futures::FutureExt;
use futures::future::BoxFuture;
use go_compat::quote;
use model::Timestamp;
use promql::{Descend, Expr};
use series::QueryError;
use usage::{Counts, Owner, Used};

use crate::answer::success;
use crate::app::App;
use crate::caller::Caller;
use crate::error::ApiError;
use crate::json::{Json, ToJson};

/// Counts a query for each metric that it names.
pub(super) fn count(app: &App, caller: &Caller, expr: &Expr) {
    let mut selectors = Vec::new();
    expr.walk(&mut |node, _| {
        match node {
            Expr::Vector(selector) => selectors.push(&*selector.matchers),
            Expr::Matrix(matrix) => selectors.push(&*matrix.selector.matchers),
            _ => {}
        }
        Descend::Into
    });
    app.usage.count(&caller.owner(), selectors);
}

/// `GET /status/metric_usage`: an extension of Prometheus' API.
pub(super) async fn metric_usage(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    let mut all = Counts::new(Timestamp::MIN);
    let keep = |counts: Counts| {
        all.add(&counts);
        all.since = all.since.max(counts.since);
        counts.size_bytes()
    };
    caller.ask_each(&app, |tenant| counts_of(&app, Owner::One(tenant.clone())), keep).await?;
    if !caller.others.is_empty() {
        all.add(&counts_of(&app, caller.owner()).await?);
    }
    Ok(success(all))
}

fn counts_of(app: &App, owner: Owner) -> BoxFuture<'_, Result<Counts, QueryError>> {
    let unavailable = |error| QueryError::Unavailable(format!("read the usage of metrics: {error}"));
    async move { app.usage.of(&owner).await.map_err(unavailable) }.boxed()
}

impl ToJson for Counts {
    fn write(&self, json: &mut Json) {
        let write_use = |json: &mut Json, used: &Used| {
            json.member("queries", used.queries);
            json.key("lastQuery").short_time(used.last);
        };
        json.object(|json| {
            json.key("since").short_time(self.since);
            json.key("metrics").open_array();
            for (name, used) in &self.metrics {
                json.object(|json| {
                    json.member("name", &**name);
                    write_use(json, used);
                });
            }
            json.close_array();
            json.key("patterns").open_array();
            for (regex, used) in &self.patterns {
                json.object(|json| {
                    json.member("selector", &*format!("{{__name__=~{}}}", quote(regex)));
                    json.member("regex", &**regex);
                    write_use(json, used);
                });
            }
            json.close_array();
        });
    }
}

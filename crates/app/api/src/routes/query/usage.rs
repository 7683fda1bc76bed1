//! Which metrics are queried, to find those that are not used.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use futures::FutureExt;
use futures::future::BoxFuture;
use go_compat::quote;
use model::{METRIC_NAME, Matcher, Timestamp};
use promql::{Descend, Expr, ParseOptions};
use series::QueryError;
use stdx::Rng;
use usage::{Counts, Owner, Usage, Used};

use crate::answer::success_with;
use crate::app::App;
use crate::backend::Scope;
use crate::caller::Caller;
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::params::Params;
use crate::restriction::rules::visible_groups;

/// Counts a query for each metric that it names.
pub(super) fn count(app: &App, caller: &Caller, expr: &Expr) {
    count_in(&app.usage, &caller.owner(), expr);
}

fn count_in(usage: &Usage, owner: &Owner, expr: &Expr) {
    let mut selectors = Vec::new();
    let mut has_info = false;
    expr.walk(&mut |node, _| {
        match node {
            Expr::Vector(selector) => selectors.push(&*selector.matchers),
            Expr::Matrix(matrix) => selectors.push(&*matrix.selector.matchers),
            Expr::Call(call) => has_info |= call.function.name == "info",
            _ => {}
        }
        Descend::Into
    });
    // `info` reads this metric without a selector that names it.
    let implied = has_info.then(|| [Matcher::equal(METRIC_NAME, "target_info")]);
    usage.count(owner, selectors.into_iter().chain(implied.as_ref().map(|matchers| &matchers[..])));
}

/// `GET /status/metric_usage`: an extension of Prometheus' API.
pub(super) async fn metric_usage(
    State(app): State<Arc<App>>,
    caller: Caller,
    params: Params,
) -> Result<Response, ApiError> {
    let mut all = Counts::new(Timestamp::MIN);
    let keep = |counts: Counts| {
        all.add(&counts);
        all.since = all.since.max(counts.since);
        counts.size_bytes()
    };
    caller.ask_each(&app, Scope::Cluster, |tenant| counts_of(&app.usage, Owner::One(tenant.clone())), keep).await?;
    if !caller.others.is_empty() {
        all.add(&counts_of(&app.usage, caller.owner()).await?);
    }
    // Rulers do not query through the API, so each rule that is loaded counts as one query of this moment.
    let (loaded, annotations) = visible_groups(&app, &caller, params.scope()).await?;
    let of_rules = Usage::new(None, app.clock.clone(), Rng::from_entropy());
    let owner = caller.owner();
    for rule in loaded.iter().flat_map(|group| &group.rules) {
        let unreadable = |error| QueryError::Unavailable(format!("read the rule {}: {error}", rule.name));
        count_in(&of_rules, &owner, &promql::parse(&rule.query, &ParseOptions::ALL).map_err(unreadable)?);
    }
    all.add(&counts_of(&of_rules, owner).await?);
    Ok(success_with(all, &annotations))
}

fn counts_of(usage: &Usage, owner: Owner) -> BoxFuture<'_, Result<Counts, QueryError>> {
    let unavailable = |error| QueryError::Unavailable(format!("read the usage of metrics: {error}"));
    async move { usage.of(&owner).await.map_err(unavailable) }.boxed()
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

//! Exemplars.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use model::{Exemplar, Timestamp};
use promql::Descend;
use series::{ExemplarQuery, SeriesExemplars};

use crate::answer::{Annotations, List, success_in_pieces};
use crate::app::App;
use crate::caller::{Caller, charge_matchers};
use crate::description::{Origin, Parameter};
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::params::FormParams;
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::of_tenant("/api/v1/query_exemplars", "Exemplars of the series that an expression selects.")
            .applying_matchers()
            .get_or_post(query)
            .origin(Origin::Prometheus)
            .parameters([Parameter::QUERY, Parameter::START, Parameter::END])
            .returns_json("Exemplars by series."),
    ]
}

/// `/query_exemplars`
async fn query(
    State(app): State<Arc<App>>,
    caller: Caller,
    FormParams(params): FormParams,
) -> Result<Response, ApiError> {
    let start = params.optional_time("start")?;
    let end = params.optional_time("end")?;
    let start = start.unwrap_or(Timestamp::MIN);
    let end = end.unwrap_or(Timestamp::MAX);
    if end < start {
        return Err(ApiError::bad_data("end timestamp must not be before start timestamp"));
    }
    let turn = caller.turn(&app).await?;
    let expr =
        app.parse_expression(params.first("query")).await.map_err(|error| ApiError::bad_data(error.to_string()))?;
    let mut selectors = Vec::new();
    expr.walk(&mut |expr, _| {
        selectors.extend(expr.selector().map(|selector| selector.matchers.to_vec()));
        Descend::Into
    });
    if selectors.is_empty() {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    let storage = caller.storage(&app);
    let budget = caller.budget_with_warnings(&app, &turn);
    let _matchers = charge_matchers(&budget, &selectors)?;
    let query = ExemplarQuery { selectors: selectors.into(), start, end };
    let found = app.in_time(storage.exemplars(query, &budget)).await?;
    let bytes: usize = found.iter().map(SeriesExemplars::size_bytes).sum();
    let charge = budget.charge(bytes as u64, || "exemplars".to_owned()).map_err(ApiError::from)?;
    let mut annotations = Annotations::default();
    budget.trace().warnings().into_iter().for_each(|warning| annotations.warn(warning));
    Ok(success_in_pieces(List::charged(found, charge), annotations))
}

impl ToJson for SeriesExemplars {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("seriesLabels", &self.labels);
            json.key("exemplars").list(&self.exemplars);
        });
    }
}

impl ToJson for Exemplar {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("labels", &self.labels);
            json.key("value").sample_value(self.value);
            json.key("timestamp").time(self.timestamp);
        });
    }
}

#[cfg(test)]
mod tests {
    use model::Labels;

    use super::*;

    #[test]
    fn exemplars_have_the_format_of_prometheus() {
        let exemplar = |trace: &str, value, timestamp| Exemplar {
            labels: Labels::from_pairs([("trace_id", trace)]),
            value,
            timestamp: Timestamp(timestamp),
        };
        let series = SeriesExemplars {
            labels: Labels::from_pairs([("__name__", "test_bucket"), ("le", "+Inf")]),
            exemplars: vec![exemplar("a", 6.0, 1_600_096_945_479), exemplar("b", f64::INFINITY, 1_600_096_955_000)],
        };
        let expected = concat!(
            r#"{"seriesLabels":{"__name__":"test_bucket","le":"+Inf"},"exemplars":["#,
            r#"{"labels":{"trace_id":"a"},"value":"6","timestamp":1600096945.479},"#,
            r#"{"labels":{"trace_id":"b"},"value":"+Inf","timestamp":1600096955}]}"#,
        );
        assert_eq!(String::from_utf8(crate::json::to_bytes(&series)).unwrap(), expected);
    }
}

//! Tells the web pages which buttons to disable, and why.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use http::request::Parts;

use crate::answer::success;
use crate::app::App;
use crate::control::{self, Refusal};
use crate::description::Control;
use crate::json::{Json, ToJson};
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::public("/api/v1/status/refusals", "List the changes for which the sender of this request needs a flag.")
            .get(refusals)
            .also_unready()
            .returns_json(
                "The message of the refusal for each of `silences`, `reloads`, `logLevels` and `endingQueries` that needs a flag.",
            ),
    ]
}

/// `/status/refusals`
async fn refusals(State(app): State<Arc<App>>, request: Parts) -> Response {
    let refused = |control| Some((control, control::check(control, &app.config, &request).err()?));
    success(Refusals(Control::ALL.into_iter().filter_map(refused).collect()))
}

struct Refusals(Vec<(Control, Refusal)>);

impl ToJson for Refusals {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            for (control, refusal) in &self.0 {
                let key = match control {
                    Control::Silences => "silences",
                    Control::Reloads => "reloads",
                    Control::LogLevels => "logLevels",
                    Control::EndingQueries => "endingQueries",
                };
                json.member(key, refusal.to_string());
            }
        });
    }
}

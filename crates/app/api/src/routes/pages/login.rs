//! The login of the web pages at an OIDC provider, and the user of a request.

use std::sync::Arc;

use access::{Login, Tenants, User};
use axum::extract::State;
use axum::response::{Html, IntoResponse, Response};
use http::request::Parts;
use http::{HeaderMap, StatusCode};

use crate::answer::success;
use crate::app::App;
use crate::description::{Effect, Parameter};
use crate::error::failure;
use crate::guard::redirect::{cookies, redirect};
use crate::json::{Json, Raw, ToJson};
use crate::params::Params;
use crate::route::Route;

const LOGGED_OUT: &str =
    "<!doctype html><html lang=en><title>Ringwood</title><p>You have logged out. <a href=login>Log in</a>";

pub(crate) fn routes() -> Vec<Route> {
    let of_login =
        |route: Route| route.for_anyone().also_unready().only_with("--access.file", |config| config.access.is_some());
    vec![
        of_login(Route::public("/login", "Redirect to the OIDC provider.")).get(start),
        of_login(Route::public("/login/callback", "Begin a session with a code of the OIDC provider."))
            .get(finish)
            .parameters([
                Parameter::text("code", "The authorization code.").required(),
                Parameter::text("state", "The state of the login.").required(),
            ]),
        of_login(Route::public("/logout", "End the session of a browser.")).post(end).changing(Effect::Session),
        Route::public("/api/v1/status/user", "Get the user of the request.").get(user).also_unready().returns_json(
            "The name, and the tenants, rights and matchers of each entry that applies; null without access control.",
        ),
    ]
}

/// `/login`
async fn start(State(app): State<Arc<App>>) -> Response {
    let Some(login) = login_of(&app) else { return no_login() };
    redirect(login.begin("query").await)
}

/// `/login/callback`
async fn finish(State(app): State<Arc<App>>, headers: HeaderMap, params: Params) -> Response {
    let Some(login) = login_of(&app) else { return no_login() };
    match params.first("error") {
        "" => redirect(login.finish(&headers, params.first("state"), params.first("code")).await),
        error => {
            let why = format!("the OIDC provider has refused the login: {error} {}", params.first("error_description"));
            failure(StatusCode::FORBIDDEN, why.trim_end())
        }
    }
}

/// `/logout`
async fn end(State(app): State<Arc<App>>) -> Response {
    let Some(login) = login_of(&app) else { return no_login() };
    (cookies(login.end()), Html(LOGGED_OUT)).into_response()
}

fn login_of(app: &App) -> Option<Login> {
    app.config.access.as_ref()?.login()
}

fn no_login() -> Response {
    failure(StatusCode::NOT_FOUND, "there is no login: the access file lacks oidc.redirect_url")
}

/// `/status/user`
async fn user(request: Parts) -> Response {
    request.extensions.get::<Arc<User>>().map_or_else(|| success(Raw("null")), |user| success(&**user))
}

impl ToJson for User {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("name", &self.name);
            json.member("credentials", self.method.name());
            json.key("entries").open_array();
            for grant in self.grants() {
                json.object(|json| {
                    json.member("name", &grant.name);
                    match &grant.tenants {
                        Tenants::All => json.key("tenants").list(["*"]),
                        Tenants::Some(tenants) => json.key("tenants").list(tenants.iter().map(|it| it.as_str())),
                    }
                    json.key("rights").list(grant.rights.iter().map(|right| right.name()));
                    json.key("matchers").list(grant.matchers.iter().map(ToString::to_string));
                });
            }
            json.close_array();
        });
    }
}

//! Short links to the web pages: see `docs/formats/links.md`.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use sha2::{Digest, Sha256};
use stdx::{Classified, ErrorClass};

use super::PAGES;
use crate::answer::success;
use crate::app::App;
use crate::description::{Effect, Parameter};
use crate::error::{ApiError, ErrorKind, failure};
use crate::params::FormParams;
use crate::route::Route;

/// The maximum length of what a short link leads to.
pub const MAX_LINK_BYTES: usize = 32 << 10;
/// The number of bytes of the hash in an id.
const ID_BYTES: usize = 8;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::public("/api/v1/links", "Create a short link.")
            .post(create)
            .changing(Effect::ShortLinks)
            .parameters([Parameter::text("target", "A web page with its parameters.").required()])
            .returns_json("The path of the link."),
        // The id is a hash of the link, so it can't be guessed.
        Route::public("/s/{id}", "Follow a short link.").get(follow).also_unready().parameters([Parameter::ID]),
    ]
}

/// `POST /api/v1/links`
async fn create(State(app): State<Arc<App>>, FormParams(params): FormParams) -> Result<Response, ApiError> {
    let target = params.first("target");
    let id = id_of(target)?;
    app.backend.save_link(&id, target).await.map_err(|why| match why.class() {
        ErrorClass::Input => ApiError::bad_data(why),
        _ => ApiError::new(ErrorKind::Unavailable, why),
    })?;
    Ok(success(format!("s/{id}")))
}

/// `GET /s/{id}`
async fn follow(State(app): State<Arc<App>>, Path(id): Path<String>) -> Response {
    let is_id = id.len() == 2 * ID_BYTES && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    match if is_id { app.backend.link(&id).await } else { Ok(None) } {
        // A relative address also works behind a proxy that removes a prefix.
        Ok(Some(target)) if id_of(&target) == Ok(id) => {
            (StatusCode::FOUND, [(header::LOCATION, format!("../{target}"))]).into_response()
        }
        Ok(_) => failure(StatusCode::NOT_FOUND, "this short link does not exist"),
        Err(why) => failure(StatusCode::SERVICE_UNAVAILABLE, &why.to_string()),
    }
}

/// The id of a link. Links lead only to the pages of this server.
fn id_of(target: &str) -> Result<String, ApiError> {
    if target.len() > MAX_LINK_BYTES {
        return Err(ApiError::parameter("target", format!("it is longer than {MAX_LINK_BYTES} bytes")));
    }
    if !PAGES.contains(&target.split('?').next().unwrap_or_default())
        || !target.bytes().all(|byte| byte.is_ascii_graphic())
    {
        return Err(ApiError::parameter(
            "target",
            "it is not a page with encoded parameters, such as query?g0.expr=up",
        ));
    }
    Ok(Sha256::digest(target)[..ID_BYTES].iter().map(|byte| format!("{byte:02x}")).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_stable_and_only_for_pages() {
        assert_eq!(id_of("query?g0.expr=up").unwrap(), "d46eb5d3328565c4");
        for target in ["", "//localhost/", "query/../-/reload", "query?a\nb", &"query?".repeat(MAX_LINK_BYTES)] {
            assert!(id_of(target).is_err());
        }
    }
}

//! Parameters in a `multipart/form-data` body, which `curl --form` and JavaScript's `FormData` send.

use axum::body::Body;
use axum::extract::{FromRequest, Request};
use bytes::Bytes;
use futures::stream;
use http::header;

use super::{Params, read_body};
use crate::error::ApiError;

/// The parameters of endpoints that read them with Go's `FormValue`: those in the URL, then those of a `multipart/form-data` body.
/// Any other request has the same parameters as for [`Params`].
#[derive(Debug, Default)]
pub(crate) struct FormParams(pub(crate) Params);

impl<S: Sync> FromRequest<S> for FormParams {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        let content_type = request.headers().get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let Some(boundary) = content_type.and_then(|value| multer::parse_boundary(value).ok()) else {
            return Params::from_request(request, state).await.map(Self);
        };
        let (parts, body) = request.into_parts();
        let form = read_body(body).await?;
        let mut params = Params::from_request(Request::from_parts(parts, Body::empty()), state).await?;
        // As in Go, a body that can't be parsed has no values.
        params.pairs.extend(values(form, boundary).await.unwrap_or_default());
        Ok(Self(params))
    }
}

/// The fields that are no files.
async fn values(form: Bytes, boundary: String) -> Result<Vec<(String, String)>, multer::Error> {
    let mut form = multer::Multipart::new(stream::iter([Ok::<_, std::convert::Infallible>(form)]), boundary);
    let mut values = Vec::new();
    while let Some(field) = form.next_field().await? {
        let Some(name) = field.name().map(str::to_owned).filter(|_| field.file_name().is_none()) else { continue };
        values.push((name, String::from_utf8_lossy(&field.bytes().await?).into_owned()));
    }
    Ok(values)
}

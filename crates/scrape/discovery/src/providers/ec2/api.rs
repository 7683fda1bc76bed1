//! The query protocol of AWS: signed forms, and answers in XML.

use aws::AwsCredential;
use http::HeaderValue;
use http::header::CONTENT_TYPE;
use http_client::{HttpClient, Method, Request, Uri, parse_url};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::setting_or;
use crate::fetch::{TIMEOUT, encoded, fetch};

/// One service in one region.
pub(super) struct Api {
    client: HttpClient,
    service: &'static str,
    pub(super) region: String,
    uri: Uri,
}

/// A list in an answer.
#[derive(Default, Deserialize)]
pub(super) struct List<T> {
    #[serde(default = "Vec::new")]
    pub(super) item: Vec<T>,
}

/// A further field of a form.
pub(super) fn field(name: &str, value: &str) -> String {
    format!("&{name}={}", encoded(value))
}

impl Api {
    pub(super) fn new(client: HttpClient, service: &'static str, region: &str, endpoint: &str) -> Result<Self, String> {
        // Not AWS_ENDPOINT_URL, which names the store of the bucket.
        let url = setting_or(endpoint, &[&format!("AWS_ENDPOINT_URL_{}", service.to_uppercase())]);
        let url = url.unwrap_or_else(|| aws::endpoint(service, region));
        let uri = parse_url(&url).map_err(|error| format!("parse URL {url:?}: {error}"))?;
        Ok(Self { client, service, region: region.to_owned(), uri })
    }

    pub(super) async fn call<T: DeserializeOwned>(
        &self,
        (action, version): (&str, &str),
        fields: &str,
        credential: &AwsCredential,
    ) -> Result<T, String> {
        let request = self.signed(format!("Action={action}&Version={version}{fields}"), credential)?;
        let response = fetch(&self.client, request).await.map_err(|why| format!("{action}: {why}"))?;
        quick_xml::de::from_reader(&response.body[..]).map_err(|error| format!("{action}: decode response: {error}"))
    }

    fn signed(&self, form: String, credential: &AwsCredential) -> Result<Request, String> {
        let mut request =
            Request { method: Method::POST, body: form.into(), ..Request::get(self.uri.clone(), TIMEOUT) };
        request.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
        aws::sign(&mut request, credential, self.service, &self.region)?;
        Ok(request)
    }
}

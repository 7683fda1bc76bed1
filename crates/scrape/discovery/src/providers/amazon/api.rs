//! Signed requests to AWS, in its query protocol (forms and XML) and in its JSON protocol.

use cloud_auth::aws::{self, AwsCredential};
use http_client::rest::{CloudClient, FORM, RestError, encoded, from_json, get, header, post};
use http_client::{Request, Response};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::error::{BuildError, RefreshError};

/// The version of EC2's API.
const EC2_VERSION: &str = "2016-11-15";

/// One service in one region.
pub(crate) struct Api {
    client: CloudClient,
    service: &'static str,
    pub(crate) region: String,
    url: String,
}

/// A list in an answer.
#[derive(Default, Deserialize)]
pub(crate) struct List<T> {
    #[serde(default = "Vec::new")]
    pub(crate) item: Vec<T>,
}

/// A further field of a form.
pub(crate) fn field(name: &str, value: &str) -> String {
    format!("&{name}={}", encoded(value))
}

impl Api {
    pub(super) fn new(
        client: CloudClient,
        service: &'static str,
        region: &str,
        url: String,
    ) -> Result<Self, BuildError> {
        // An invalid URL is a mistake in the settings, not a failure of each refresh.
        get(&url)?;
        Ok(Self { client, service, region: region.to_owned(), url })
    }

    /// Calls an action of EC2, which has the query protocol.
    pub(crate) async fn call<T: DeserializeOwned>(
        &self,
        action: &str,
        fields: &str,
        credential: &AwsCredential,
    ) -> Result<T, RefreshError> {
        let request = post(&self.url, FORM, format!("Action={action}&Version={EC2_VERSION}{fields}"))?;
        let response = self.send(action, request, credential).await?;
        let output = quick_xml::de::from_reader(&response.body[..]);
        output.map_err(|error| RestError::Decode(error.into()).in_call(action).into())
    }

    /// Calls an action of the JSON protocol. `prefix` names the service and its version.
    pub(crate) async fn call_json(
        &self,
        prefix: &str,
        action: &str,
        input: &Value,
        credential: &AwsCredential,
    ) -> Result<Value, RefreshError> {
        let mut request = post(&self.url, "application/x-amz-json-1.1", input.to_string())?;
        request.headers.extend(header("x-amz-target", &format!("{prefix}.{action}"))?);
        let response = self.send(action, request, credential).await?;
        from_json(&response).map_err(|error| error.in_call(action).into())
    }

    async fn send(
        &self,
        action: &str,
        mut request: Request,
        credential: &AwsCredential,
    ) -> Result<Response, RefreshError> {
        aws::sign(&mut request, credential, self.service, &self.region)?;
        self.client.fetch(request).await.map_err(|error| error.in_call(action).into())
    }
}

//! Signed requests to AWS, in its query protocol (forms and XML) and in its JSON protocol.

use aws::AwsCredential;
use http_client::{Request, Response};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::cloud_client::{CloudClient, decode};
use crate::fetch::{FORM, encoded, failure, get, header, post};

/// The version of EC2's API.
pub(crate) const EC2_VERSION: &str = "2016-11-15";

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
    pub(super) fn new(client: CloudClient, service: &'static str, region: &str, url: String) -> Result<Self, String> {
        // An invalid URL is a mistake in the settings, not a failure of each refresh.
        get(&url)?;
        Ok(Self { client, service, region: region.to_owned(), url })
    }

    /// Calls an action of the query protocol.
    pub(crate) async fn call<T: DeserializeOwned>(
        &self,
        (action, version): (&str, &str),
        fields: &str,
        credential: &AwsCredential,
    ) -> Result<T, String> {
        let request = post(&self.url, FORM, format!("Action={action}&Version={version}{fields}"))?;
        let response = self.send(request, credential).await.map_err(|why| format!("{action}: {why}"))?;
        quick_xml::de::from_reader(&response.body[..]).map_err(|error| format!("{action}: decode response: {error}"))
    }

    /// Calls an action of the JSON protocol. `prefix` names the service and its version.
    pub(crate) async fn call_json(
        &self,
        (prefix, action): (&str, &str),
        input: &Value,
        credential: &AwsCredential,
    ) -> Result<Value, String> {
        let mut request = post(&self.url, "application/x-amz-json-1.1", input.to_string())?;
        request.headers.extend(header("x-amz-target", &format!("{prefix}.{action}"))?);
        let output = self.send(request, credential).await.and_then(|response| decode(&response));
        output.map_err(|why| format!("{action}: {why}"))
    }

    async fn send(&self, mut request: Request, credential: &AwsCredential) -> Result<Response, String> {
        aws::sign(&mut request, credential, self.service, &self.region)?;
        let response = self.client.send(request).await?;
        if response.status.is_success() { Ok(response) } else { Err(failure(&response)) }
    }
}

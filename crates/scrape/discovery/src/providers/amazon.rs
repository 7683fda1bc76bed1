//! What the mechanisms for AWS share: settings, credentials and signed requests.

mod api;

use cloud_auth::aws::{self, Credentials, Keys, Role};
use http_client::HttpClientConfig;

pub(super) use self::api::{Api, List, field};
use crate::discoverer::Context;
use crate::error::BuildError;
use crate::settings::{Secret, Settings};

/// How to reach AWS. An empty text is not set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct AwsConfig {
    /// The URL of the mechanism's own API, if it is not that of the region.
    pub(super) endpoint: String,
    /// The region, if it is not that of the environment.
    region: String,
    /// The ID of a fixed access key.
    access_key: String,
    /// The secret of that key.
    secret_key: Secret,
    /// A profile of the shared credentials file.
    profile: String,
    /// A role to assume.
    role_arn: String,
    /// The ID that the role's trust policy asks for.
    external_id: String,
    /// The HTTP client settings.
    client: HttpClientConfig,
}

impl AwsConfig {
    pub(super) fn read(settings: &dyn Settings) -> Self {
        let text = |key| settings.text(key).to_owned();
        Self {
            endpoint: text("endpoint"),
            region: text("region"),
            access_key: text("access_key"),
            secret_key: Secret(settings.secret("secret_key").to_owned()),
            profile: text("profile"),
            role_arn: text("role_arn"),
            external_id: text("external_id"),
            client: settings.client(),
        }
    }

    /// A client for a service. If `endpoint` is empty, its URL is that of the environment or of the region.
    pub(super) fn api(&self, service: &'static str, endpoint: &str, context: &Context) -> Result<Api, BuildError> {
        let region = aws::region(&self.region, &context.variables)?;
        // Not AWS_ENDPOINT_URL, which names the store of the bucket.
        let name = format!("AWS_ENDPOINT_URL_{}", service.to_uppercase());
        let url = if endpoint.is_empty() { context.variables.get(&name) } else { Some(endpoint) };
        let url = url.map_or_else(|| aws::endpoint(service, region), str::to_owned);
        Api::new(context.cloud_client(&self.client)?, service, region, url)
    }

    pub(super) fn credentials(&self, context: &Context) -> Result<Credentials, BuildError> {
        let region = aws::region(&self.region, &context.variables)?;
        let keys = Keys::find(&self.access_key, &self.secret_key.0, &self.profile, &context.variables);
        let role = Role {
            arn: self.role_arn.clone(),
            external_id: self.external_id.clone(),
            client: Some(context.cloud_client(&self.client)?),
            ..Role::default()
        };
        Ok(Credentials::new(region, keys, role, &context.environment()))
    }
}

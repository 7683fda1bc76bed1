//! Which environment variables contradict the settings of a bucket.
//!
//! The variables of a process are usually those of the cluster's store, but they may also complete the settings of a second one, for
//! example with a secret. So a variable is left out only if the settings choose something else for its purpose.

use std::collections::BTreeMap;

/// Values by the names that `object_store` prefers for them.
pub(crate) type Values = BTreeMap<String, String>;

/// What configures a bucket. An empty value counts as none.
pub(crate) struct Sources<'a> {
    /// The name of the bucket.
    pub(crate) bucket: &'a str,
    pub(crate) settings: Values,
    pub(crate) variables: Values,
}

const AWS_KEY_ID: &str = "aws_access_key_id";
const AWS_ENDPOINTS: [&str; 2] = ["aws_endpoint_url_s3", "aws_endpoint"];
const AWS_REGIONS: [&str; 2] = ["aws_region", "aws_default_region"];
const AWS_WEB_IDENTITY: [&str; 2] = ["aws_web_identity_token_file", "aws_role_arn"];
const AWS_KEYS: [&str; 3] = [AWS_KEY_ID, "aws_secret_access_key", "aws_session_token"];
const AWS_CONTAINER: [&str; 3] = [
    "aws_container_credentials_relative_uri",
    "aws_container_credentials_full_uri",
    "aws_container_authorization_token_file",
];
const AWS_ENCRYPTION: &str = "aws_server_side_encryption";
const AWS_KMS: [&str; 2] = ["aws_sse_kms_key_id", "aws_sse_bucket_key_enabled"];

/// The variables that contradict the settings of an S3 bucket.
pub(crate) fn aws(sources: &Sources<'_>) -> Vec<&'static str> {
    let mut contradicted = Vec::new();
    // Keys are preferred to every other login. A role without a token, or a token without a role, selects none.
    let has_web_identity = sources.sets(&AWS_WEB_IDENTITY) && AWS_WEB_IDENTITY.iter().all(|name| sources.has(name));
    let has_container = sources.sets(&AWS_CONTAINER);
    if sources.differs(AWS_KEY_ID) || has_web_identity || has_container || sources.sets(&["aws_profile"]) {
        contradicted.extend(AWS_KEYS);
    }
    if has_container {
        contradicted.extend(AWS_WEB_IDENTITY);
        contradicted.push(AWS_CONTAINER[0]);
    }
    if sources.sets(&AWS_KEYS) || has_web_identity || has_container || sources.sets(&["aws_profile"]) {
        contradicted.push("aws_skip_signature");
    }
    if sources.sets(&AWS_REGIONS) {
        contradicted.extend(AWS_REGIONS);
    }
    if sources.differs(AWS_ENCRYPTION) {
        contradicted.extend(AWS_KMS);
    }
    if AWS_ENDPOINTS.iter().any(|name| sources.settings.contains_key(*name)) {
        contradicted.extend(AWS_ENDPOINTS);
    }
    let Some(endpoint) = first(&sources.settings, &AWS_ENDPOINTS) else { return contradicted };
    contradicted.extend(plain_http(endpoint));
    // With this style, the endpoint itself must name the bucket.
    let bucket = sources.bucket;
    if !endpoint.contains(&format!("://{bucket}.")) && !endpoint.ends_with(&format!("/{bucket}")) {
        contradicted.push("aws_virtual_hosted_style_request");
    }
    let is_other_store = match first(&sources.variables, &AWS_ENDPOINTS) {
        Some(other) => other != endpoint,
        None => sources.differs(AWS_KEY_ID),
    };
    if is_other_store {
        contradicted.extend(["aws_s3_express", "aws_request_payer"]);
        // A key of the customer stays, because objects that were written with it can't be read without it.
        if !sources.has("aws_sse_customer_key_base64") && !sources.sets(&AWS_KMS) {
            contradicted.push(AWS_ENCRYPTION);
            contradicted.extend(AWS_KMS);
        }
    }
    contradicted
}

/// The variables that contradict the settings of a bucket of Google Cloud Storage.
pub(crate) fn google(sources: &Sources<'_>) -> Vec<&'static str> {
    const LOGINS: [&str; 4] = [
        "google_service_account",
        "google_service_account_key",
        "google_application_credentials",
        "google_bearer_token",
    ];
    let mut contradicted = Vec::from_iter(first(&sources.settings, &["google_base_url"]).and_then(plain_http));
    if sources.sets(&LOGINS) {
        contradicted.extend(LOGINS);
        contradicted.push("google_skip_signature");
    }
    contradicted
}

/// The variables that contradict the settings of a container of Azure.
pub(crate) fn azure(sources: &Sources<'_>) -> Vec<&'static str> {
    const ACCOUNT_KEY: &str = "azure_storage_account_key";
    const SIGNATURE: &str = "azure_storage_sas_key";
    const CLIENT_SECRET: &str = "azure_storage_client_secret";
    const TOKEN: &str = "azure_storage_token";
    const ENDPOINT: &str = "azure_storage_endpoint";
    const EMULATOR: &str = "azure_storage_use_emulator";
    const LOGINS: [&str; 7] = [
        TOKEN,
        ACCOUNT_KEY,
        SIGNATURE,
        CLIENT_SECRET,
        "azure_federated_token_file",
        "azure_fabric_session_token",
        "azure_client_certificate_path",
    ];
    let mut contradicted = Vec::new();
    if sources.sets(&LOGINS) || first(&sources.settings, &["azure_use_azure_cli"]) == Some("true") {
        contradicted.extend(LOGINS);
        contradicted.extend(["azure_use_azure_cli", "azure_credential_type", "azure_skip_signature"]);
    }
    if sources.differs("azure_storage_account_name") {
        contradicted.extend([ACCOUNT_KEY, SIGNATURE, ENDPOINT]);
    }
    if sources.differs("azure_storage_client_id") {
        contradicted.extend([TOKEN, ACCOUNT_KEY, CLIENT_SECRET]);
    }
    if let Some(endpoint) = first(&sources.settings, &[ENDPOINT]) {
        contradicted.push(EMULATOR);
        contradicted.extend(plain_http(endpoint));
    }
    contradicted
}

impl Sources<'_> {
    /// Whether the settings have one of these values.
    fn sets(&self, names: &[&str]) -> bool {
        first(&self.settings, names).is_some()
    }

    /// Whether the settings or the variables have a value.
    fn has(&self, name: &str) -> bool {
        self.sets(&[name]) || first(&self.variables, &[name]).is_some()
    }

    /// Whether both have a value, and not the same one.
    fn differs(&self, name: &str) -> bool {
        first(&self.settings, &[name]).zip(first(&self.variables, &[name])).is_some_and(|(own, other)| own != other)
    }
}

/// The first of some values that is set, without the final slash of a URL.
fn first<'a>(values: &'a Values, names: &[&str]) -> Option<&'a str> {
    names.iter().filter_map(|name| values.get(*name)).map(|value| value.trim_end_matches('/')).find(|it| !it.is_empty())
}

/// The variable that could forbid an endpoint.
fn plain_http(endpoint: &str) -> Option<&'static str> {
    endpoint.starts_with("http://").then_some("allow_http")
}

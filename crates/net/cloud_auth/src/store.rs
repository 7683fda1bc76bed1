//! Credentials for the clients of `object_store`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use object_store::CredentialProvider;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, AzureCredential, MicrosoftAzureBuilder};
use object_store::gcp::{GcpCredential, GoogleCloudStorageBuilder};

use crate::aws::{AwsCredential, Credentials, Keys, Role};
use crate::azure::{Certificate, Identity, PUBLIC_AUTHORITY, Proof};
use crate::environment::given;
use crate::{AuthError, Environment, Tokens, google};

/// `object_store` finds credentials only for a store, which needs the name of a bucket. No request is made to it.
pub(crate) const NO_BUCKET: &str = "unused";
/// The region that `object_store` assumes.
const DEFAULT_REGION: &str = "us-east-1";
const STORAGE_SCOPE: &str = "https://storage.azure.com/.default";

const PROFILE: &str = "aws_profile";
const ROLE: &str = "aws_assume_role_arn";
const EXTERNAL_ID: &str = "aws_external_id";
const CERTIFICATE: &str = "azure_client_certificate_path";

/// Adds the logins that `object_store` lacks to its builders, and leaves a builder as it is if none is selected.
pub struct StoreLogins {
    settings: BTreeMap<String, String>,
    environment: Environment,
}

impl StoreLogins {
    /// The logins that the settings of a bucket select.
    pub fn new(settings: &BTreeMap<String, String>, environment: Environment) -> Self {
        let settings = settings.iter().map(|(name, value)| (name.to_ascii_lowercase(), value.clone())).collect();
        Self { settings, environment }
    }

    /// Whether a setting is for these logins, and so unknown to `object_store`.
    pub fn has_setting(name: &str) -> bool {
        [PROFILE, ROLE, EXTERNAL_ID, CERTIFICATE].iter().any(|own| own.eq_ignore_ascii_case(name))
    }

    /// Adds a profile, and a role that is assumed with it or with the credentials of `builder`.
    ///
    /// # Errors
    /// If the settings of `builder` are invalid.
    pub fn aws(&self, mut builder: AmazonS3Builder) -> object_store::Result<AmazonS3Builder> {
        let region = builder.get_config_value(&AmazonS3ConfigKey::Region);
        // `object_store` knows only the domain of the other regions.
        if let Some(region) = region.as_ref().filter(|region| region.starts_with("cn-"))
            && builder.get_config_value(&AmazonS3ConfigKey::StsEndpoint).is_none()
        {
            builder =
                builder.with_config(AmazonS3ConfigKey::StsEndpoint, format!("https://sts.{region}.amazonaws.com.cn"));
        }
        let keys = match self.setting(PROFILE).or_else(|| self.profile_of_variable(&builder)) {
            Some(profile) => Keys::of_profile(profile),
            None if self.setting(ROLE).is_some() => Keys::of_store(builder.clone().build()?.credentials().clone()),
            None => return Ok(builder),
        };
        let text = |name| self.setting(name).unwrap_or_default().to_owned();
        let role = Role { arn: text(ROLE), external_id: text(EXTERNAL_ID), ..Role::default() };
        let mut environment = self.environment.clone();
        if let Some(url) = builder.get_config_value(&AmazonS3ConfigKey::StsEndpoint) {
            environment.variables.set("AWS_ENDPOINT_URL_STS", &url);
        }
        let credentials = Credentials::new(region.as_deref().unwrap_or(DEFAULT_REGION), keys, role, &environment);
        Ok(builder.with_credentials(Arc::new(credentials)))
    }

    /// Adds the certificate of an application.
    ///
    /// # Errors
    /// If `builder` lacks the IDs of the application.
    pub fn azure(&self, builder: MicrosoftAzureBuilder) -> object_store::Result<MicrosoftAzureBuilder> {
        let Some(path) = self.setting(CERTIFICATE) else { return Ok(builder) };
        let require = |key, name| builder.get_config_value(&key).ok_or(AuthError::Unset(name));
        let identity = Identity::Application {
            tenant: require(AzureConfigKey::AuthorityId, "azure_tenant_id")?,
            client: require(AzureConfigKey::ClientId, "azure_client_id")?,
            proof: Proof::Certificate(Certificate::in_file(path, &self.environment.variables)),
        };
        let authority = builder.get_config_value(&AzureConfigKey::AuthorityHost);
        let tokens =
            identity.tokens(authority.as_deref().unwrap_or(PUBLIC_AUTHORITY), STORAGE_SCOPE, &self.environment);
        Ok(builder.with_credentials(Arc::new(Bearer { tokens, credential: AzureCredential::BearerToken })))
    }

    /// Adds external and impersonated accounts. An invalid one fails its first request, not this call.
    pub fn google(&self, builder: GoogleCloudStorageBuilder) -> object_store::Result<GoogleCloudStorageBuilder> {
        let Some(tokens) = google::delegated_tokens(&builder, &self.environment) else { return Ok(builder) };
        Ok(builder.with_credentials(Arc::new(Bearer { tokens, credential: |bearer| GcpCredential { bearer } })))
    }

    /// `AWS_PROFILE`, unless the bucket has other credentials. If that profile has no keys, it is meant for something else.
    fn profile_of_variable(&self, builder: &AmazonS3Builder) -> Option<&str> {
        use AmazonS3ConfigKey::{
            AccessKeyId, ContainerCredentialsFullUri, ContainerCredentialsRelativeUri, WebIdentityTokenFile,
        };
        let others = [AccessKeyId, WebIdentityTokenFile, ContainerCredentialsRelativeUri, ContainerCredentialsFullUri];
        let variables = &self.environment.variables;
        let profile =
            variables.get("AWS_PROFILE").filter(|_| others.iter().all(|it| builder.get_config_value(it).is_none()))?;
        let file = std::fs::read(crate::aws::credentials_path(variables)).ok()?;
        crate::aws::of_profile(&stdx::decode_text(&file).ok()?, profile).map(|_| profile)
    }

    fn setting(&self, name: &str) -> Option<&str> {
        given(self.settings.get(name)?)
    }
}

/// Installs the crypto provider of rustls that the HTTP client of `object_store` needs, unless the process has one.
pub fn install_crypto() {
    drop(rustls::crypto::aws_lc_rs::default_provider().install_default());
}

/// Provides tokens as the credentials `C` of a store.
struct Bearer<C> {
    tokens: Tokens,
    credential: fn(String) -> C,
}

#[async_trait]
impl<C> CredentialProvider for Bearer<C> {
    type Credential = C;

    async fn get_credential(&self) -> object_store::Result<Arc<C>> {
        let token = self.tokens.current().await?;
        Ok(Arc::new((self.credential)(token)))
    }
}

impl<C> fmt::Debug for Bearer<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bearer").finish_non_exhaustive()
    }
}

#[async_trait]
impl CredentialProvider for Credentials {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        Ok(self.current().await?)
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").field("region", &self.region()).finish_non_exhaustive()
    }
}

impl From<AuthError> for object_store::Error {
    fn from(error: AuthError) -> Self {
        Self::Generic { store: "credentials", source: Box::new(error) }
    }
}

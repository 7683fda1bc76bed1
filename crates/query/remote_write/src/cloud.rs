//! Authentication for the managed services of AWS, Azure and Google.
//!
//! Credentials are looked up when the first request needs them, so that missing ones delay samples but do not stop the process.

use std::time::Duration;

use cloud_auth::aws::{self, Credentials, Keys, Role};
use cloud_auth::azure::{self, Certificate, Identity, Proof};
use cloud_auth::{AuthError, Environment, Tokens, Variables, google};
use config::azure_ad::AzureAd;
use config::remote_write::RemoteWrite;
use config::sigv4::SigV4;
use http_client::Request;
use tokio::sync::OnceCell;

use crate::error::SendError;

/// The duration of a session with a role: the shortest that AWS allows.
const SESSION: Duration = Duration::from_secs(900);

/// Adds the credentials of a cloud to the requests of one endpoint.
pub(crate) struct Cloud {
    environment: Environment,
    credentials: OnceCell<Credentials>,
    tokens: OnceCell<Tokens>,
}

impl Cloud {
    pub(crate) fn new(environment: Environment) -> Self {
        Self { environment, credentials: OnceCell::new(), tokens: OnceCell::new() }
    }

    /// Adds credentials to a request that is otherwise complete, if `remote` has the settings of a cloud.
    pub(crate) async fn authorize(&self, remote: &RemoteWrite, request: &mut Request) -> Result<(), SendError> {
        if let Some(settings) = &remote.sigv4 {
            self.sign(settings, request).await.map_err(SendError::SigV4)
        } else if let Some(settings) = &remote.azuread {
            self.add_token(|| azure_tokens(settings, &self.environment), request).await.map_err(SendError::AzureAd)
        } else if let Some(settings) = &remote.google_iam {
            let find = || google::platform_tokens(&settings.credentials_file, &self.environment);
            self.add_token(find, request).await.map_err(SendError::GoogleIam)
        } else {
            Ok(())
        }
    }

    async fn sign(&self, settings: &SigV4, request: &mut Request) -> Result<(), AuthError> {
        let find = || async { aws_credentials(settings, &self.environment) };
        let credentials = self.credentials.get_or_try_init(find).await?;
        let service = if settings.service_name.is_empty() { "aps" } else { &settings.service_name };
        aws::sign(request, &*credentials.current().await?, service, credentials.region())
    }

    async fn add_token(
        &self,
        find: impl FnOnce() -> Result<Tokens, AuthError>,
        request: &mut Request,
    ) -> Result<(), AuthError> {
        let tokens = self.tokens.get_or_try_init(|| async { find() }).await?;
        request.headers.extend(tokens.headers().await?);
        Ok(())
    }
}

fn aws_credentials(settings: &SigV4, environment: &Environment) -> Result<Credentials, AuthError> {
    let variables = &environment.variables;
    let keys = Keys::find(&settings.access_key, settings.secret_key.reveal(), &settings.profile, variables);
    let role = Role {
        arn: settings.role_arn.clone(),
        external_id: settings.external_id.clone(),
        session_name: settings.session_name.clone(),
        session_duration: Some(SESSION),
        tags: settings.tags.clone(),
        uses_fips: settings.use_fips_sts_endpoint,
        client: None,
    };
    Ok(Credentials::new(aws::region(&settings.region, variables)?, keys, role, environment))
}

/// Tokens for Azure Monitor.
fn azure_tokens(settings: &AzureAd, environment: &Environment) -> Result<Tokens, AuthError> {
    let (authority, scope) = match settings.cloud.as_str() {
        "AzureChina" => (azure::CHINA_AUTHORITY, "https://monitor.azure.cn//.default"),
        "AzureGovernment" => (azure::GOVERNMENT_AUTHORITY, "https://monitor.azure.us//.default"),
        _ => (azure::PUBLIC_AUTHORITY, "https://monitor.azure.com//.default"),
    };
    let authority = environment.variables.get("AZURE_AUTHORITY_HOST").unwrap_or(authority);
    let scope = if settings.scope.is_empty() { scope } else { &settings.scope };
    Ok(azure_identity(settings, &environment.variables)?.tokens(authority, scope, environment))
}

fn azure_identity(settings: &AzureAd, variables: &Variables) -> Result<Identity, AuthError> {
    if let Some(managed) = &settings.managed_identity {
        return Ok(Identity::Managed(managed.client_id.clone()));
    }
    if let Some(workload) = &settings.workload_identity {
        let proof = Proof::TokenFile(workload.token_file_path.clone());
        return Ok(Identity::application(&workload.tenant_id, &workload.client_id, proof));
    }
    if let Some(oauth) = &settings.oauth {
        let proof = Proof::Secret(oauth.client_secret.reveal().to_owned());
        return Ok(Identity::application(&oauth.tenant_id, &oauth.client_id, proof));
    }
    if let Some(own) = &settings.certificate {
        let proof = Proof::Certificate(Certificate {
            path: own.certificate_path.clone(),
            key_path: own.certificate_key_path.clone(),
            sends_chain: own.send_certificate_chain,
        });
        return Ok(Identity::application(&own.tenant_id, &own.client_id, proof));
    }
    let sdk = settings.sdk.as_ref().ok_or(AuthError::Unset("the method of authentication"))?;
    let client = variables.get("AZURE_CLIENT_ID").unwrap_or_default();
    // Variables for a certificate or a user may be meant for discovery or another program, so they do not replace the managed identity.
    let proof = match (variables.get("AZURE_CLIENT_SECRET"), variables.get("AZURE_FEDERATED_TOKEN_FILE")) {
        (Some(secret), _) => Proof::Secret(secret.to_owned()),
        (None, Some(path)) => Proof::TokenFile(path.to_owned()),
        (None, None) => return Ok(Identity::Managed(client.to_owned())),
    };
    let tenant = match sdk.tenant_id.as_str() {
        "" => variables.get("AZURE_TENANT_ID").ok_or(AuthError::Unset("sdk.tenant_id or AZURE_TENANT_ID"))?,
        tenant => tenant,
    };
    Ok(Identity::application(tenant, client, proof))
}

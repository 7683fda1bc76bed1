//! Tokens of Microsoft Entra ID for Azure Resource Manager.

use http::HeaderMap;

use super::AzureConfig;
use super::api::Cloud;
use crate::fetch::{encoded, form, header};
use crate::token::{Token, TokenServices, read_file};
use crate::variables::Variables;

/// The metadata service of a virtual machine.
const METADATA_URL: &str = "http://169.254.169.254";

/// For whom tokens are requested.
pub(super) enum Identity {
    /// An application with a secret.
    Secret { tenant: String, client: String, secret: String },
    /// An application that trusts the token in a file.
    Workload { tenant: String, client: String, path: String },
    /// A managed identity; that of the machine if `client` is empty.
    Managed { client: String, service: IdentityService },
}

/// The local service that has the tokens of managed identities.
pub(super) struct IdentityService {
    url: String,
    version: &'static str,
    headers: HeaderMap,
}

impl Identity {
    /// The identity that `authentication_method` selects.
    pub(super) fn find(config: &AzureConfig, variables: &Variables) -> Result<Self, String> {
        let tenant = config.tenant_id.clone();
        let client = config.client_id.clone();
        let found = match config.authentication_method.as_str() {
            "ManagedIdentity" => Self::managed(&client, variables),
            "WorkloadIdentity" => Self::workload("", variables),
            "SDK" => Self::of_environment(&tenant, variables),
            _ => Ok(Self::Secret { tenant, client, secret: config.client_secret.0.clone() }),
        };
        found.map_err(|why| format!("authentication_method {}: {why}", config.authentication_method))
    }

    /// The first identity that the environment has, in the order of `DefaultAzureCredential` in Azure's SDKs.
    fn of_environment(tenant: &str, variables: &Variables) -> Result<Self, String> {
        let is_set = |name| variables.get(name).is_some();
        let is_application = is_set("AZURE_TENANT_ID") && is_set("AZURE_CLIENT_ID");
        let proofs = ["AZURE_CLIENT_SECRET", "AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_USERNAME"];
        let managed = || Self::managed(variables.get("AZURE_CLIENT_ID").unwrap_or_default(), variables);
        let selected = variables.get("AZURE_TOKEN_CREDENTIALS").unwrap_or("prod");
        match selected.to_ascii_lowercase().as_str() {
            "prod" if is_application && proofs.into_iter().any(is_set) => Self::secret(variables),
            "prod" if is_set("AZURE_FEDERATED_TOKEN_FILE") => Self::workload(tenant, variables),
            "prod" | "managedidentitycredential" => managed(),
            "environmentcredential" => Self::secret(variables),
            "workloadidentitycredential" => Self::workload(tenant, variables),
            _ => Err(format!("AZURE_TOKEN_CREDENTIALS={selected} is not supported")),
        }
    }

    fn secret(variables: &Variables) -> Result<Self, String> {
        if variables.get("AZURE_CLIENT_SECRET").is_none() {
            refuse(variables, &[("AZURE_CLIENT_CERTIFICATE_PATH", "a certificate"), ("AZURE_USERNAME", "a password")])?;
        }
        Ok(Self::Secret {
            tenant: require(variables, "AZURE_TENANT_ID")?,
            client: require(variables, "AZURE_CLIENT_ID")?,
            secret: require(variables, "AZURE_CLIENT_SECRET")?,
        })
    }

    fn workload(tenant: &str, variables: &Variables) -> Result<Self, String> {
        Ok(Self::Workload {
            tenant: if tenant.is_empty() { require(variables, "AZURE_TENANT_ID")? } else { tenant.to_owned() },
            client: require(variables, "AZURE_CLIENT_ID")?,
            path: require(variables, "AZURE_FEDERATED_TOKEN_FILE")?,
        })
    }

    fn managed(client: &str, variables: &Variables) -> Result<Self, String> {
        refuse(variables, &[("IDENTITY_SERVER_THUMBPRINT", "Service Fabric")])?;
        let service = match (variables.get("IDENTITY_ENDPOINT"), variables.get("IDENTITY_HEADER")) {
            // App Service and Container Apps.
            (Some(url), Some(secret)) => IdentityService {
                url: url.to_owned(),
                version: "2019-08-01",
                headers: header("x-identity-header", secret)?,
            },
            _ => {
                refuse(variables, &[("MSI_ENDPOINT", "Cloud Shell or Azure ML"), ("IMDS_ENDPOINT", "Azure Arc")])?;
                let host = variables.get("AZURE_POD_IDENTITY_AUTHORITY_HOST").unwrap_or(METADATA_URL);
                let url = format!("{}/metadata/identity/oauth2/token", host.trim_end_matches('/'));
                IdentityService { url, version: "2018-02-01", headers: header("metadata", "true")? }
            }
        };
        Ok(Self::Managed { client: client.to_owned(), service })
    }

    pub(super) async fn token(&self, cloud: &Cloud, services: &TokenServices) -> Result<Token, String> {
        let scope = format!("{}/.default", cloud.audience);
        let url = |tenant: &str| format!("{}/{}/oauth2/v2.0/token", cloud.authority, encoded(tenant));
        let grant = ("grant_type", "client_credentials");
        let scope = ("scope", scope.as_str());
        match self {
            Self::Secret { tenant, client, secret } => {
                services.grant(&url(tenant), &[grant, scope, ("client_id", client), ("client_secret", secret)]).await
            }
            Self::Workload { tenant, client, path } => {
                let kind = ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer");
                let assertion = read_file(path).await?;
                let form = [grant, scope, ("client_id", client), kind, ("client_assertion", &assertion)];
                services.grant(&url(tenant), &form).await
            }
            Self::Managed { client, service } => {
                let query =
                    form(&[("api-version", service.version), ("resource", cloud.audience), ("client_id", client)]);
                let response = services.local.get(&format!("{}?{query}", service.url), &service.headers).await;
                Token::read(&response.map_err(|why| {
                    format!("managed identity (Azure Arc and logins of the Azure CLI are not supported): {why}")
                })?)
            }
        }
    }
}

fn require(variables: &Variables, name: &str) -> Result<String, String> {
    variables.get(name).map(str::to_owned).ok_or_else(|| format!("{name} is not set"))
}

/// Fails if one of these variables is set. Each comes with the kind of authentication that it selects.
fn refuse(variables: &Variables, unsupported: &[(&str, &str)]) -> Result<(), String> {
    match unsupported.iter().find(|(name, _)| variables.get(name).is_some()) {
        Some((name, kind)) => Err(format!("{name} is set, but authentication with {kind} is not supported")),
        None => Ok(()),
    }
}

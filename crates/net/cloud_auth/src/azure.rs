//! Tokens of Microsoft Entra ID.

mod certificate;

use async_trait::async_trait;
use http_client::rest::{encoded, form, header};

pub use self::certificate::Certificate;
use crate::environment::read_file;
use crate::token::{Token, TokenSource, grant, local_token};
use crate::{AuthError, Environment, Tokens, Variables};

/// The URL of Entra ID in the public cloud.
pub const PUBLIC_AUTHORITY: &str = "https://login.microsoftonline.com";
/// The URL of Entra ID in China.
pub const CHINA_AUTHORITY: &str = "https://login.chinacloudapi.cn";
/// The URL of Entra ID for the US government.
pub const GOVERNMENT_AUTHORITY: &str = "https://login.microsoftonline.us";
/// The metadata service of a virtual machine.
const METADATA_URL: &str = "http://169.254.169.254";
const JWT_BEARER: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

/// For whom tokens are requested.
pub enum Identity {
    /// The managed identity with this client ID; that of the machine if it is empty.
    Managed(String),
    /// A registered application.
    Application {
        /// The ID of its tenant.
        tenant: String,
        /// Its client ID.
        client: String,
        /// How it authenticates.
        proof: Proof,
    },
}

/// How an application authenticates.
pub enum Proof {
    /// With this client secret.
    Secret(String),
    /// With the federated token in this file, as a workload identity.
    TokenFile(String),
    /// With the key of a certificate.
    Certificate(Certificate),
}

impl Identity {
    /// An application with these IDs.
    pub fn application(tenant: &str, client: &str, proof: Proof) -> Self {
        Self::Application { tenant: tenant.to_owned(), client: client.to_owned(), proof }
    }

    /// The identity that `AZURE_TOKEN_CREDENTIALS` selects, by default that of [`Self::of_environment`].
    ///
    /// # Errors
    /// If a variable is missing, or selects what is not supported.
    pub fn selected(workload_tenant: &str, variables: &Variables) -> Result<Self, AuthError> {
        let selected = variables.get("AZURE_TOKEN_CREDENTIALS").unwrap_or("prod");
        match selected.to_ascii_lowercase().as_str() {
            "prod" => Self::of_environment(workload_tenant, variables),
            "managedidentitycredential" => Ok(Self::managed(variables)),
            "environmentcredential" => Self::service_principal(variables),
            "workloadidentitycredential" => Self::workload(workload_tenant, variables),
            _ => Err(AuthError::UnsupportedSelection(selected.to_owned())),
        }
    }

    /// The first that the environment has of: a client secret, a workload identity, a certificate, a managed identity.
    ///
    /// # Errors
    /// If a variable is missing, or selects what is not supported.
    pub fn of_environment(workload_tenant: &str, variables: &Variables) -> Result<Self, AuthError> {
        let is_set = |name| variables.get(name).is_some();
        let is_application = is_set("AZURE_TENANT_ID") && is_set("AZURE_CLIENT_ID");
        if is_application && is_set("AZURE_CLIENT_SECRET") {
            return Self::service_principal(variables);
        }
        if is_set("AZURE_FEDERATED_TOKEN_FILE") {
            return Self::workload(workload_tenant, variables);
        }
        if is_application && (is_set("AZURE_CLIENT_CERTIFICATE_PATH") || is_set("AZURE_USERNAME")) {
            return Self::service_principal(variables);
        }
        Ok(Self::managed(variables))
    }

    /// The workload identity of the environment, in `tenant` unless that is empty.
    ///
    /// # Errors
    /// If a variable is missing.
    pub fn workload(tenant: &str, variables: &Variables) -> Result<Self, AuthError> {
        Ok(Self::Application {
            tenant: if tenant.is_empty() { variables.require("AZURE_TENANT_ID")? } else { tenant.to_owned() },
            client: variables.require("AZURE_CLIENT_ID")?,
            proof: Proof::TokenFile(variables.require("AZURE_FEDERATED_TOKEN_FILE")?),
        })
    }

    fn managed(variables: &Variables) -> Self {
        Self::Managed(variables.get("AZURE_CLIENT_ID").unwrap_or_default().to_owned())
    }

    fn service_principal(variables: &Variables) -> Result<Self, AuthError> {
        let tenant = variables.require("AZURE_TENANT_ID")?;
        let client = variables.require("AZURE_CLIENT_ID")?;
        let proof = if let Some(secret) = variables.get("AZURE_CLIENT_SECRET") {
            Proof::Secret(secret.to_owned())
        } else if let Some(path) = variables.get("AZURE_CLIENT_CERTIFICATE_PATH") {
            Proof::Certificate(Certificate::in_file(path, variables))
        } else {
            refuse(variables, "AZURE_USERNAME", "a password")?;
            return Err(AuthError::Unset("AZURE_CLIENT_SECRET"));
        };
        Ok(Self::Application { tenant, client, proof })
    }

    /// Refuses a managed identity on a platform whose token service is not supported. Without this check, its tokens are requested
    /// from the metadata service of the machine.
    ///
    /// # Errors
    /// [`AuthError::UnsupportedMethod`].
    pub fn check_platform(&self, variables: &Variables) -> Result<(), AuthError> {
        if matches!(self, Self::Managed(_)) && app_service(variables).is_none() {
            refuse(variables, "IDENTITY_SERVER_THUMBPRINT", "Service Fabric")?;
            refuse(variables, "MSI_ENDPOINT", "Cloud Shell or Azure ML")?;
            refuse(variables, "IMDS_ENDPOINT", "Azure Arc")?;
        }
        Ok(())
    }

    /// Tokens for `scope`, which is a resource followed by `/.default`. An application requests them from `authority`.
    pub fn tokens(self, authority: &str, scope: &str, environment: &Environment) -> Tokens {
        let login =
            Login { identity: self, authority: authority.trim_end_matches('/').to_owned(), scope: scope.to_owned() };
        Tokens::new(Box::new(login), environment)
    }
}

struct Login {
    identity: Identity,
    authority: String,
    scope: String,
}

#[async_trait]
impl TokenSource for Login {
    async fn request(&self, environment: &Environment) -> Result<Token, AuthError> {
        match &self.identity {
            Identity::Managed(client) => {
                managed_token(client, self.scope.trim_end_matches("/.default"), environment).await
            }
            Identity::Application { tenant, client, proof } => {
                let url = format!("{}/{}/oauth2/v2.0/token", self.authority, encoded(tenant));
                let secret = match proof {
                    Proof::Secret(secret) => secret.clone(),
                    Proof::TokenFile(path) => read_file(path).await?,
                    Proof::Certificate(own) => own.assertion(client, &url, environment.clock.wall_ms() / 1000).await?,
                };
                let mut fields =
                    vec![("grant_type", "client_credentials"), ("scope", &self.scope), ("client_id", client)];
                match proof {
                    Proof::Secret(_) => fields.push(("client_secret", &secret)),
                    _ => fields.extend([("client_assertion_type", JWT_BEARER), ("client_assertion", &secret)]),
                }
                grant(environment, &url, &fields).await
            }
        }
    }
}

async fn managed_token(client: &str, resource: &str, environment: &Environment) -> Result<Token, AuthError> {
    let query = form(&[("resource", resource), ("client_id", client)]);
    let token = if let Some((url, secret)) = app_service(&environment.variables) {
        let url = format!("{url}?api-version=2019-08-01&{query}");
        local_token(environment, &url, &header("x-identity-header", secret)?).await
    } else {
        let host = environment.variables.get("AZURE_POD_IDENTITY_AUTHORITY_HOST").unwrap_or(METADATA_URL);
        let url =
            format!("{}/metadata/identity/oauth2/token?api-version=2018-02-01&{query}", host.trim_end_matches('/'));
        local_token(environment, &url, &header("metadata", "true")?).await
    };
    token.map_err(|error| error.in_step("managed identity (Azure Arc and logins of the Azure CLI are not supported)"))
}

/// The URL and the secret of the token service in App Service and Container Apps.
fn app_service(variables: &Variables) -> Option<(&str, &str)> {
    // Service Fabric sets the same variables for another protocol.
    if variables.get("IDENTITY_SERVER_THUMBPRINT").is_some() {
        return None;
    }
    variables.get("IDENTITY_ENDPOINT").zip(variables.get("IDENTITY_HEADER"))
}

/// Fails if the variable `name`, which selects `method`, is set.
fn refuse(variables: &Variables, name: &'static str, method: &'static str) -> Result<(), AuthError> {
    match variables.get(name) {
        Some(_) => Err(AuthError::UnsupportedMethod(name, method)),
        None => Ok(()),
    }
}

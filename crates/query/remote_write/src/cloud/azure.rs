//! `azuread`: tokens of Microsoft Entra ID for Azure Monitor.

use std::time::Duration;

use config::azure_ad::{AzureAd, Certificate};
use http::HeaderValue;
use serde_json::Value;

use super::{Context, Expiring, azure_assertion, encode_form, fetch, get, post_form, read_file};

/// Where a virtual machine gets tokens for its managed identities.
const INSTANCE_TOKENS: &str = "http://169.254.169.254/metadata/identity/oauth2/token";
const JWT_BEARER: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

pub(super) struct Tokens {
    settings: AzureAd,
    token: Expiring<String>,
}

/// For whom a token is requested.
enum Identity {
    /// A managed identity: without a client id, that of the machine.
    Managed {
        client: String,
    },
    Application {
        tenant: String,
        client: String,
        proof: Proof,
    },
}

enum Proof {
    Secret(String),
    TokenFile(String),
    Certificate(Box<Certificate>),
}

impl Tokens {
    pub(super) fn new(settings: AzureAd) -> Self {
        Self { settings, token: Expiring::new() }
    }

    pub(super) async fn get(&self, context: &Context) -> Result<String, String> {
        self.token.get(&context.clock, self.request(context)).await
    }

    fn identity(&self, context: &Context) -> Result<Identity, String> {
        let settings = &self.settings;
        let variable = context.variable;
        let application = |tenant: &str, client: &str, proof| Identity::Application {
            tenant: tenant.into(),
            client: client.into(),
            proof,
        };
        if let Some(managed) = &settings.managed_identity {
            return Ok(Identity::Managed { client: managed.client_id.clone() });
        }
        if let Some(workload) = &settings.workload_identity {
            return Ok(application(
                &workload.tenant_id,
                &workload.client_id,
                Proof::TokenFile(workload.token_file_path.clone()),
            ));
        }
        if let Some(oauth) = &settings.oauth {
            return Ok(application(
                &oauth.tenant_id,
                &oauth.client_id,
                Proof::Secret(oauth.client_secret.reveal().to_owned()),
            ));
        }
        if let Some(own) = &settings.certificate {
            return Ok(application(&own.tenant_id, &own.client_id, Proof::Certificate(Box::new(own.clone()))));
        }
        let sdk = settings.sdk.as_ref().ok_or("no method of authentication is set")?;
        let client = variable("AZURE_CLIENT_ID").unwrap_or_default();
        let secret = variable("AZURE_CLIENT_SECRET").map(Proof::Secret);
        let Some(proof) = secret.or_else(|| variable("AZURE_FEDERATED_TOKEN_FILE").map(Proof::TokenFile)) else {
            return Ok(Identity::Managed { client });
        };
        let tenant = Some(sdk.tenant_id.clone()).filter(|id| !id.is_empty()).or_else(|| variable("AZURE_TENANT_ID"));
        Ok(application(&tenant.ok_or("neither sdk.tenant_id nor AZURE_TENANT_ID is set")?, &client, proof))
    }

    async fn request(&self, context: &Context) -> Result<(String, Duration), String> {
        let (authority, audience) = match self.settings.cloud.as_str() {
            "AzureChina" => ("https://login.chinacloudapi.cn", "https://monitor.azure.cn//.default"),
            "AzureGovernment" => ("https://login.microsoftonline.us", "https://monitor.azure.us//.default"),
            _ => ("https://login.microsoftonline.com", "https://monitor.azure.com//.default"),
        };
        let scope = if self.settings.scope.is_empty() { audience } else { &self.settings.scope };
        let body = match self.identity(context)? {
            Identity::Managed { client } => {
                let mut query = vec![("api-version", "2018-02-01"), ("resource", scope.trim_end_matches("/.default"))];
                query.extend((!client.is_empty()).then_some(("client_id", client.as_str())));
                let mut request = get(&format!("{INSTANCE_TOKENS}?{}", encode_form(&query)))?;
                request.headers.insert("metadata", HeaderValue::from_static("true"));
                fetch(&context.direct, request).await?
            }
            Identity::Application { tenant, client, proof } => {
                let mut form =
                    vec![("grant_type", "client_credentials".into()), ("client_id", client), ("scope", scope.into())];
                let authority = (context.variable)("AZURE_AUTHORITY_HOST").unwrap_or_else(|| authority.to_owned());
                let url = format!("{}/{tenant}/oauth2/v2.0/token", authority.trim_end_matches('/'));
                let assertion = |token| [("client_assertion_type", JWT_BEARER.to_owned()), ("client_assertion", token)];
                match proof {
                    Proof::Secret(secret) => form.push(("client_secret", secret)),
                    Proof::TokenFile(path) => form.extend(assertion(read_file(&path).await?.trim().into())),
                    Proof::Certificate(own) => {
                        form.extend(assertion(azure_assertion::sign(&own, &url, context.clock.wall_ms() / 1000).await?))
                    }
                }
                fetch(&context.client, post_form(&url, encode_form(&form))?).await?
            }
        };
        read_token(&body).ok_or_else(|| "the response has no access_token with expires_in".to_owned())
    }
}

fn read_token(body: &[u8]) -> Option<(String, Duration)> {
    let answer: Value = serde_json::from_slice(body).ok()?;
    // The metadata service sends the number as a string.
    let seconds: u32 = answer["expires_in"].to_string().trim_matches('"').parse().ok()?;
    Some((answer["access_token"].as_str()?.to_owned(), Duration::from_secs(seconds.into())))
}

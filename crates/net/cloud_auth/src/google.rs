//! Tokens from Google's Application Default Credentials.

use std::time::Duration;

use async_trait::async_trait;
use http_client::rest::{Json, RestError, encoded, get, header, post};
use http_client::{Request, parse_headers};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use object_store::gcp::{GcpCredentialProvider, GoogleCloudStorageBuilder, GoogleConfigKey};
use serde_json::{Value, json};

use crate::environment::{given, read_file};
use crate::store::{NO_BUCKET, install_crypto};
use crate::token::{Token, TokenSource, bearer, grant, local_token};
use crate::{AuthError, Environment, Tokens, Variables};

/// The scope of all services, which is also needed to impersonate a service account.
const PLATFORM_SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";
const TOKEN_URL: &str = "https://oauth2.googleapis.com/token";
const EXCHANGE_URL: &str = "https://sts.googleapis.com/v1/token";
/// The metadata server by its address, which needs no DNS.
const METADATA_HOST: &str = "169.254.169.254";
/// The lifetime to ask for: the longest that Google allows by default.
const LIFETIME: Duration = Duration::from_secs(3600);

/// Tokens for `scope`: from the file in `GOOGLE_APPLICATION_CREDENTIALS`, or else that of `gcloud`, or else the metadata server.
pub fn tokens(scope: &'static str, environment: &Environment) -> Tokens {
    let file = environment.variables.get("GOOGLE_APPLICATION_CREDENTIALS").map(str::to_owned);
    Tokens::new(Box::new(Login { file, scope }), environment)
}

/// Tokens for all services: from `file`, or those that a bucket would use if it is empty.
///
/// # Errors
/// If a file with credentials is invalid.
pub fn platform_tokens(file: &str, environment: &Environment) -> Result<Tokens, AuthError> {
    let builder = match file {
        "" => GoogleCloudStorageBuilder::from_env(),
        file => GoogleCloudStorageBuilder::new().with_application_credentials(file),
    };
    if let Some(tokens) = delegated_tokens(&builder, environment) {
        return Ok(tokens);
    }
    install_crypto();
    let store = builder.with_bucket_name(NO_BUCKET).build()?;
    Ok(Tokens::new(Box::new(store.credentials().clone()), environment))
}

/// The tokens of the file that `builder` would use, if that is an external or impersonated account, which `object_store` rejects.
pub(crate) fn delegated_tokens(builder: &GoogleCloudStorageBuilder, environment: &Environment) -> Option<Tokens> {
    let preferred = [GoogleConfigKey::BearerToken, GoogleConfigKey::ServiceAccount, GoogleConfigKey::ServiceAccountKey];
    if preferred.iter().any(|key| builder.get_config_value(key).is_some()) {
        return None;
    }
    let path = builder.get_config_value(&GoogleConfigKey::ApplicationCredentials);
    let path = path.or_else(|| gcloud_file(&environment.variables))?;
    // The builder reports a file that is unreadable or malformed.
    let file: Value = serde_json::from_slice(&std::fs::read(&path).ok()?).ok()?;
    let is_delegated = matches!(file.text("type"), "external_account" | "impersonated_service_account");
    is_delegated.then(|| Tokens::new(Box::new(Login { file: Some(path), scope: PLATFORM_SCOPE }), environment))
}

fn gcloud_file(variables: &Variables) -> Option<String> {
    variables.get("HOME").map(|home| format!("{home}/.config/gcloud/application_default_credentials.json"))
}

#[async_trait]
impl TokenSource for GcpCredentialProvider {
    async fn request(&self, _: &Environment) -> Result<Token, AuthError> {
        // The provider has a cache of its own.
        Ok(Token { secret: self.get_credential().await?.bearer.clone(), lifetime: Duration::ZERO })
    }
}

struct Login {
    file: Option<String>,
    scope: &'static str,
}

#[async_trait]
impl TokenSource for Login {
    async fn request(&self, environment: &Environment) -> Result<Token, AuthError> {
        if let Some(path) = &self.file {
            return of_file(environment, path, self.scope).await;
        }
        // A service often has a home folder that it cannot read.
        if let Some(path) = gcloud_file(&environment.variables)
            && tokio::fs::try_exists(&path).await.unwrap_or(false)
        {
            return of_file(environment, &path, self.scope).await;
        }
        let host = environment.variables.get("GCE_METADATA_HOST").unwrap_or(METADATA_HOST);
        let path = "computeMetadata/v1/instance/service-accounts/default/token";
        let url = format!("http://{host}/{path}?scopes={}", encoded(self.scope));
        let token = local_token(environment, &url, &header("metadata-flavor", "Google")?).await;
        token.map_err(|error| {
            error.in_step("GOOGLE_APPLICATION_CREDENTIALS is not set, and the metadata server has no token")
        })
    }
}

fn parse(name: &str, text: &str) -> Result<Value, AuthError> {
    serde_json::from_str(text).map_err(|error| AuthError::Malformed(name.to_owned(), error.into()))
}

async fn of_file(environment: &Environment, path: &str, scope: &str) -> Result<Token, AuthError> {
    let file = parse(path, &read_file(path).await?)?;
    let source =
        if file.text("type") == "impersonated_service_account" { file.at("source_credentials") } else { &file };
    let token = match file.text("service_account_impersonation_url") {
        "" => of_account(environment, source, scope).await,
        url => impersonate(environment, source, url, file.items("delegates"), scope).await,
    };
    token.map_err(|error| error.in_step(path))
}

async fn of_account(environment: &Environment, account: &Value, scope: &str) -> Result<Token, AuthError> {
    let url = |key, usual| given(account.text(key)).unwrap_or(usual);
    let field = |key| (key, account.text(key));
    match account.text("type") {
        "service_account" => {
            let url = url("token_uri", TOKEN_URL);
            let assertion = assertion(account, url, scope, environment.clock.wall_ms() / 1000)?;
            let form = [("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"), ("assertion", &assertion)];
            grant(environment, url, &form).await
        }
        "authorized_user" => {
            let form =
                [("grant_type", "refresh_token"), field("refresh_token"), field("client_id"), field("client_secret")];
            grant(environment, url("token_uri", TOKEN_URL), &form).await
        }
        "external_account" => {
            let subject = subject_token(environment, account).await?;
            let form = [
                ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
                ("requested_token_type", "urn:ietf:params:oauth:token-type:access_token"),
                ("scope", scope),
                ("subject_token", &subject),
                field("subject_token_type"),
                field("audience"),
            ];
            grant(environment, url("token_url", EXCHANGE_URL), &form).await
        }
        other => Err(AuthError::UnsupportedAccount(other.to_owned())),
    }
}

/// The JWT of RFC 7523, signed with the key of a service account. `now` is in seconds.
fn assertion(account: &Value, audience: &str, scope: &str, now: i64) -> Result<String, AuthError> {
    let header = Header { kid: Some(account.text("private_key_id").to_owned()), ..Header::new(Algorithm::RS256) };
    // Google rejects an assertion from the future, and the local clock may be ahead.
    let issued = now - 10;
    let expiry = issued.saturating_add_unsigned(LIFETIME.as_secs());
    let claims =
        json!({"iss": account.text("client_email"), "aud": audience, "scope": scope, "iat": issued, "exp": expiry});
    EncodingKey::from_rsa_pem(account.text("private_key").as_bytes())
        .and_then(|key| jsonwebtoken::encode(&header, &claims, &key))
        .map_err(|error| AuthError::NoRsaKey("private_key".to_owned(), error))
}

/// The token of another identity provider, for workload identity federation.
async fn subject_token(environment: &Environment, account: &Value) -> Result<String, AuthError> {
    let unsupported = [
        "credential_source.environment_id",
        "credential_source.executable",
        "credential_source.certificate",
        "client_id",
        "workforce_pool_user_project",
    ];
    if let Some(path) = unsupported.into_iter().find(|path| account.has(path)) {
        return Err(AuthError::UnsupportedField(path));
    }
    let source = account.at("credential_source");
    let text = match (source.text("file"), source.text("url")) {
        ("", "") => return Err(AuthError::NoSubjectSource),
        ("", url) => {
            let headers = source.at("headers").as_object().into_iter().flatten();
            let headers: Vec<_> =
                headers.map(|(name, value)| (name, value.as_str().unwrap_or_default().to_owned())).collect();
            let headers = parse_headers(headers.iter().map(|(name, value)| (*name, value)))?;
            let request = Request { headers, ..get(url)? };
            let is_local = request.uri.scheme_str() == Some("http");
            let client = if is_local { environment.local_client()? } else { environment.public_client()? };
            let response = client.fetch(request).await.map_err(|error| error.in_call("credential_source.url"))?;
            String::from_utf8_lossy(&response.body).trim().to_owned()
        }
        (path, _) => read_file(path).await?,
    };
    if source.text("format.type") != "json" {
        return Ok(text);
    }
    let key = source.text("format.subject_token_field_name");
    let object = parse("credential_source", &text)?;
    object[key].as_str().map(str::to_owned).ok_or_else(|| AuthError::NoSubjectField(key.to_owned()))
}

/// A token of the service account that `url` names, which `account` may impersonate.
async fn impersonate(
    environment: &Environment,
    account: &Value,
    url: &str,
    delegates: &[Value],
    scope: &str,
) -> Result<Token, AuthError> {
    let own = of_account(environment, account, PLATFORM_SCOPE).await?;
    let body = json!({"scope": [scope], "lifetime": format!("{}s", LIFETIME.as_secs()), "delegates": delegates});
    let mut request = post(url, "application/json", body.to_string())?;
    request.headers.extend(bearer(&own.secret)?);
    match environment.public_client()?.json(request).await?.text("accessToken") {
        "" => Err(RestError::Missing("accessToken").into()),
        secret => Ok(Token { secret: secret.to_owned(), lifetime: LIFETIME }),
    }
}

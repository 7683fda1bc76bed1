//! Tokens from Google's Application Default Credentials.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http_client::{Request, parse_headers};
use rustls::SignatureScheme;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};

use crate::fetch::{encoded, failure, get, header, post};
use crate::json::Json;
use crate::token::{Token, TokenServices, read_file};

const COMPUTE_SCOPE: &str = "https://www.googleapis.com/auth/compute.readonly";
/// The scope of a token that impersonates a service account.
const PLATFORM_SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";
const TOKEN_URL: &str = "https://oauth2.googleapis.com/token";
const EXCHANGE_URL: &str = "https://sts.googleapis.com/v1/token";
/// The metadata server by its address, which needs no DNS.
const METADATA_HOST: &str = "169.254.169.254";
/// The lifetime to ask for: the longest that Google allows by default.
const LIFETIME: Duration = Duration::from_secs(3600);

/// A token from the file in `GOOGLE_APPLICATION_CREDENTIALS`, or else from the file of `gcloud`, or else from the metadata server.
pub(super) async fn token(services: &TokenServices) -> Result<Token, String> {
    if let Some(path) = services.variables.get("GOOGLE_APPLICATION_CREDENTIALS") {
        return of_file(services, path).await;
    }
    if let Some(home) = services.variables.get("HOME") {
        let path = format!("{home}/.config/gcloud/application_default_credentials.json");
        // A service often has a home folder that it cannot read.
        if tokio::fs::try_exists(&path).await.unwrap_or(false) {
            return of_file(services, &path).await;
        }
    }
    let host = services.variables.get("GCE_METADATA_HOST").unwrap_or(METADATA_HOST);
    let path = "computeMetadata/v1/instance/service-accounts/default/token";
    let url = format!("http://{host}/{path}?scopes={}", encoded(COMPUTE_SCOPE));
    let response = services.local.get(&url, &header("metadata-flavor", "Google")?).await;
    Token::read(&response.map_err(|why| {
        format!("GOOGLE_APPLICATION_CREDENTIALS is not set, and the metadata server has no token: {why}")
    })?)
}

async fn of_file(services: &TokenServices, path: &str) -> Result<Token, String> {
    let file: Value = serde_json::from_str(&read_file(path).await?).map_err(|error| format!("{path}: {error}"))?;
    let source =
        if file.text("type") == "impersonated_service_account" { file.at("source_credentials") } else { &file };
    let token = match file.text("service_account_impersonation_url") {
        "" => of_account(services, source, COMPUTE_SCOPE).await,
        url => impersonate(services, source, url, file.items("delegates")).await,
    };
    token.map_err(|why| format!("{path}: {why}"))
}

async fn of_account(services: &TokenServices, account: &Value, scope: &str) -> Result<Token, String> {
    let url = |key, usual| Some(account.text(key)).filter(|url| !url.is_empty()).unwrap_or(usual);
    let field = |key| (key, account.text(key));
    match account.text("type") {
        "service_account" => {
            let url = url("token_uri", TOKEN_URL);
            let assertion = assertion(account, url, scope, services.clock.wall_ms() / 1000)?;
            let form = [("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"), ("assertion", &assertion)];
            services.grant(url, &form).await
        }
        "authorized_user" => {
            let form =
                [("grant_type", "refresh_token"), field("refresh_token"), field("client_id"), field("client_secret")];
            services.grant(url("token_uri", TOKEN_URL), &form).await
        }
        "external_account" => {
            let subject = subject_token(services, account).await?;
            let form = [
                ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
                ("requested_token_type", "urn:ietf:params:oauth:token-type:access_token"),
                ("scope", scope),
                ("subject_token", &subject),
                field("subject_token_type"),
                field("audience"),
            ];
            services.grant(url("token_url", EXCHANGE_URL), &form).await
        }
        other => Err(format!("credentials of type {other:?} are not supported")),
    }
}

/// The JWT of RFC 7523, signed with the key of a service account. `now` is in seconds.
fn assertion(account: &Value, audience: &str, scope: &str, now: i64) -> Result<String, String> {
    let key = PrivateKeyDer::from_pem_slice(account.text("private_key").as_bytes()).ok();
    let signer = key.and_then(|key| any_supported_type(&key).ok()?.choose_scheme(&[SignatureScheme::RSA_PKCS1_SHA256]));
    let signer = signer.ok_or("private_key is no RSA key of at least 2048 bits in PEM format")?;
    let header = json!({"alg": "RS256", "typ": "JWT", "kid": account.text("private_key_id")});
    // Google rejects an assertion from the future, and the local clock may be ahead.
    let issued = now - 10;
    let expiry = issued.saturating_add_unsigned(LIFETIME.as_secs());
    let claims =
        json!({"iss": account.text("client_email"), "aud": audience, "scope": scope, "iat": issued, "exp": expiry});
    let signed = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let signature = signer.sign(signed.as_bytes()).map_err(|error| format!("sign with private_key: {error}"))?;
    Ok(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

/// The token of another identity provider, for workload identity federation.
async fn subject_token(services: &TokenServices, account: &Value) -> Result<String, String> {
    let unsupported = [
        "credential_source.environment_id",
        "credential_source.executable",
        "credential_source.certificate",
        "client_id",
        "workforce_pool_user_project",
    ];
    if let Some(path) = unsupported.iter().find(|path| account.has(path)) {
        return Err(format!("an external account with {path} is not supported"));
    }
    let source = account.at("credential_source");
    let text = match (source.text("file"), source.text("url")) {
        ("", "") => return Err("credential_source has neither a file nor a url".to_owned()),
        ("", url) => {
            let headers = source.at("headers").as_object().into_iter().flatten();
            let headers: Vec<_> =
                headers.map(|(name, value)| (name, value.as_str().unwrap_or_default().to_owned())).collect();
            let headers = parse_headers(headers.iter().map(|(name, value)| (*name, value)));
            let request = Request { headers: headers.map_err(|error| error.message())?, ..get(url)? };
            let client = if request.uri.scheme_str() == Some("http") { &services.local } else { &services.public };
            let response = client.send(request).await.map_err(|why| format!("credential_source.url: {why}"))?;
            if !response.status.is_success() {
                return Err(format!("credential_source.url: {}", failure(&response)));
            }
            String::from_utf8_lossy(&response.body).trim().to_owned()
        }
        (path, _) => read_file(path).await?,
    };
    if source.text("format.type") != "json" {
        return Ok(text);
    }
    let key = source.text("format.subject_token_field_name");
    let object: Value = serde_json::from_str(&text).map_err(|error| format!("credential_source: {error}"))?;
    object[key].as_str().map(str::to_owned).ok_or_else(|| format!("credential_source has no field {key:?}"))
}

/// A token of the service account that `url` names, which `account` may impersonate.
async fn impersonate(
    services: &TokenServices,
    account: &Value,
    url: &str,
    delegates: &[Value],
) -> Result<Token, String> {
    let own = of_account(services, account, PLATFORM_SCOPE).await?;
    let body =
        json!({"scope": [COMPUTE_SCOPE], "lifetime": format!("{}s", LIFETIME.as_secs()), "delegates": delegates});
    let mut request = post(url, "application/json", body.to_string())?;
    request.headers.extend(own.headers()?);
    match services.public.json(request).await?.text("accessToken") {
        "" => Err("the response has no accessToken".to_owned()),
        secret => Ok(Token { secret: secret.to_owned(), lifetime: LIFETIME }),
    }
}

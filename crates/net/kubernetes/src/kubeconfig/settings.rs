//! Conversion of a context to HTTP client settings.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http_client::{Authentication, HttpClientConfig, Proxy, Source, TlsConfig};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use stdx::Clock;

use super::credentials::{Credentials, identity, inline};
use super::error::KubeconfigError;
use super::file::{Context, User, if_set};
use super::{plugin, provider};

/// The characters of a key of `as-user-extra` that are escaped in the name of its header.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// Looks up an environment variable.
type Variables = fn(&str) -> Option<String>;

/// The user's credentials, for which a plugin may run.
pub(super) async fn credentials(context: &Context, clock: &Clock) -> Result<Credentials, KubeconfigError> {
    let user = &context.user;
    if let Some(provider) = &user.auth_provider {
        provider::credentials(provider, clock).await
    } else if let (Some(name), Some(password)) = (if_set(&user.username), &user.password) {
        let authentication = Authentication::Basic { username: Some(inline(name)), password: Some(inline(password)) };
        Ok(Credentials { authentication, ..Credentials::default() })
    } else if let Some(token) = if_set(&user.token).map(inline).or_else(|| file(context, &user.token_file)) {
        Ok(Credentials::bearer(token))
    } else if let Some(plugin) = &user.exec {
        plugin::credentials(plugin, context).await
    } else {
        Ok(Credentials::default())
    }
}

pub(super) fn client(
    context: &Context,
    credentials: Credentials,
    variables: Variables,
) -> Result<HttpClientConfig, KubeconfigError> {
    let Context { cluster, user, .. } = context;
    let identity = match credentials.identity {
        Some(from_plugin) => Some(from_plugin),
        None => identity(
            pem(context, "client-certificate", &user.client_certificate_data, &user.client_certificate)?,
            pem(context, "client-key", &user.client_key_data, &user.client_key)?,
        )?,
    };
    let tls = TlsConfig {
        ca: pem(context, "certificate-authority", &cluster.certificate_authority_data, &cluster.certificate_authority)?,
        identity,
        server_name: if_set(&cluster.tls_server_name).map(str::to_owned),
        insecure_skip_verify: cluster.insecure_skip_tls_verify,
        ..TlsConfig::default()
    };
    Ok(HttpClientConfig {
        authentication: credentials.authentication,
        tls,
        follow_redirects: false,
        enable_http2: false,
        round_robin_dns: false,
        proxy: proxy(&cluster.proxy_url, variables),
        headers: impersonation(user),
    })
}

fn file(context: &Context, path: &str) -> Option<Source> {
    if_set(path).map(|path| Source::File(context.folder.join(path)))
}

/// A setting that is inline in base64, or else in a file.
fn pem(context: &Context, key: &'static str, data: &str, path: &str) -> Result<Option<Source>, KubeconfigError> {
    if data.is_empty() {
        return Ok(file(context, path));
    }
    let decoded = BASE64_STANDARD.decode(data.replace(['\r', '\n'], ""));
    let bytes = decoded.map_err(|source| KubeconfigError::Base64 { key, source })?;
    Ok(Some(inline(&String::from_utf8_lossy(&bytes))))
}

fn proxy(url: &str, variables: Variables) -> Proxy {
    let first = |names: [&str; 2]| names.into_iter().filter_map(variables).find(|value| !value.is_empty());
    let url = if_set(url).map(str::to_owned).or_else(|| first(["HTTPS_PROXY", "https_proxy"]));
    let no_proxy = first(["NO_PROXY", "no_proxy"]).unwrap_or_default();
    url.map_or(Proxy::None, |url| Proxy::Url { url, no_proxy, connect_headers: Vec::new() })
}

fn impersonation(user: &User) -> Vec<(String, Vec<Source>)> {
    let all = |values: &[String]| values.iter().map(|value| inline(value)).collect();
    let mut headers = vec![
        ("Impersonate-User".to_owned(), Vec::from_iter(if_set(&user.as_user).map(inline))),
        ("Impersonate-Uid".to_owned(), Vec::from_iter(if_set(&user.as_uid).map(inline))),
        ("Impersonate-Group".to_owned(), all(&user.as_groups)),
    ];
    for (key, values) in &user.as_user_extra {
        headers.push((format!("Impersonate-Extra-{}", utf8_percent_encode(key, ESCAPED)), all(values)));
    }
    headers.retain(|(_, values)| !values.is_empty());
    headers
}

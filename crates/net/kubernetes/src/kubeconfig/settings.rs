//! Conversion of a context to HTTP client settings.

use std::fs;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http_client::{Authentication, HttpClientConfig, Proxy, Source, TlsConfig};

use super::error::KubeconfigError;
use super::file::Context;
use super::schema::User;

/// The settings for the server of a context, with the credentials that no program has to provide.
pub(super) fn client(context: &Context) -> Result<HttpClientConfig, KubeconfigError> {
    let Context { cluster, user, .. } = context;
    let certificate =
        pem("client-certificate", user.client_certificate_data.as_deref(), user.client_certificate.as_deref())?;
    let key = pem("client-key", user.client_key_data.as_deref(), user.client_key.as_deref())?;
    if certificate.is_some() != key.is_some() {
        return Err(KubeconfigError::IncompleteIdentity);
    }
    let tls = TlsConfig {
        ca: pem(
            "certificate-authority",
            cluster.certificate_authority_data.as_deref(),
            cluster.certificate_authority.as_deref(),
        )?,
        identity: certificate.zip(key),
        server_name: cluster.tls_server_name.clone(),
        insecure_skip_verify: cluster.insecure_skip_tls_verify.unwrap_or_default(),
        ..TlsConfig::default()
    };
    // As in client-go, `NO_PROXY` makes exceptions only from the proxies of the environment.
    let proxy = match &cluster.proxy_url {
        Some(url) => Proxy::Url { url: url.clone(), no_proxy: String::new(), connect_headers: Vec::new() },
        None => Proxy::FromEnvironment { connect_headers: Vec::new() },
    };
    Ok(HttpClientConfig {
        authentication: authentication(user),
        tls,
        follow_redirects: false,
        enable_http2: false,
        round_robin_dns: false,
        proxy,
        headers: Vec::new(),
    })
}

/// The password or the token that the file itself has for a user. An auth provider replaces both, and both replace a plugin.
fn authentication(user: &User) -> Authentication {
    let inline = |text: &str| Source::Text(text.to_owned());
    if let (Some(name), Some(password)) = (&user.username, &user.password) {
        return Authentication::Basic { username: Some(inline(name)), password: Some(inline(password)) };
    }
    let token = match (&user.token_file, &user.token) {
        // As in client-go, a token file that is not empty wins, because another program keeps that file fresh.
        (Some(path), token)
            if token.is_none() || fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() > 0) =>
        {
            Source::File(path.into())
        }
        (_, Some(token)) => inline(token),
        (_, None) => return Authentication::None,
    };
    bearer(token)
}

pub(super) fn bearer(token: Source) -> Authentication {
    Authentication::Credentials { scheme: "Bearer".to_owned(), credentials: Some(token) }
}

/// A setting that is inline in base64, or else in a file.
fn pem(key: &'static str, data: Option<&str>, path: Option<&str>) -> Result<Option<Source>, KubeconfigError> {
    let Some(data) = data else { return Ok(path.map(|path| Source::File(path.into()))) };
    Ok(Some(Source::Text(String::from_utf8_lossy(&decode_base64(key, data)?).into_owned())))
}

/// Decodes the setting `KEY-data`. Line breaks are skipped, as in Go.
pub(super) fn decode_base64(key: &'static str, data: &str) -> Result<Vec<u8>, KubeconfigError> {
    BASE64_STANDARD.decode(data.replace(['\r', '\n'], "")).map_err(|source| KubeconfigError::Base64 { key, source })
}

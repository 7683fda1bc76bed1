//! Finds credentials for AWS, and signs requests with them.

use std::sync::Arc;

use http::header::CONTENT_TYPE;
use http::{HeaderName, HeaderValue};
use http_client::Request;
use object_store::aws::{AmazonS3Builder, AwsAuthorizer, AwsCredentialProvider};
use tokio::sync::OnceCell;

pub use object_store::aws::AwsCredential;

/// Finds the credentials of this process.
#[derive(Debug, Default)]
pub struct Finder {
    default_chain: OnceCell<AwsCredentialProvider>,
}

impl Finder {
    /// The keys of `profile` or `AWS_PROFILE`, or else the credentials of the environment, a web identity, the container or the
    /// instance. `variable` reads an environment variable.
    ///
    /// # Errors
    /// If there are none.
    pub async fn find(
        &self,
        profile: &str,
        region: &str,
        variable: fn(&str) -> Option<String>,
    ) -> Result<Arc<AwsCredential>, String> {
        let profile = if profile.is_empty() { variable("AWS_PROFILE") } else { Some(profile.to_owned()) };
        if let Some(profile) = profile {
            let in_home = || format!("{}/.aws/credentials", variable("HOME").unwrap_or_default());
            let path = variable("AWS_SHARED_CREDENTIALS_FILE").unwrap_or_else(in_home);
            let file = tokio::fs::read_to_string(&path).await.map_err(|error| format!("read {path}: {error}"))?;
            return of_profile(&file, &profile)
                .map(Arc::new)
                .ok_or_else(|| format!("{path} has no keys for the profile {profile}"));
        }
        let create = || async {
            // This fails only if the process has a provider already.
            drop(rustls::crypto::ring::default_provider().install_default());
            // `object_store` finds credentials only for a store. No request is made to its bucket.
            let store = AmazonS3Builder::from_env().with_region(region).with_bucket_name("unused").build();
            store.map(|store| store.credentials().clone())
        };
        let fail = |error| format!("find credentials for AWS: {error}");
        self.default_chain.get_or_try_init(create).await.map_err(fail)?.get_credential().await.map_err(fail)
    }
}

/// The usual URL of a service.
pub fn endpoint(service: &str, region: &str) -> String {
    let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
    format!("https://{service}.{region}.{domain}/")
}

/// The keys of a profile in a credentials file.
pub fn of_profile(file: &str, profile: &str) -> Option<AwsCredential> {
    let heading = format!("[{profile}]");
    let value = |name: &str| {
        let lines =
            file.trim_start_matches('\u{feff}').lines().map(str::trim).skip_while(|line| *line != heading).skip(1);
        let mut pairs = lines.take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once('='));
        pairs.find(|(key, _)| key.trim() == name).map(|(_, value)| value.trim().to_owned())
    };
    let key_id = value("aws_access_key_id")?;
    let secret_key = value("aws_secret_access_key")?;
    Some(AwsCredential { key_id, secret_key, token: value("aws_session_token") })
}

/// Signs the URL, the body, its type and the action in `X-Amz-Target`. Other headers stay unsigned, because proxies may change them.
///
/// # Errors
/// If the URL or a credential is invalid in a request.
pub fn sign(request: &mut Request, credential: &AwsCredential, service: &str, region: &str) -> Result<(), String> {
    // The authorizer panics on what is checked here.
    url::Url::parse(&request.uri.to_string()).map_err(|error| format!("url: {error}"))?;
    let texts = [&credential.key_id, credential.token.as_deref().unwrap_or_default(), service, region];
    if texts.iter().any(|text| HeaderValue::from_str(text).is_err()) {
        return Err("the access key, the token, the service or the region has a control character".to_owned());
    }
    let mut signed = http::Request::new(request.body.clone().into());
    *signed.method_mut() = request.method.clone();
    *signed.uri_mut() = request.uri.clone();
    for name in [CONTENT_TYPE, HeaderName::from_static("x-amz-target")] {
        signed.headers_mut().extend(request.headers.get(&name).map(|value| (name, value.clone())));
    }
    AwsAuthorizer::new(credential, service, region)
        .try_authorize(&mut signed, None)
        .map_err(|error| error.to_string())?;
    request.headers.extend(signed.into_parts().0.headers);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_has_only_its_own_keys() {
        let file = "[a]\naws_access_key_id = A\n[b]\r\naws_access_key_id=B\naws_secret_access_key = s=\n[c]\naws_session_token=t";
        let found = of_profile(file, "b").unwrap();
        assert_eq!((&*found.key_id, &*found.secret_key, found.token), ("B", "s=", None));
        assert!(of_profile(file, "a").is_none() && of_profile(file, "d").is_none());
    }
}

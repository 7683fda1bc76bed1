//! Finds credentials for AWS, and signs requests with them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use http::header::CONTENT_TYPE;
use http::{HeaderName, HeaderValue};
use http_client::Request;
use http_client::rest::{CloudClient, FORM, RestError, encoded, form, post};
pub use object_store::aws::AwsCredential;
use object_store::aws::{AmazonS3Builder, AwsAuthorizer, AwsCredentialProvider};
use tokio::sync::OnceCell;

use crate::environment::{given, read_file};
use crate::expiring::{Cache, Expiring};
use crate::store::{NO_BUCKET, install_crypto};
use crate::{AuthError, Environment, Variables};

/// Where the keys of this process come from.
pub struct Keys(KeySource);

enum KeySource {
    Fixed(Arc<AwsCredential>),
    Profile(String),
    /// The environment, a web identity, the container or the instance.
    DefaultChain(OnceCell<AwsCredentialProvider>),
}

impl Keys {
    /// The first of: this access key, `profile`, `AWS_PROFILE`, the default credential chain. An empty text is not set.
    pub fn find(access_key: &str, secret_key: &str, profile: &str, variables: &Variables) -> Self {
        if !access_key.is_empty() && !secret_key.is_empty() {
            let keys = AwsCredential { key_id: access_key.to_owned(), secret_key: secret_key.to_owned(), token: None };
            return Self(KeySource::Fixed(Arc::new(keys)));
        }
        match given(profile).or_else(|| variables.get("AWS_PROFILE")) {
            Some(profile) => Self::of_profile(profile),
            None => Self(KeySource::DefaultChain(OnceCell::new())),
        }
    }

    pub(crate) fn of_profile(profile: &str) -> Self {
        Self(KeySource::Profile(profile.to_owned()))
    }

    pub(crate) fn of_store(chain: AwsCredentialProvider) -> Self {
        Self(KeySource::DefaultChain(chain.into()))
    }

    async fn current(&self, region: &str, variables: &Variables) -> Result<Arc<AwsCredential>, AuthError> {
        match &self.0 {
            KeySource::Fixed(keys) => Ok(keys.clone()),
            KeySource::Profile(profile) => {
                let path = &credentials_path(variables);
                let keys = of_profile(&read_file(path).await?, profile);
                keys.map(Arc::new).ok_or_else(|| AuthError::NoProfile(path.to_owned(), profile.clone()))
            }
            KeySource::DefaultChain(chain) => {
                let create = || async {
                    install_crypto();
                    let store = AmazonS3Builder::from_env().with_region(region).with_bucket_name(NO_BUCKET).build();
                    store.map(|store| store.credentials().clone())
                };
                let fail = |error| AuthError::Library(error).in_step("find credentials for AWS");
                chain.get_or_try_init(create).await.map_err(fail)?.get_credential().await.map_err(fail)
            }
        }
    }
}

/// A role to assume. An empty text is not set.
#[derive(Default)]
pub struct Role {
    /// The role. Without it, the keys are used as they are.
    pub arn: String,
    /// The ID that the role's trust policy asks for.
    pub external_id: String,
    /// The name of sessions, if it is not `ringwood`.
    pub session_name: String,
    /// The duration of a session, if it is not an hour.
    pub session_duration: Option<Duration>,
    /// The tags of sessions.
    pub tags: BTreeMap<String, String>,
    /// Whether to call the FIPS endpoint of the Security Token Service (STS).
    pub uses_fips: bool,
    /// The client for STS, if it is not [`Environment::public_client`].
    pub client: Option<CloudClient>,
}

/// The credentials for one region: keys, or sessions of a role that is assumed with them.
pub struct Credentials {
    region: String,
    keys: Keys,
    role: Role,
    environment: Environment,
    session: Cache<Arc<AwsCredential>>,
}

impl Credentials {
    /// Nothing is read or requested before the first use.
    pub fn new(region: &str, keys: Keys, role: Role, environment: &Environment) -> Self {
        Self { region: region.to_owned(), keys, role, environment: environment.clone(), session: Cache::new() }
    }

    /// The region.
    pub fn region(&self) -> &str {
        &self.region
    }

    /// Valid credentials.
    ///
    /// # Errors
    /// If there are no keys, or the role cannot be assumed.
    pub fn current(&self) -> BoxFuture<'_, Result<Arc<AwsCredential>, AuthError>> {
        if self.role.arn.is_empty() {
            return Box::pin(self.keys.current(&self.region, &self.environment.variables));
        }
        Box::pin(self.session.get(&self.environment.clock, self.assume_role()))
    }

    async fn assume_role(&self) -> Result<Expiring<Arc<AwsCredential>>, AuthError> {
        let Self { region, keys, role, environment, .. } = self;
        let lifetime = role.session_duration.unwrap_or(Duration::from_secs(3600));
        let mut body = form(&[
            ("Action", "AssumeRole"),
            ("Version", "2011-06-15"),
            ("RoleArn", &role.arn),
            ("RoleSessionName", given(&role.session_name).unwrap_or("ringwood")),
            ("DurationSeconds", &lifetime.as_secs().to_string()),
            ("ExternalId", &role.external_id),
        ]);
        for (number, (key, value)) in (1..).zip(&role.tags) {
            body +=
                &format!("&Tags.member.{number}.Key={}&Tags.member.{number}.Value={}", encoded(key), encoded(value));
        }
        // The usual endpoints of GovCloud are FIPS endpoints.
        let host = if role.uses_fips && !region.starts_with("us-gov-") { "sts-fips" } else { "sts" };
        let usual = endpoint(host, region);
        let mut request = post(environment.variables.get("AWS_ENDPOINT_URL_STS").unwrap_or(&usual), FORM, body)?;
        let keys = keys.current(region, &environment.variables).await?;
        sign(&mut request, &keys, "sts", region)?;
        let client = role.client.clone().map_or_else(|| environment.public_client(), Ok)?;
        let session = client.fetch(request).await.and_then(|response| read_session(&response.body));
        Ok(Expiring { secret: Arc::new(session.map_err(|error| error.in_call("assume the role"))?), lifetime })
    }
}

/// Reads the response to `AssumeRole`. Its values are base64, in which XML escapes nothing.
fn read_session(body: &[u8]) -> Result<AwsCredential, RestError> {
    let body = String::from_utf8_lossy(body);
    let element = |name: &'static str| {
        let content = body.split_once(&format!("<{name}>")).and_then(|(_, rest)| rest.split_once('<'));
        content.map(|(text, _)| text.trim().to_owned()).ok_or(RestError::Missing(name))
    };
    Ok(AwsCredential {
        key_id: element("AccessKeyId")?,
        secret_key: element("SecretAccessKey")?,
        token: Some(element("SessionToken")?),
    })
}

/// The region of a setting, or that of the environment if the setting is empty.
///
/// # Errors
/// If neither has one.
pub fn region<'a>(setting: &'a str, variables: &'a Variables) -> Result<&'a str, AuthError> {
    let region = given(setting).or_else(|| variables.get("AWS_REGION")).or_else(|| variables.get("AWS_DEFAULT_REGION"));
    region.ok_or(AuthError::NoRegion)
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
        let lines = file.lines().map(str::trim).skip_while(|line| *line != heading).skip(1);
        let mut pairs = lines.take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once('='));
        pairs.find(|(key, _)| key.trim() == name).map(|(_, value)| value.trim().to_owned())
    };
    let key_id = value("aws_access_key_id")?;
    let secret_key = value("aws_secret_access_key")?;
    Some(AwsCredential { key_id, secret_key, token: value("aws_session_token") })
}

/// The path of the file with the keys of profiles.
pub(crate) fn credentials_path(variables: &Variables) -> String {
    let in_home = || format!("{}/.aws/credentials", variables.get("HOME").unwrap_or_default());
    variables.get("AWS_SHARED_CREDENTIALS_FILE").map_or_else(in_home, str::to_owned)
}

/// Signs the URL, the body, its type and the action in `X-Amz-Target`. Other headers stay unsigned, because proxies may change them.
///
/// # Errors
/// If the URL or a credential is invalid in a request.
pub fn sign(request: &mut Request, credential: &AwsCredential, service: &str, region: &str) -> Result<(), AuthError> {
    // The authorizer panics on what is checked here.
    url::Url::parse(&request.uri.to_string()).map_err(|error| AuthError::Malformed("url".to_owned(), error.into()))?;
    let texts = [&credential.key_id, credential.token.as_deref().unwrap_or_default(), service, region];
    if texts.iter().any(|text| HeaderValue::from_str(text).is_err()) {
        return Err(AuthError::ControlCharacter);
    }
    let mut signed = http::Request::new(request.body.clone().into());
    *signed.method_mut() = request.method.clone();
    *signed.uri_mut() = request.uri.clone();
    for name in [CONTENT_TYPE, HeaderName::from_static("x-amz-target")] {
        signed.headers_mut().extend(request.headers.get(&name).map(|value| (name, value.clone())));
    }
    AwsAuthorizer::new(credential, service, region).try_authorize(&mut signed, None)?;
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

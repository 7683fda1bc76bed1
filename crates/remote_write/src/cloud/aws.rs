//! `sigv4`: signs requests for AWS.

use std::sync::Arc;
use std::time::Duration;

use config::sigv4::SigV4;
use http::HeaderValue;
use http_client::Request;
use object_store::aws::{AmazonS3Builder, AwsAuthorizer, AwsCredential, AwsCredentialProvider};
use tokio::sync::OnceCell;

use super::{Context, Expiring, NO_BUCKET, encode_form, fetch, post_form, read_file};

/// The duration of a session with a role: the shortest that AWS allows.
const SESSION: Duration = Duration::from_secs(900);

pub(super) struct Signer {
    settings: SigV4,
    /// The credentials of the environment, a web identity, the container or the instance.
    default_chain: OnceCell<AwsCredentialProvider>,
    session: Expiring<Arc<AwsCredential>>,
}

impl Signer {
    pub(super) fn new(settings: SigV4) -> Self {
        Self { settings, default_chain: OnceCell::new(), session: Expiring::new() }
    }

    pub(super) async fn sign(&self, request: &mut Request, context: &Context) -> Result<(), String> {
        let (settings, variable) = (&self.settings, context.variable);
        let region =
            given(&settings.region).or_else(|| variable("AWS_REGION")).or_else(|| variable("AWS_DEFAULT_REGION"));
        let region = region.ok_or("neither region nor AWS_REGION is set")?;
        let credential = match settings.role_arn.is_empty() {
            true => self.own_credential(&region, context).await?,
            false => self.session.get(&context.clock, self.assume_role(&region, context)).await?,
        };
        sign(request, &credential, given(&settings.service_name).as_deref().unwrap_or("aps"), &region)
    }

    async fn own_credential(&self, region: &str, context: &Context) -> Result<Arc<AwsCredential>, String> {
        let (settings, variable) = (&self.settings, context.variable);
        if let Some(key_id) = given(&settings.access_key) {
            return Ok(Arc::new(AwsCredential {
                key_id,
                secret_key: settings.secret_key.reveal().to_owned(),
                token: None,
            }));
        }
        if let Some(profile) = given(&settings.profile).or_else(|| variable("AWS_PROFILE")) {
            let path = variable("AWS_SHARED_CREDENTIALS_FILE")
                .unwrap_or_else(|| format!("{}/.aws/credentials", variable("HOME").unwrap_or_default()));
            let found = of_profile(&read_file(&path).await?, &profile);
            return found.map(Arc::new).ok_or_else(|| format!("{path} has no keys for the profile {profile}"));
        }
        let find = || async {
            let store = AmazonS3Builder::from_env().with_region(region).with_bucket_name(NO_BUCKET).build();
            store.map(|store| store.credentials().clone())
        };
        let chain = self.default_chain.get_or_try_init(find).await.map_err(|error| error.to_string())?;
        chain.get_credential().await.map_err(|error| error.to_string())
    }

    /// Calls `AssumeRole` of the Security Token Service.
    async fn assume_role(&self, region: &str, context: &Context) -> Result<(Arc<AwsCredential>, Duration), String> {
        let settings = &self.settings;
        let field = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let mut form = vec![
            field("Action", "AssumeRole"),
            field("Version", "2011-06-15"),
            field("RoleArn", &settings.role_arn),
            field("RoleSessionName", given(&settings.session_name).as_deref().unwrap_or("ringwood")),
            field("DurationSeconds", &SESSION.as_secs().to_string()),
        ];
        form.extend(given(&settings.external_id).map(|id| field("ExternalId", &id)));
        for (number, (key, value)) in (1..).zip(&settings.tags) {
            form.push(field(&format!("Tags.member.{number}.Key"), key));
            form.push(field(&format!("Tags.member.{number}.Value"), value));
        }
        // The usual endpoints of GovCloud are FIPS endpoints.
        let host = if settings.use_fips_sts_endpoint && !region.starts_with("us-gov-") { "sts-fips" } else { "sts" };
        let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
        let url =
            (context.variable)("AWS_ENDPOINT_URL_STS").unwrap_or_else(|| format!("https://{host}.{region}.{domain}/"));
        let mut request = post_form(&url, encode_form(&form))?;
        sign(&mut request, &*self.own_credential(region, context).await?, "sts", region)?;
        let body = fetch(&context.client, request).await.map_err(|why| format!("assume the role: {why}"))?;
        let body = String::from_utf8_lossy(&body);
        // The values are base64, in which XML escapes nothing.
        let element = |name: &str| {
            let content = body.split_once(&format!("<{name}>")).and_then(|(_, rest)| rest.split_once('<'));
            content
                .map(|(text, _)| text.trim().to_owned())
                .ok_or_else(|| format!("the response of {url} has no {name}"))
        };
        let (key_id, secret_key) = (element("AccessKeyId")?, element("SecretAccessKey")?);
        Ok((Arc::new(AwsCredential { key_id, secret_key, token: Some(element("SessionToken")?) }), SESSION))
    }
}

fn given(setting: &str) -> Option<String> {
    (!setting.is_empty()).then(|| setting.to_owned())
}

/// The keys of a profile in a credentials file.
fn of_profile(file: &str, profile: &str) -> Option<AwsCredential> {
    let heading = format!("[{profile}]");
    let value = |name: &str| {
        let lines = file.lines().map(str::trim).skip_while(|line| *line != heading).skip(1);
        let mut pairs = lines.take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once('='));
        pairs.find(|(key, _)| key.trim() == name).map(|(_, value)| value.trim().to_owned())
    };
    let (key_id, secret_key) = (value("aws_access_key_id")?, value("aws_secret_access_key")?);
    Some(AwsCredential { key_id, secret_key, token: value("aws_session_token") })
}

/// Signs the URL and the body. Other headers stay unsigned, because proxies may change them.
fn sign(request: &mut Request, credential: &AwsCredential, service: &str, region: &str) -> Result<(), String> {
    // The authorizer panics on what is checked here.
    url::Url::parse(&request.uri.to_string()).map_err(|error| format!("url: {error}"))?;
    let texts = [&credential.key_id, credential.token.as_deref().unwrap_or_default(), service, region];
    if texts.iter().any(|text| HeaderValue::from_str(text).is_err()) {
        return Err("the access key, the token, the service or the region has a control character".to_owned());
    }
    let mut signed = http::Request::new(request.body.clone().into());
    (*signed.method_mut(), *signed.uri_mut()) = (request.method.clone(), request.uri.clone());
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

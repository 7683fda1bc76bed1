//! `sigv4`: signs requests for AWS.

use std::sync::Arc;
use std::time::Duration;

use aws::{AwsCredential, Finder, sign};
use config::sigv4::SigV4;
use http_client::Request;

use super::{Context, Expiring, encode_form, fetch, post_form};

/// The duration of a session with a role: the shortest that AWS allows.
const SESSION: Duration = Duration::from_secs(900);

pub(super) struct Signer {
    settings: SigV4,
    finder: Finder,
    session: Expiring<Arc<AwsCredential>>,
}

impl Signer {
    pub(super) fn new(settings: SigV4) -> Self {
        Self { settings, finder: Finder::default(), session: Expiring::new() }
    }

    pub(super) async fn sign(&self, request: &mut Request, context: &Context) -> Result<(), String> {
        let settings = &self.settings;
        let variable = context.variable;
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
        let settings = &self.settings;
        let variable = context.variable;
        if let Some(key_id) = given(&settings.access_key) {
            return Ok(Arc::new(AwsCredential {
                key_id,
                secret_key: settings.secret_key.reveal().to_owned(),
                token: None,
            }));
        }
        self.finder.find(&settings.profile, region, variable).await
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
        let url = (context.variable)("AWS_ENDPOINT_URL_STS").unwrap_or_else(|| aws::endpoint(host, region));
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
        let key_id = element("AccessKeyId")?;
        let secret_key = element("SecretAccessKey")?;
        Ok((Arc::new(AwsCredential { key_id, secret_key, token: Some(element("SessionToken")?) }), SESSION))
    }
}

fn given(setting: &str) -> Option<String> {
    (!setting.is_empty()).then(|| setting.to_owned())
}

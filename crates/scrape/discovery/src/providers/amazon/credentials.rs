//! Credentials for AWS.

use std::sync::Arc;
use std::time::Duration;

use aws::{AwsCredential, Finder};
use serde::Deserialize;
use stdx::Clock;
use tokio::time::Instant;

use super::AwsConfig;
use super::api::{Api, field};

/// When a session of a role is replaced. It is valid for an hour.
const RENEWAL: Duration = Duration::from_secs(45 * 60);

/// Finds credentials, and renews them.
pub(crate) struct Credentials {
    config: AwsConfig,
    sts: Api,
    clock: Clock,
    finder: Finder,
    /// The session of the role, and when it was begun.
    session: Option<(Arc<AwsCredential>, Instant)>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Assumed {
    assume_role_result: AssumedRole,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AssumedRole {
    credentials: Session,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Session {
    access_key_id: String,
    secret_access_key: String,
    session_token: String,
}

impl Credentials {
    pub(super) fn new(config: AwsConfig, sts: Api, clock: Clock) -> Self {
        Self { config, sts, clock, finder: Finder::default(), session: None }
    }

    pub(crate) async fn current(&mut self) -> Result<Arc<AwsCredential>, String> {
        let now = self.clock.now();
        if let Some((session, _)) = self.session.as_ref().filter(|(_, begun)| now.duration_since(*begun) < RENEWAL) {
            return Ok(session.clone());
        }
        let own = self.own().await?;
        if self.config.role_arn.is_empty() {
            return Ok(own);
        }
        let mut form = field("RoleArn", &self.config.role_arn) + &field("RoleSessionName", "ringwood");
        if !self.config.external_id.is_empty() {
            form += &field("ExternalId", &self.config.external_id);
        }
        let assumed: Assumed = self.sts.call(("AssumeRole", "2011-06-15"), &form, &own).await?;
        let Session { access_key_id, secret_access_key, session_token } = assumed.assume_role_result.credentials;
        let session =
            AwsCredential { key_id: access_key_id, secret_key: secret_access_key, token: Some(session_token) };
        Ok(self.session.insert((Arc::new(session), now)).0.clone())
    }

    /// The keys of the settings or of a profile, or else those that the client of a bucket would find.
    async fn own(&self) -> Result<Arc<AwsCredential>, String> {
        let AwsConfig { access_key, secret_key, profile, .. } = &self.config;
        if !access_key.is_empty() && !secret_key.0.is_empty() {
            let key_id = access_key.clone();
            let secret_key = secret_key.0.clone();
            return Ok(Arc::new(AwsCredential { key_id, secret_key, token: None }));
        }
        self.finder
            .find(profile, &self.sts.region, |name| std::env::var(name).ok().filter(|value| !value.is_empty()))
            .await
    }
}

#[cfg(test)]
mod tests {
    use http_client::{HttpClient, HttpClientConfig};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;
    use crate::cloud_client::CloudClient;
    use crate::settings::Secret;

    #[tokio::test]
    async fn a_role_is_assumed_once_for_a_session() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let clock = Clock::system();
        let client = HttpClient::new(HttpClientConfig::default(), clock.clone()).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let sts = Api::new(CloudClient::new(client, clock.clone()), "sts", "north", url).unwrap();
        let config = AwsConfig {
            access_key: "OWN".into(),
            secret_key: Secret("secret".into()),
            role_arn: "role/a".into(),
            external_id: "x".into(),
            ..AwsConfig::default()
        };
        let mut credentials = Credentials::new(config, sts, clock);
        let serve_once = async move {
            let mut stream = listener.accept().await.unwrap().0;
            let mut request = Vec::new();
            while !request.ends_with(b"ExternalId=x") {
                request.push(stream.read_u8().await.unwrap());
            }
            let answer = "HTTP/1.0 200 OK\r\n\r\n<AssumeRoleResponse><AssumeRoleResult><Credentials>\
                <AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>\
                </Credentials></AssumeRoleResult></AssumeRoleResponse>";
            stream.write_all(answer.as_bytes()).await.unwrap();
            String::from_utf8(request).unwrap()
        };
        let (request, first) = tokio::join!(serve_once, credentials.current());
        for part in ["Credential=OWN/", "/north/sts/aws4_request", "Action=AssumeRole&", "RoleArn=role%2Fa&"] {
            assert!(request.contains(part), "{part}: {request}");
        }
        assert_eq!(first.unwrap().token.as_deref(), Some("t"));
        assert_eq!(credentials.current().await.unwrap().key_id, "ROLE");
    }
}

//! Logins at a token service in memory. No test here opens a connection.
//!
//! The discovery tests of the crate `config` compare further logins with those of Prometheus.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use http_client::{Body, HttpError, Outgoing, Transport};
use object_store::aws::AmazonS3Builder;
use object_store::azure::{AzureCredential, MicrosoftAzureBuilder};
use object_store::gcp::GoogleCloudStorageBuilder;
use parking_lot::Mutex;
use serde_json::json;
use stdx::{Classified, Clock, ErrorClass};
use tempfile::TempDir;

use crate::azure::{Identity, Proof};
use crate::{Environment, StoreLogins, Variables, google, install_crypto};

const URL: &str = "http://localhost";
const TOKEN: &str = r#"{"access_token": "t", "expires_in": 3600}"#;

/// Gives the same response to all requests, and records them.
#[derive(Debug)]
struct Service {
    status: u16,
    body: &'static str,
    requests: Mutex<Vec<String>>,
}

impl Service {
    fn new(status: u16, body: &'static str) -> Arc<Self> {
        install_crypto();
        Arc::new(Self { status, body, requests: Mutex::default() })
    }

    fn environment(self: &Arc<Self>, variables: &[(&str, &str)]) -> Environment {
        Environment { clock: Clock::system(), variables: Variables::new(map(variables)), transport: Some(self.clone()) }
    }

    /// Checks that one request has arrived since the last check, and that it has these parts.
    #[track_caller]
    fn assert_request(&self, parts: &[&str]) {
        let requests = std::mem::take(&mut *self.requests.lock());
        assert!(requests.len() == 1 && parts.iter().all(|part| requests[0].contains(part)), "{requests:?}");
    }
}

impl Transport for Service {
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        let request = outgoing.request;
        let signature = request.headers().get("authorization").map(|value| value.to_str().unwrap());
        self.requests.lock().push(format!("{} {signature:?} {:?}", request.uri(), request.body()));
        let body: Body = Full::from(self.body).map_err(|never| match never {}).boxed_unsync();
        Box::pin(std::future::ready(Ok(http::Response::builder().status(self.status).body(body).unwrap())))
    }
}

fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn file(folder: &TempDir, name: &str, text: &str) -> String {
    let path = folder.path().join(name);
    std::fs::write(&path, text).unwrap();
    path.display().to_string()
}

/// A file with a new key and its certificate.
fn certificate(folder: &TempDir) -> String {
    let arguments = "req -x509 -newkey rsa:2048 -nodes -subj /CN=a -keyout key -out certificate".split(' ');
    let run = Command::new("openssl").args(arguments).current_dir(folder).output().unwrap();
    assert!(run.status.success(), "{run:?}");
    let parts = ["key", "certificate"].map(|name| std::fs::read_to_string(folder.path().join(name)).unwrap());
    file(folder, "both", &parts.concat())
}

fn s3() -> AmazonS3Builder {
    AmazonS3Builder::new()
        .with_bucket_name("b")
        .with_region("north")
        .with_access_key_id("OWN")
        .with_secret_access_key("s")
}

#[tokio::test(start_paused = true)]
async fn a_role_is_assumed_once_for_half_of_a_session() {
    let session = "<AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>";
    let service = Service::new(200, session);
    let settings = map(&[("aws_assume_role_arn", "role/a"), ("aws_external_id", "x")]);
    let logins = StoreLogins::new(&settings, service.environment(&[("AWS_ENDPOINT_URL_STS", URL)]));
    let store = logins.aws(s3()).unwrap().build().unwrap();
    for _session in 0..2 {
        for _use in 0..2 {
            let credential = store.credentials().get_credential().await.unwrap();
            assert_eq!(credential.key_id, "ROLE");
            assert_eq!(credential.token.as_deref(), Some("t"));
            tokio::time::advance(Duration::from_secs(1000)).await;
        }
        service.assert_request(&[
            "Credential=OWN/",
            "/north/sts/",
            "Action=AssumeRole&",
            "RoleArn=role%2Fa&",
            "ExternalId=x",
        ]);
    }
}

#[tokio::test]
async fn a_bucket_takes_the_profile_of_the_variable_only_without_other_keys() {
    let folder = tempfile::tempdir().unwrap();
    let path = file(&folder, "keys", "\u{feff}[p]\naws_access_key_id = PROFILE\naws_secret_access_key = s\n");
    let environment =
        Service::new(403, "").environment(&[("AWS_SHARED_CREDENTIALS_FILE", &path), ("AWS_PROFILE", "p")]);
    for (settings, expected) in [(map(&[]), "OWN"), (map(&[("aws_profile", "p")]), "PROFILE")] {
        let store = StoreLogins::new(&settings, environment.clone()).aws(s3()).unwrap().build().unwrap();
        assert_eq!(store.credentials().get_credential().await.unwrap().key_id, expected);
    }
    let without_keys = AmazonS3Builder::new().with_bucket_name("b").with_region("cn-north-1");
    let builder = StoreLogins::new(&map(&[]), environment)
        .aws(without_keys.with_metadata_endpoint("http://127.0.0.1:1"))
        .unwrap();
    let sts = builder.get_config_value(&object_store::aws::AmazonS3ConfigKey::StsEndpoint);
    assert_eq!(sts.unwrap(), "https://sts.cn-north-1.amazonaws.com.cn");
    assert_eq!(builder.build().unwrap().credentials().get_credential().await.unwrap().key_id, "PROFILE");
}

#[tokio::test]
async fn the_identities_of_azure_have_an_order() {
    let folder = tempfile::tempdir().unwrap();
    let service = Service::new(200, TOKEN);
    let mut environment =
        service.environment(&[("AZURE_TENANT_ID", "t"), ("AZURE_CLIENT_ID", "c"), ("IDENTITY_HEADER", "h")]);
    // Each variable takes precedence over those before it.
    for (name, value, expected) in [
        ("AZURE_POD_IDENTITY_AUTHORITY_HOST", URL, "/token?api-version=2018-02-01&resource=r&client_id=c"),
        ("IDENTITY_ENDPOINT", "http://localhost/app", "/app?api-version=2019-08-01&resource=r&client_id=c"),
        ("AZURE_CLIENT_CERTIFICATE_PATH", &certificate(&folder), "client_assertion=eyJ"),
        ("AZURE_FEDERATED_TOKEN_FILE", &file(&folder, "token", "jwt\n"), "client_assertion=jwt"),
        ("AZURE_CLIENT_SECRET", "s", "client_secret=s"),
    ] {
        environment.variables.set(name, value);
        let tokens =
            Identity::of_environment("", &environment.variables).unwrap().tokens(URL, "r/.default", &environment);
        assert_eq!(tokens.headers().await.unwrap()["authorization"], "Bearer t");
        service.assert_request(&[expected]);
    }
}

#[tokio::test]
async fn a_bucket_logs_in_with_a_certificate() {
    let folder = tempfile::tempdir().unwrap();
    let service = Service::new(200, TOKEN);
    let settings = map(&[("azure_client_certificate_path", &certificate(&folder))]);
    let builder = MicrosoftAzureBuilder::new()
        .with_account("a")
        .with_container_name("b")
        .with_bearer_token_authorization("other");
    let builder = builder.with_tenant_id("t").with_client_id("c").with_authority_host(URL);
    let store = StoreLogins::new(&settings, service.environment(&[])).azure(builder).unwrap().build().unwrap();
    assert_eq!(*store.credentials().get_credential().await.unwrap(), AzureCredential::BearerToken("t".into()));
    service.assert_request(&["localhost/t/oauth2/v2.0/token", "storage.azure.com", "client_assertion=eyJ"]);
}

#[tokio::test]
async fn an_external_account_serves_buckets_and_other_services() {
    let folder = tempfile::tempdir().unwrap();
    let service = Service::new(200, TOKEN);
    let source = json!({"file": file(&folder, "subject", "jwt")});
    let account = json!({"type": "external_account", "token_url": URL, "credential_source": source});
    let path = file(&folder, "account", &account.to_string());
    let tokens = google::platform_tokens(&path, &service.environment(&[])).unwrap();
    assert_eq!(tokens.headers().await.unwrap()["authorization"], "Bearer t");
    service.assert_request(&["subject_token=jwt", "cloud-platform"]);

    let logins = StoreLogins::new(&map(&[]), service.environment(&[]));
    let builder = GoogleCloudStorageBuilder::new().with_bucket_name("b").with_application_credentials(path);
    for (builder, expected) in [(builder.clone(), "t"), (builder.with_bearer_token("fixed"), "fixed")] {
        let store = logins.google(builder).unwrap().build().unwrap();
        assert_eq!(store.credentials().get_credential().await.unwrap().bearer, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_login_is_no_outage() {
    for (status, class) in [(401, ErrorClass::Setup), (503, ErrorClass::Unavailable), (200, ErrorClass::Protocol)] {
        let environment = Service::new(status, "{}").environment(&[]);
        let tokens = Identity::application("t", "c", Proof::Secret("s".into())).tokens(URL, "r", &environment);
        assert_eq!(tokens.headers().await.unwrap_err().class(), class);
    }
}

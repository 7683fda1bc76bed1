//! Authentication for the managed services of AWS, Azure and Google.
//!
//! Credentials are looked up when the first request needs them, so that missing ones delay samples but do not stop the process.

mod aws;
mod azure;
mod azure_assertion;

use std::time::Duration;

use bytes::Bytes;
use config::remote_write::RemoteWrite;
use http::HeaderValue;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http_client::{HttpClient, HttpClientConfig, Method, Proxy, Request, parse_url};
use object_store::gcp::{GcpCredentialProvider, GoogleCloudStorageBuilder};
use stdx::{Clock, Instant};
use tokio::sync::{Mutex, OnceCell};
use url::form_urlencoded::Serializer;

use crate::delivery::message_of;

/// The timeout for credentials, and the maximum size of a response with them.
const TIMEOUT: Duration = Duration::from_secs(30);
const MAX_BYTES: u64 = 1 << 20;
/// `object_store` finds credentials only for a store, which needs the name of a bucket. No request is made to it.
const NO_BUCKET: &str = "unused";

/// Adds the credentials of a cloud to requests.
pub(crate) struct Cloud {
    provider: Provider,
    pub(crate) context: Context,
}

enum Provider {
    Aws(Box<aws::Signer>),
    Azure(Box<azure::Tokens>),
    Google { file: String, credentials: OnceCell<GcpCredentialProvider> },
}

/// What the search for credentials uses.
pub(crate) struct Context {
    /// The client for token services.
    pub(crate) client: HttpClient,
    /// The client for the metadata service of the machine, which is never behind a proxy.
    pub(crate) direct: HttpClient,
    /// Reads an environment variable.
    pub(crate) variable: fn(&str) -> Option<String>,
    clock: Clock,
}

impl Cloud {
    /// `None` if the endpoint has no settings of a cloud.
    pub(crate) fn of(remote: &RemoteWrite, clock: &Clock) -> Result<Option<Self>, String> {
        let provider = match (&remote.sigv4, &remote.azuread, &remote.google_iam) {
            (Some(sigv4), ..) => Provider::Aws(Box::new(aws::Signer::new(sigv4.clone()))),
            (_, Some(azure), _) => Provider::Azure(Box::new(azure::Tokens::new(azure.clone()))),
            (.., Some(google)) => {
                Provider::Google { file: google.credentials_file.clone(), credentials: OnceCell::new() }
            }
            _ => return Ok(None),
        };
        // The HTTP client of `object_store` needs it. An error means that it is installed already.
        drop(rustls::crypto::ring::default_provider().install_default());
        let client = |proxy| {
            HttpClient::new(HttpClientConfig { proxy, ..HttpClientConfig::default() }, clock.clone())
                .map_err(|error| error.message())
        };
        let context = Context {
            client: client(Proxy::FromEnvironment { connect_headers: Vec::new() })?,
            direct: client(Proxy::None)?,
            variable: |name| std::env::var(name).ok().filter(|value| !value.is_empty()),
            clock: clock.clone(),
        };
        Ok(Some(Self { provider, context }))
    }

    /// Adds credentials to a request that is otherwise complete.
    pub(crate) async fn authorize(&self, request: &mut Request) -> Result<(), String> {
        let token = match &self.provider {
            Provider::Aws(signer) => {
                return signer.sign(request, &self.context).await.map_err(|why| format!("sigv4: {why}"));
            }
            Provider::Azure(tokens) => tokens.get(&self.context).await.map_err(|why| format!("azuread: {why}"))?,
            Provider::Google { file, credentials } => {
                google_token(file, credentials).await.map_err(|why| format!("google_iam: {why}"))?
            }
        };
        let mut value =
            HeaderValue::try_from(format!("Bearer {token}")).map_err(|_| "the token is invalid in a header")?;
        value.set_sensitive(true);
        request.headers.insert(AUTHORIZATION, value);
        Ok(())
    }
}

async fn google_token(file: &str, credentials: &OnceCell<GcpCredentialProvider>) -> object_store::Result<String> {
    let find = || async {
        let builder = match file {
            "" => GoogleCloudStorageBuilder::from_env(),
            file => GoogleCloudStorageBuilder::new().with_application_credentials(file),
        };
        builder.with_bucket_name(NO_BUCKET).build().map(|store| store.credentials().clone())
    };
    Ok(credentials.get_or_try_init(find).await?.get_credential().await?.bearer.clone())
}

/// Credentials that are renewed after half of their lifetime.
struct Expiring<T>(Mutex<Option<(T, Instant)>>);

impl<T: Clone> Expiring<T> {
    fn new() -> Self {
        Self(Mutex::new(None))
    }

    async fn get(
        &self,
        clock: &Clock,
        renew: impl Future<Output = Result<(T, Duration), String>>,
    ) -> Result<T, String> {
        let mut kept = self.0.lock().await;
        if let Some((value, _)) = kept.as_ref().filter(|(_, end)| clock.now() < *end) {
            return Ok(value.clone());
        }
        let (value, lifetime) = renew.await?;
        *kept = Some((value.clone(), clock.now() + lifetime / 2));
        Ok(value)
    }
}

fn encode_form(fields: &[(impl AsRef<str>, impl AsRef<str>)]) -> String {
    Serializer::new(String::new()).extend_pairs(fields).finish()
}

fn get(url: &str) -> Result<Request, String> {
    let uri = parse_url(url).map_err(|error| format!("{url}: {error}"))?;
    Ok(Request { max_bytes: MAX_BYTES, ..Request::get(uri, TIMEOUT) })
}

fn post_form(url: &str, form: String) -> Result<Request, String> {
    let mut request = Request { method: Method::POST, body: form.into(), ..get(url)? };
    request.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
    Ok(request)
}

/// The body of a successful response.
async fn fetch(client: &HttpClient, request: Request) -> Result<Bytes, String> {
    let response = client.send(request).await.map_err(|error| error.message())?;
    if response.status.is_success() { Ok(response.body) } else { Err(message_of(&response)) }
}

async fn read_file(path: &str) -> Result<String, String> {
    tokio::fs::read_to_string(path).await.map_err(|error| format!("read {path}: {error}"))
}

//! Where credentials are looked for: variables, files and token services.

use std::collections::BTreeMap;
use std::sync::Arc;

use http_client::rest::CloudClient;
use http_client::{HttpClient, HttpClientConfig, HttpError, Proxy, Transport};
use stdx::Clock;

use crate::AuthError;

/// What the search for credentials uses.
#[derive(Clone)]
pub struct Environment {
    /// The clock by which credentials expire.
    pub clock: Clock,
    /// The environment variables. The logins of `object_store` always read those of the process.
    pub variables: Variables,
    /// The transport for requests; `None` for the network, which the logins of `object_store` always use.
    pub transport: Option<Arc<dyn Transport>>,
}

impl Environment {
    /// The variables of this process, and the network.
    pub fn of_process(clock: Clock) -> Self {
        Self { clock, variables: Variables::of_process(), transport: None }
    }

    /// A client for public services. It uses the proxy of the environment, as the SDKs of the clouds do.
    ///
    /// # Errors
    /// If the URL of that proxy is invalid.
    pub fn public_client(&self) -> Result<CloudClient, HttpError> {
        self.client(Proxy::FromEnvironment { connect_headers: Vec::new() })
    }

    /// A client for the metadata service of the machine, which is never behind a proxy.
    pub(crate) fn local_client(&self) -> Result<CloudClient, HttpError> {
        self.client(Proxy::None)
    }

    fn client(&self, proxy: Proxy) -> Result<CloudClient, HttpError> {
        let config = HttpClientConfig { proxy, ..HttpClientConfig::default() };
        let client = match &self.transport {
            Some(transport) => HttpClient::with_transport(config, self.clock.clone(), transport.clone()),
            None => HttpClient::new(config, self.clock.clone())?,
        };
        Ok(CloudClient::new(client, self.clock.clone()))
    }
}

/// The environment variables with credentials and endpoints.
#[derive(Clone, Default)]
pub struct Variables(Arc<BTreeMap<String, String>>);

impl Variables {
    /// These names and values.
    pub fn new(variables: BTreeMap<String, String>) -> Self {
        Self(Arc::new(variables))
    }

    /// The variables of this process, except those that are not UTF-8.
    pub fn of_process() -> Self {
        let all = std::env::vars_os();
        Self::new(all.filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok())).collect())
    }

    /// The value of a variable, unless it is missing or empty.
    pub fn get(&self, name: &str) -> Option<&str> {
        given(self.0.get(name)?)
    }

    /// Sets a variable in this copy.
    pub fn set(&mut self, name: &str, value: &str) {
        Arc::make_mut(&mut self.0).insert(name.to_owned(), value.to_owned());
    }

    pub(crate) fn require(&self, name: &'static str) -> Result<String, AuthError> {
        self.get(name).map(str::to_owned).ok_or(AuthError::Unset(name))
    }
}

/// A setting, unless it is empty.
pub(crate) fn given(setting: &str) -> Option<&str> {
    (!setting.is_empty()).then_some(setting)
}

/// The text of a file with credentials. Callers read it for each use, so that it may be rotated.
pub(crate) async fn read_file(path: &str) -> Result<String, AuthError> {
    let bytes = tokio::fs::read(path).await.map_err(|error| AuthError::Read(path.to_owned(), error))?;
    let text = stdx::decode_text(&bytes).map_err(|error| AuthError::Malformed(path.to_owned(), error.into()))?;
    Ok(text.trim().to_owned())
}

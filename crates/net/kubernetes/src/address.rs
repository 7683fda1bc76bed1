//! How to reach an API server.

use std::env;
use std::fs;
use std::io;
use std::path::PathBuf;

use http_client::{Authentication, HttpClientConfig, Source, TlsConfig};

/// How to reach an API server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ApiServer {
    /// The server of the cluster in which this process runs, with the service account of its pod.
    InCluster,
    /// The server of the current context in a kubeconfig file.
    Kubeconfig(PathBuf),
    /// The server with this URL.
    Url {
        /// The URL, which may have a path.
        url: String,
        /// The HTTP client settings.
        client: Box<HttpClientConfig>,
    },
}

/// The service account that Kubernetes mounts into a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceAccount {
    /// The host of the API server.
    pub host: String,
    /// Its port.
    pub port: String,
    /// The directory with the files `token`, `ca.crt` and `namespace`. Kubernetes replaces the token before it expires.
    pub directory: PathBuf,
}

impl ServiceAccount {
    /// The service account of this process; `None` if it does not run in a pod.
    pub fn from_environment() -> Option<Self> {
        let variable = |name| env::var(name).ok().filter(|value| !value.is_empty());
        Some(Self {
            host: variable("KUBERNETES_SERVICE_HOST")?,
            port: variable("KUBERNETES_SERVICE_PORT")?,
            directory: PathBuf::from("/var/run/secrets/kubernetes.io/serviceaccount"),
        })
    }

    /// The namespace of the pod.
    ///
    /// # Errors
    /// If its file cannot be read, or is empty.
    pub fn namespace(&self) -> io::Result<String> {
        let namespace = fs::read_to_string(self.directory.join("namespace"))?;
        match namespace.trim() {
            "" => Err(io::Error::other("the file is empty")),
            namespace => Ok(namespace.to_owned()),
        }
    }

    /// The URL of the API server.
    pub fn url(&self) -> String {
        let host = if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() };
        format!("https://{host}:{}", self.port)
    }

    /// The HTTP client settings, which name the files instead of containing their text: the client reads them for each request.
    pub fn client(&self) -> HttpClientConfig {
        self.client_with(self.directory.join("token"))
    }

    /// The API server of the pod's cluster, for another service account whose token is in this file.
    pub fn server_with_token(&self, token: PathBuf) -> ApiServer {
        ApiServer::Url { url: self.url(), client: Box::new(self.client_with(token)) }
    }

    fn client_with(&self, token: PathBuf) -> HttpClientConfig {
        HttpClientConfig {
            authentication: Authentication::Credentials {
                scheme: "Bearer".to_owned(),
                credentials: Some(Source::File(token)),
            },
            tls: TlsConfig { ca: Some(Source::File(self.directory.join("ca.crt"))), ..TlsConfig::default() },
            ..HttpClientConfig::default()
        }
    }
}

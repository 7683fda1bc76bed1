//! Checks that a request comes from the API server, which names the user in headers.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use http::HeaderMap;
use kubernetes::{ApiServer, ConnectError, Failure, Kind, Metadata, Selectors, Watch};
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use serde::{Deserialize, Serialize};
use x509_parser::error::X509Error;

use crate::Environment;

/// The namespace of the ConfigMap in which API servers publish how they identify themselves.
const NAMESPACE: &str = "kube-system";
/// Its name.
const NAME: &str = "extension-apiserver-authentication";
/// Its key with the authorities of the API server's certificates.
const AUTHORITIES: &str = "requestheader-client-ca-file";
/// The group of all users who are not anonymous.
const AUTHENTICATED: &str = "system:authenticated";

#[derive(Deserialize)]
struct ConfigMap {
    metadata: Metadata,
    #[serde(default, deserialize_with = "kubernetes::or_default")]
    data: BTreeMap<String, String>,
}

impl Kind for ConfigMap {
    const GROUP: &'static str = "";
    const VERSION: &'static str = "v1";
    const PLURAL: &'static str = "configmaps";
    const IS_NAMESPACED: bool = true;

    fn metadata(&self) -> &Metadata {
        &self.metadata
    }
}

/// A user, with the fields of a `SubjectAccessReview`.
#[derive(Debug, Serialize)]
pub(crate) struct User {
    #[serde(rename = "user")]
    pub(crate) name: String,
    uid: String,
    pub(crate) groups: Vec<String>,
    extra: BTreeMap<String, Vec<String>>,
}

/// Follows the ConfigMap.
pub(crate) struct Authenticator(Mutex<Option<Arc<Trust>>>);

/// One version of the ConfigMap.
pub(crate) struct Trust {
    /// It lets a client without a certificate finish the handshake, so that the response can give the reason for the refusal.
    pub(crate) verifier: Arc<dyn ClientCertVerifier>,
    /// The common names of the API server's certificates. If there are none, the authority alone counts.
    allowed_names: Vec<String>,
    user_headers: Vec<String>,
    uid_headers: Vec<String>,
    group_headers: Vec<String>,
    extra_prefixes: Vec<String>,
}

/// Why no client is trusted.
#[derive(Debug, thiserror::Error)]
enum UnusableConfigMap {
    #[error("it does not exist")]
    Missing,
    #[error(transparent)]
    Watch(Failure),
    #[error("the API server has no flag --{AUTHORITIES}")]
    NoAuthorities,
    #[error("{AUTHORITIES}: {0}")]
    InvalidAuthorities(#[source] Box<dyn Error + Send + Sync>),
    #[error("{key}: {source}")]
    List { key: &'static str, source: serde_json::Error },
}

/// Why a request has no user.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unauthenticated {
    #[error("the authority of the API server is not known")]
    UnknownAuthority,
    #[error("the client has no certificate")]
    NoCertificate,
    #[error(transparent)]
    Untrusted(#[from] rustls::Error),
    #[error(transparent)]
    Malformed(#[from] x509_parser::nom::Err<X509Error>),
    #[error("the certificate's name {0:?} is not among the requestheader-allowed-names")]
    OtherName(String),
    #[error("the request names no user")]
    NoUser,
}

impl Authenticator {
    pub(crate) fn start(server: &ApiServer, environment: &Environment) -> Result<Arc<Self>, ConnectError> {
        let selectors = Selectors { field: format!("metadata.name={NAME}"), ..Selectors::default() };
        let watch = environment.kubernetes.watch(server, Some(NAMESPACE), &selectors)?;
        let authenticator = Arc::new(Self(Mutex::default()));
        environment.tasks.spawn_until_stopped("metrics-api-authentication", authenticator.clone().follow(watch));
        Ok(authenticator)
    }

    /// The last known ConfigMap stays while the API server is away. With one that is missing or invalid, no client is trusted.
    async fn follow(self: Arc<Self>, watch: Watch<ConfigMap>) {
        let key = format!("{NAMESPACE}/{NAME}");
        loop {
            watch.changed().await;
            watch.take_changes();
            let missing = || watch.status().failure.map_or(UnusableConfigMap::Missing, UnusableConfigMap::Watch);
            let trust = watch.get(&key).ok_or_else(missing).and_then(|map| Trust::new(&map.data));
            if let Err(why) = &trust {
                tracing::error!(config_map = key, %why, "the metrics APIs can't authenticate the API server");
            }
            *self.0.lock() = trust.ok().map(Arc::new);
        }
    }

    pub(crate) fn trust(&self) -> Result<Arc<Trust>, Unauthenticated> {
        self.0.lock().clone().ok_or(Unauthenticated::UnknownAuthority)
    }
}

impl Trust {
    fn new(data: &BTreeMap<String, String>) -> Result<Self, UnusableConfigMap> {
        let pem = data.get(AUTHORITIES).ok_or(UnusableConfigMap::NoAuthorities)?;
        let invalid = UnusableConfigMap::InvalidAuthorities;
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(pem.as_bytes()) {
            roots.add(certificate.map_err(|error| invalid(error.into()))?).map_err(|error| invalid(error.into()))?;
        }
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), provider).allow_unauthenticated();
        let list = |key: &'static str| match data.get(key).filter(|text| !text.is_empty()) {
            Some(text) => serde_json::from_str::<Option<Vec<String>>>(text)
                .map(Option::unwrap_or_default)
                .map_err(|source| UnusableConfigMap::List { key, source }),
            None => Ok(Vec::new()),
        };
        let headers = |key| list(key).map(|names| names.iter().map(|name| name.trim().to_ascii_lowercase()).collect());
        Ok(Self {
            verifier: verifier.build().map_err(|error| invalid(error.into()))?,
            allowed_names: list("requestheader-allowed-names")?,
            user_headers: headers("requestheader-username-headers")?,
            uid_headers: headers("requestheader-uid-headers")?,
            group_headers: headers("requestheader-group-headers")?,
            extra_prefixes: headers("requestheader-extra-headers-prefix")?,
        })
    }

    /// The user of a request. The certificates are checked for each one, since a connection may outlast them or their authority.
    pub(crate) fn user(
        &self,
        chain: &[CertificateDer<'_>],
        headers: &HeaderMap,
        now_ms: i64,
    ) -> Result<User, Unauthenticated> {
        let (own, intermediates) = chain.split_first().ok_or(Unauthenticated::NoCertificate)?;
        let now = UnixTime::since_unix_epoch(Duration::from_millis(now_ms.unsigned_abs()));
        self.verifier.verify_client_cert(own, intermediates, now)?;
        let (_, parsed) = x509_parser::parse_x509_certificate(own)?;
        let name = parsed.subject().iter_common_name().last().and_then(|name| name.as_str().ok()).unwrap_or_default();
        if !self.allowed_names.is_empty() && !self.allowed_names.iter().any(|allowed| allowed == name) {
            return Err(Unauthenticated::OtherName(name.to_owned()));
        }
        let text = |value: &http::HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
        let all = |names: &[String]| -> Vec<String> {
            let values = names.iter().flat_map(|name| headers.get_all(name.as_str()));
            values.filter(|value| !value.is_empty()).map(text).collect()
        };
        let mut extra: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (header, value) in headers {
            if let Some(key) = self.extra_prefixes.iter().find_map(|prefix| header.as_str().strip_prefix(prefix)) {
                extra.entry(percent_decode_str(key).decode_utf8_lossy().into_owned()).or_default().push(text(value));
            }
        }
        let name = all(&self.user_headers).into_iter().next().ok_or(Unauthenticated::NoUser)?;
        let mut groups = all(&self.group_headers);
        // Kubernetes' servers add this group. The API server relies on that: it reads the list of metrics as a user without groups.
        let is_classified = groups.iter().any(|group| group == AUTHENTICATED || group == "system:unauthenticated");
        if !is_classified && name != "system:anonymous" {
            groups.push(AUTHENTICATED.to_owned());
        }
        Ok(User { name, uid: all(&self.uid_headers).into_iter().next().unwrap_or_default(), groups, extra })
    }
}

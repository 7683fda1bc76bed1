//! Opens the supported object stores.

use std::collections::BTreeMap;
use std::fs;
use std::str::FromStr;
use std::sync::Arc;

use cloud_auth::{Environment, StoreLogins, install_crypto};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{ClientConfigKey, ObjectStore, RetryConfig};
use stdx::Clock;

use crate::bucket::NO_TIMEOUT;
use crate::config::{BucketConfig, Inheritance, folder_of};
use crate::error::Failure;
use crate::folder::Folder;
use crate::inherit::{self, Sources, Values};
use crate::key_files::{self, Files, KeyFiles};
use crate::memory::MemoryStore;
use crate::requests::Connector;

/// How often `object_store` retries failed requests, in addition to the retries of a [`Bucket`](crate::Bucket), which can't
/// retry single parts of an upload.
const RETRIES_BELOW: usize = 2;
/// The settings for the name of a bucket.
const NAMES_OF_BUCKET: [&str; 3] = ["aws_bucket", "google_bucket", "azure_container_name"];

/// The store for a URL, and the directory if it is a local one. Only a store in memory has the time of `clock`.
pub(crate) fn open(config: &BucketConfig, clock: &Clock) -> Result<(Arc<dyn ObjectStore>, Option<Folder>), Failure> {
    if let Some(folder) = folder_of(&config.url) {
        let files = open_folder(folder)?;
        return Ok((files.clone(), Some(Folder::new(files))));
    }
    Ok((open_remote(config, clock)?, None))
}

fn open_remote(config: &BucketConfig, clock: &Clock) -> Result<Arc<dyn ObjectStore>, Failure> {
    let Some((scheme, rest)) = config.url.split_once("://") else {
        return Err(Failure::Url(config.url.clone()));
    };
    let (name, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    // The client would send `key:secret` as the name of the bucket, and quote it in errors. A secret key may have a slash.
    if name.contains(':') && rest.contains('@') {
        return Err(Failure::CredentialsInUrl);
    }
    let variables = variables_of_process();
    match scheme {
        "memory" => Ok(Arc::new(MemoryStore::new(clock.clone()))),
        "s3" => below(builder_for::<AmazonS3Builder>(config, variables)?.build()?, prefix),
        "gs" => below(builder_for::<GoogleCloudStorageBuilder>(config, variables)?.build()?, prefix),
        "az" => below(builder_for::<MicrosoftAzureBuilder>(config, variables)?.build()?, prefix),
        _ => Err(Failure::Scheme(scheme.to_owned())),
    }
}

/// The endpoint that the settings or the environment name; `None` for that of the provider, and for a local bucket.
pub(crate) fn endpoint_of(config: &BucketConfig) -> Option<String> {
    fn of<B: Builder>(config: &BucketConfig) -> Option<String> {
        let builder: B = configured(config, &variables_of_process(), &Files::new()).ok()?;
        let mut of_store = B::ENDPOINTS.iter().filter(|key| key.as_ref() != AmazonS3ConfigKey::StsEndpoint.as_ref());
        of_store.find_map(|key| builder.get(key)).map(|url| url.trim_end_matches('/').to_owned())
    }
    match config.url.split_once("://")?.0 {
        "s3" => of::<AmazonS3Builder>(config),
        "gs" => of::<GoogleCloudStorageBuilder>(config),
        "az" => of::<MicrosoftAzureBuilder>(config),
        _ => None,
    }
}

/// The settings that locate an S3 bucket. Requests to other stores carry tokens, so only their user chooses an endpoint.
const LOCATION: [AmazonS3ConfigKey; 3] =
    [AmazonS3ConfigKey::Endpoint, AmazonS3ConfigKey::VirtualHostedStyleRequest, AmazonS3ConfigKey::Region];

pub(crate) fn location_of(config: &BucketConfig) -> Values {
    let builder = configured::<AmazonS3Builder>(config, &variables_of_process(), &Files::new());
    let Some(builder) = builder.ok().filter(|_| config.url.starts_with("s3://")) else { return Values::new() };
    // An endpoint of AWS may be private, and the public one has the same buckets.
    let endpoint = endpoint_of(config).filter(|url| !url.contains('@') && !url.contains(".amazonaws.com"));
    let value_of = |key| match key {
        AmazonS3ConfigKey::Endpoint => endpoint.clone(),
        AmazonS3ConfigKey::VirtualHostedStyleRequest if endpoint.is_none() => None,
        key => builder.get(&key),
    };
    LOCATION.into_iter().filter_map(|key| Some((key.as_ref().to_owned(), value_of(key)?))).collect()
}

impl BucketConfig {
    /// Completes the settings with [those of another process](crate::Bucket::location), unless they or the environment name an endpoint.
    #[must_use]
    pub fn located(mut self, mut location: BTreeMap<String, String>) -> Self {
        if self.url.starts_with("s3://") && endpoint_of(&self).is_none() {
            for (name, value) in LOCATION.iter().filter_map(|key| location.remove_entry(key.as_ref())) {
                self.settings.entry(name).or_insert(value);
            }
        }
        self
    }
}

/// The environment variables, with the names by which builders know them. Of two for one setting, the later one counts.
fn variables_of_process() -> Vec<(String, String)> {
    let renamed = |name, known_as: &str| Some((known_as.to_owned(), std::env::var(name).ok()?));
    let all = std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    let account = renamed("SERVICE_ACCOUNT", "GOOGLE_SERVICE_ACCOUNT");
    account.into_iter().chain(all).chain(renamed("IDENTITY_ENDPOINT", "AZURE_IDENTITY_ENDPOINT")).collect()
}

/// Opens a local directory. Files are synced, so that blocks survive a power loss.
///
/// Each block has a folder, which is removed with its last file. A write into a folder that is just being removed fails, and is
/// retried like any other failed write.
fn open_folder(folder: &std::path::Path) -> Result<Arc<LocalFileSystem>, Failure> {
    fs::create_dir_all(folder).map_err(|error| Failure::Folder(folder.to_owned(), error))?;
    Ok(Arc::new(LocalFileSystem::new_with_prefix(folder)?.with_fsync(true).with_automatic_cleanup(true)))
}

fn retries(config: &BucketConfig) -> RetryConfig {
    RetryConfig { max_retries: RETRIES_BELOW, retry_timeout: config.attempt_timeout, ..RetryConfig::default() }
}

/// The common interface of the builders of `object_store`.
trait Builder: Sized + 'static {
    type Key: Copy + FromStr + AsRef<str> + 'static;
    /// The prefix of its environment variables.
    const ENVIRONMENT: &'static str;
    /// The settings for endpoints. The first one that is set counts.
    const ENDPOINTS: &'static [Self::Key];
    /// The settings whose defaults differ from those of `object_store`.
    const DEFAULTS: &'static [(Self::Key, &'static str)];

    fn of_bucket(name: &str, retries: RetryConfig, connector: Connector) -> Self;
    fn set(self, key: Self::Key, value: String) -> Self;
    fn get(&self, key: &Self::Key) -> Option<String>;
    fn allow_http() -> Self::Key;
    /// The names of the variables that contradict the settings.
    fn contradicted(sources: &Sources<'_>) -> Vec<&'static str>;
    /// Takes credentials from the builder that `create` returns for the files of a folder.
    fn with_key_files(
        self,
        folder: &str,
        create: impl Fn(&Files) -> object_store::Result<Self> + Send + Sync + 'static,
    ) -> Self;
    fn with_logins(self, logins: &StoreLogins) -> object_store::Result<Self>;
}

macro_rules! builder {
    ($builder:ty, $key:ident, $cloud:ident, $environment:literal, $with_name:ident, $defaults:expr, $($endpoint:ident),+) => {
        impl Builder for $builder {
            type Key = $key;
            const ENVIRONMENT: &'static str = $environment;
            const ENDPOINTS: &'static [$key] = &[$($key::$endpoint),+];
            const DEFAULTS: &'static [($key, &'static str)] = $defaults;

            fn of_bucket(name: &str, retries: RetryConfig, connector: Connector) -> Self {
                Self::new().$with_name(name).with_retry(retries).with_http_connector(connector)
            }

            fn set(self, key: $key, value: String) -> Self {
                self.with_config(key, value)
            }

            fn get(&self, key: &$key) -> Option<String> {
                self.get_config_value(key)
            }

            fn contradicted(sources: &Sources<'_>) -> Vec<&'static str> {
                inherit::$cloud(sources)
            }

            fn with_key_files(
                self,
                folder: &str,
                create: impl Fn(&Files) -> object_store::Result<Self> + Send + Sync + 'static,
            ) -> Self {
                let provider = move |files: &Files| Ok(create(files)?.build()?.credentials().clone());
                self.with_credentials(Arc::new(KeyFiles::new(folder, $environment, provider)))
            }

            fn with_logins(self, logins: &StoreLogins) -> object_store::Result<Self> {
                logins.$cloud(self)
            }

            fn allow_http() -> $key {
                $key::Client(ClientConfigKey::AllowHttp)
            }
        }
    };
}

/// `object_store` would delete each object with the request DeleteObjects, which some compatible stores lack, such as Google Cloud
/// Storage. A bucket deletes one object at a time, so a plain `DELETE` costs no further request.
const S3_DEFAULTS: &[(AmazonS3ConfigKey, &str)] = &[(AmazonS3ConfigKey::DisableBulkDelete, "true")];

builder!(
    AmazonS3Builder,
    AmazonS3ConfigKey,
    aws,
    "AWS_",
    with_bucket_name,
    S3_DEFAULTS,
    S3Endpoint,
    Endpoint,
    StsEndpoint
);
builder!(GoogleCloudStorageBuilder, GoogleConfigKey, google, "GOOGLE_", with_bucket_name, &[], BaseUrl);
builder!(MicrosoftAzureBuilder, AzureConfigKey, azure, "AZURE_", with_container_name, &[], Endpoint);

/// The builder for a bucket, with its credentials.
fn builder_for<B: Builder>(config: &BucketConfig, variables: Vec<(String, String)>) -> Result<B, Failure> {
    install_crypto();
    let builder: B = configured(config, &variables, &Files::new())?;
    check_endpoints(&builder)?;
    let logins = StoreLogins::new(&config.settings, Environment::of_process(Clock::system()));
    let Some(folder) = config.settings.get(key_files::SETTING) else { return Ok(builder.with_logins(&logins)?) };
    let config = config.clone();
    let create = move |files: &Files| {
        let invalid =
            |failure: Failure| object_store::Error::Generic { store: key_files::SETTING, source: failure.into() };
        configured::<B>(&config, &variables, files).map_err(invalid)?.with_logins(&logins)
    };
    Ok(builder.with_key_files(folder, create))
}

/// Refuses an endpoint such as `minio:9000`. `object_store` would accept it, and then fail each request as in an outage.
fn check_endpoints<B: Builder>(builder: &B) -> Result<(), Failure> {
    for key in B::ENDPOINTS {
        let Some(endpoint) = builder.get(key).filter(|endpoint| !endpoint.is_empty()) else { continue };
        let uri = endpoint.parse::<http::Uri>();
        if !uri.is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https"))) {
            return Err(Failure::Endpoint { setting: key.as_ref().to_owned() });
        }
    }
    Ok(())
}

/// A builder with the variables that apply, then the settings, and then the files, which have the names of variables. An endpoint
/// that begins with `http://` enables plain HTTP, unless one of these forbids it.
fn configured<B: Builder>(config: &BucketConfig, variables: &[(String, String)], files: &Files) -> Result<B, Failure> {
    let key = |name: &str| -> Result<B::Key, Failure> {
        name.to_ascii_lowercase().parse().map_err(|_| Failure::UnknownSetting(name.to_owned()))
    };
    let of_variable = |name: &str, value: &String| {
        let key = key(name).ok().filter(|_| name.starts_with(B::ENVIRONMENT))?;
        Some((key, value.clone()))
    };
    let mut own = Vec::new();
    let mut logins = Values::new();
    for (name, value) in config.settings.iter().filter(|(name, _)| *name != key_files::SETTING) {
        if StoreLogins::has_setting(name) {
            logins.insert(name.to_ascii_lowercase(), value.clone());
        } else {
            own.push((key(name)?, value.clone()));
        }
    }
    own.extend(files.iter().filter_map(|(name, text)| of_variable(name, text)));
    let mut inherited: Vec<_> = variables.iter().filter_map(|(name, value)| of_variable(name, value)).collect();
    let bucket = bucket_name(&config.url);
    if config.inheritance == Inheritance::Compatible {
        let by_name = |values: &[(B::Key, String)]| -> Values {
            values.iter().map(|(key, value)| (key.as_ref().to_owned(), value.clone())).collect()
        };
        let mut settings = by_name(&own);
        settings.append(&mut logins);
        let sources = Sources { bucket, settings, variables: by_name(&inherited) };
        let contradicted = B::contradicted(&sources);
        inherited
            .retain(|(key, _)| !contradicted.contains(&key.as_ref()) && !sources.settings.contains_key(key.as_ref()));
        own.retain(|(_, value)| !value.is_empty());
    }

    let allow_http = B::allow_http();
    let is_decided = inherited.iter().chain(&own).any(|(key, _)| key.as_ref() == allow_http.as_ref());
    // The URL names the bucket, whatever the environment says.
    inherited.retain(|(key, _)| !NAMES_OF_BUCKET.contains(&key.as_ref()));
    // Only a setting limits the time of a whole request. It then takes the place of the limit for stalls.
    let timeout = key("timeout")?;
    let has_timeout = own.iter().any(|(key, _)| key.as_ref() == timeout.as_ref());
    let connector = Connector { stall_limit: if has_timeout { NO_TIMEOUT } else { config.attempt_timeout } };
    let timeout = (timeout, format!("{}s", NO_TIMEOUT.as_secs()));
    let defaults = B::DEFAULTS.iter().map(|(key, value)| (*key, (*value).to_owned()));
    let values = defaults.chain(inherited).chain([timeout]).chain(own);
    let builder = values.fold(B::of_bucket(bucket, retries(config), connector), |builder, (key, value)| {
        // A variable from a Kubernetes secret often ends with a line break, with which each request would fail.
        let is_endpoint = B::ENDPOINTS.iter().any(|endpoint| endpoint.as_ref() == key.as_ref());
        builder.set(key, if is_endpoint { value.trim().to_owned() } else { value })
    });
    let mut endpoints = B::ENDPOINTS.iter().filter_map(|key| builder.get(key));
    let is_plain = endpoints.any(|url| url.to_ascii_lowercase().starts_with("http://"));
    Ok(if is_plain && !is_decided { builder.set(allow_http, "true".to_owned()) } else { builder })
}

fn bucket_name(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.split_once('/').map_or(rest, |(name, _)| name)
}

fn below(store: impl ObjectStore, prefix: &str) -> Result<Arc<dyn ObjectStore>, Failure> {
    let prefix = Path::parse(prefix).map_err(object_store::Error::from)?;
    if prefix.as_ref().is_empty() {
        return Ok(Arc::new(store));
    }
    Ok(Arc::new(PrefixStore::new(store, prefix)))
}

#[cfg(test)]
mod tests;

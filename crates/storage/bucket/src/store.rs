//! Opens the supported object stores.

use std::fs;
use std::str::FromStr;
use std::sync::Arc;

use cloud_auth::{Environment, StoreLogins, install_crypto};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::local::LocalFileSystem;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{ClientConfigKey, ObjectStore, RetryConfig};
use stdx::Clock;

use crate::config::{BucketConfig, folder_of};
use crate::error::Failure;
use crate::folder::Folder;
use crate::key_files::{self, Files, KeyFiles};

/// How often `object_store` retries failed requests, in addition to the retries of a [`Bucket`](crate::Bucket), which can't
/// retry single parts of an upload.
const RETRIES_BELOW: usize = 2;

/// The store for a URL, and the directory if it is a local one.
pub(crate) fn open(config: &BucketConfig) -> Result<(Arc<dyn ObjectStore>, Option<Folder>), Failure> {
    if let Some(folder) = folder_of(&config.url) {
        let files = open_folder(folder)?;
        return Ok((files.clone(), Some(Folder::new(files))));
    }
    Ok((open_remote(config)?, None))
}

fn open_remote(config: &BucketConfig) -> Result<Arc<dyn ObjectStore>, Failure> {
    let Some((scheme, rest)) = config.url.split_once("://") else {
        return Err(Failure::Url(config.url.clone()));
    };
    let (name, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    match scheme {
        "memory" => Ok(Arc::new(InMemory::new())),
        "s3" => {
            let builder = with_settings(AmazonS3Builder::from_env().with_bucket_name(name), config)?;
            below(builder.with_retry(retries(config)).build()?, prefix)
        }
        "gs" => {
            let builder = with_settings(GoogleCloudStorageBuilder::from_env().with_bucket_name(name), config)?;
            below(builder.with_retry(retries(config)).build()?, prefix)
        }
        "az" => {
            let builder = with_settings(MicrosoftAzureBuilder::from_env().with_container_name(name), config)?;
            below(builder.with_retry(retries(config)).build()?, prefix)
        }
        _ => Err(Failure::Scheme(scheme.to_owned())),
    }
}

/// Opens a local directory. Files are synced, so that blocks survive a power loss.
fn open_folder(folder: &std::path::Path) -> Result<Arc<LocalFileSystem>, Failure> {
    fs::create_dir_all(folder).map_err(|error| Failure::Folder(folder.to_owned(), error))?;
    Ok(Arc::new(LocalFileSystem::new_with_prefix(folder)?.with_fsync(true)))
}

fn retries(config: &BucketConfig) -> RetryConfig {
    RetryConfig { max_retries: RETRIES_BELOW, retry_timeout: config.attempt_timeout, ..RetryConfig::default() }
}

/// The common interface of the builders of `object_store`.
trait Builder: Sized {
    type Key: FromStr + 'static;
    /// The prefix of its environment variables.
    const ENVIRONMENT: &'static str;
    /// The settings for endpoints.
    const ENDPOINTS: &'static [Self::Key];

    fn set(self, key: Self::Key, value: String) -> Self;
    fn get(&self, key: &Self::Key) -> Option<String>;
    fn allow_http() -> Self::Key;
    /// Takes credentials from files with the names of environment variables.
    fn with_key_files(self, folder: &str, logins: StoreLogins) -> Self;
    fn with_logins(self, logins: &StoreLogins) -> object_store::Result<Self>;
}

macro_rules! builder {
    ($builder:ty, $key:ident, $cloud:ident, $environment:literal, $($endpoint:ident),+) => {
        impl Builder for $builder {
            type Key = $key;
            const ENVIRONMENT: &'static str = $environment;
            const ENDPOINTS: &'static [$key] = &[$($key::$endpoint),+];

            fn set(self, key: $key, value: String) -> Self {
                self.with_config(key, value)
            }

            fn get(&self, key: &$key) -> Option<String> {
                self.get_config_value(key)
            }

            fn with_key_files(self, folder: &str, logins: StoreLogins) -> Self {
                let base = self.clone();
                let create = move |files: &Files| {
                    let own = files.iter().filter(|(name, _)| name.starts_with($environment));
                    let known = own.filter_map(|(name, text)| Some((name.to_ascii_lowercase().parse().ok()?, text)));
                    let builder = known.fold(base.clone(), |builder, (key, text)| builder.with_config(key, text));
                    Ok(builder.with_logins(&logins)?.build()?.credentials().clone())
                };
                self.with_credentials(Arc::new(KeyFiles::new(folder, create)))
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

builder!(AmazonS3Builder, AmazonS3ConfigKey, aws, "AWS_", Endpoint, S3Endpoint, StsEndpoint);
builder!(GoogleCloudStorageBuilder, GoogleConfigKey, google, "GOOGLE_", BaseUrl);
builder!(MicrosoftAzureBuilder, AzureConfigKey, azure, "AZURE_", Endpoint);

/// Applies the settings to a builder that already has those of the environment. An endpoint that begins with `http://` enables
/// plain HTTP, unless the settings forbid it.
fn with_settings<B: Builder>(mut builder: B, config: &BucketConfig) -> Result<B, Failure> {
    install_crypto();
    let key = |name: &str| name.to_ascii_lowercase().parse().map_err(|_| Failure::UnknownSetting(name.to_owned()));
    builder = builder.set(key("timeout")?, format!("{}s", config.attempt_timeout.as_secs().max(1)));
    let is_for_builder = |name: &str| name != key_files::SETTING && !StoreLogins::has_setting(name);
    for (name, value) in config.settings.iter().filter(|(name, _)| is_for_builder(name)) {
        builder = builder.set(key(name)?, value.clone());
    }
    let says_http = |name: &str| name.to_ascii_lowercase().ends_with("allow_http");
    let is_decided = config.settings.keys().any(|name| says_http(name))
        || std::env::var_os(format!("{}ALLOW_HTTP", B::ENVIRONMENT)).is_some();
    let is_plain = |key: &B::Key| builder.get(key).is_some_and(|url| url.starts_with("http://"));
    if !is_decided && B::ENDPOINTS.iter().any(is_plain) {
        builder = builder.set(B::allow_http(), "true".to_owned());
    }
    let logins = StoreLogins::new(&config.settings, Environment::of_process(Clock::system()));
    Ok(match config.settings.get(key_files::SETTING) {
        Some(folder) => builder.with_key_files(folder, logins),
        None => builder.with_logins(&logins)?,
    })
}

fn below(store: impl ObjectStore, prefix: &str) -> Result<Arc<dyn ObjectStore>, Failure> {
    let prefix = Path::parse(prefix).map_err(object_store::Error::from)?;
    if prefix.as_ref().is_empty() {
        return Ok(Arc::new(store));
    }
    Ok(Arc::new(PrefixStore::new(store, prefix)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn rotated_keys_are_used() {
        let folder = tempfile::tempdir().unwrap();
        let mut config = BucketConfig::new("s3://a");
        config.settings.insert(key_files::SETTING.to_owned(), folder.path().display().to_string());
        let builder =
            AmazonS3Builder::new().with_bucket_name("a").with_access_key_id("id").with_secret_access_key("old");
        let store = with_settings(builder, &config).unwrap().build().unwrap();
        for key in ["first", "second"] {
            fs::write(folder.path().join("AWS_SECRET_ACCESS_KEY"), format!("{key}\r\n")).unwrap();
            tokio::time::advance(std::time::Duration::from_secs(11)).await;
            assert_eq!(store.credentials().get_credential().await.unwrap().secret_key, key);
        }
    }

    #[test]
    fn a_plain_http_endpoint_enables_http() {
        let allows = |builder: AmazonS3Builder, settings: &[(&str, &str)]| {
            let mut config = BucketConfig::new("s3://a");
            config.settings = settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            with_settings(builder, &config).unwrap().get(&AmazonS3Builder::allow_http()).unwrap()
        };
        let of_environment = |name: &str, url: &str| AmazonS3Builder::new().with_config(name.parse().unwrap(), url);
        for name in ["aws_endpoint", "aws_endpoint_url", "aws_endpoint_url_s3"] {
            assert_eq!(allows(of_environment(name, "http://localhost:9000"), &[]), "true", "{name}");
            assert_eq!(allows(AmazonS3Builder::new(), &[(name, "http://localhost:9000")]), "true", "{name}");
            assert_eq!(allows(of_environment(name, "https://localhost:9000"), &[]), "false", "{name}");
        }
        let forbidden = [("aws_endpoint", "http://localhost:9000"), ("AWS_ALLOW_HTTP", "false")];
        assert_eq!(allows(AmazonS3Builder::new(), &forbidden), "false");
    }
}

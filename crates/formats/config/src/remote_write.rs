//! Remote write settings.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::NameScheme;
use yaml::{At, record};

use crate::azure_ad::AzureAd;
use crate::http::HttpSettings;
use crate::invalid::{InvalidKey, refuse};
use crate::relabel::{RelabelRule, validate_rules};
use crate::sigv4::SigV4;
use crate::tenants;
use crate::url::Url;
use crate::values::LabelName;

record! {
    /// A remote write endpoint.
    pub struct RemoteWrite: plain "*config.RemoteWriteConfig", check = check_own {
        /// The URL.
        pub url: Option<Url> => always,
        /// The timeout of a request.
        pub remote_timeout: Duration = Duration::from_secs(30),
        /// Headers of each request.
        pub headers: BTreeMap<String, String>,
        /// Relabelling rules for samples.
        pub write_relabel_configs: Vec<RelabelRule>,
        /// A name for logs and metrics; unique unless empty.
        pub name: String,
        /// Whether exemplars are sent.
        pub send_exemplars: bool,
        /// Whether native histograms are sent.
        pub send_native_histograms: bool,
        /// Whether requests are spread over all addresses of the host name.
        pub round_robin_dns: bool,
        /// The protobuf message: `prometheus.WriteRequest` or `io.prometheus.write.v2.Request`.
        pub protobuf_message: String = WRITE_V1.to_owned(),
        /// The mode of remote write 2.0: `none`, `stateless` or `stateless-st`.
        pub mode: String,
        /// Whether requests that fail are logged.
        pub failed_request_logging: bool,
        /// The HTTP client settings.
        pub http: HttpSettings = HttpSettings { enable_http2: false, ..HttpSettings::default() } => inline,
        /// Queue settings.
        pub queue_config: Queue,
        /// Metadata settings.
        pub metadata_config: SendMetadata,
        /// How to sign requests for AWS.
        pub sigv4: Option<SigV4>,
        /// Azure authentication.
        pub azuread: Option<AzureAd>,
        /// Google authentication.
        pub google_iam: Option<GoogleIam>,
        /// Whether native histograms with custom buckets are sent as classic histograms.
        pub convert_nhcb_to_classic: bool,
        /// The tenants whose samples are sent; empty: that of the process.
        pub tenants: Vec<String>,
    }
}

record! {
    /// Queue settings.
    pub struct Queue: "config.QueueConfig" {
        /// The capacity of each queue in samples.
        pub capacity: i64 = 10_000,
        /// The maximum number of queues.
        pub max_shards: i64 = 50,
        /// The minimum number of queues.
        pub min_shards: i64 = 1,
        /// The maximum number of samples per request.
        pub max_samples_per_send: i64 = 2000,
        /// The maximum time that a sample waits for others.
        pub batch_send_deadline: Duration = Duration::from_secs(5),
        /// The minimum backoff.
        pub min_backoff: Duration = Duration::from_millis(30),
        /// The maximum backoff.
        pub max_backoff: Duration = Duration::from_secs(5),
        /// Whether to retry requests that failed with status 429.
        pub retry_on_http_429: bool,
        /// The maximum age of a sample; 0 for no limit.
        pub sample_age_limit: Duration,
        /// The labels by which Prometheus assigns series to its queues. Ringwood ignores them.
        pub shard_by_labels: Vec<LabelName>,
    }
}

record! {
    /// Metadata settings.
    pub struct SendMetadata: "config.MetadataConfig" {
        /// Whether metadata are sent.
        pub send: bool = true => always,
        /// How often.
        pub send_interval: Duration = Duration::from_secs(60) => always,
        /// The maximum number of metadata entries per request.
        pub max_samples_per_send: i64 = 2000,
    }
}

record! {
    /// Google authentication.
    pub struct GoogleIam: "googleiam.Config" {
        /// The credentials file; without one, the default credentials of Google's libraries.
        pub credentials_file: String,
    }
}

const WRITE_V1: &str = "prometheus.WriteRequest";
const WRITE_V2: &str = "io.prometheus.write.v2.Request";

impl RemoteWrite {
    /// Whether the protocol is remote write 2.0.
    pub fn is_version_2(&self) -> bool {
        self.protobuf_message == WRITE_V2
    }

    fn check_own(&mut self, at: &mut At<'_>) {
        if self.url.is_none() {
            at.invalid_key("url", "url for remote_write is empty");
        }
        check_headers(
            &self.headers,
            "authorization header must be changed via the basic_auth, authorization, oauth2, sigv4, azuread or google_iam parameter",
            at,
        );
        if !matches!(self.protobuf_message.as_str(), WRITE_V1 | WRITE_V2) {
            let message = format!(
                "invalid protobuf_message value: unknown type for remote write protobuf message {}, supported: {WRITE_V1}, {WRITE_V2}",
                self.protobuf_message
            );
            at.invalid_key("protobuf_message", message);
        }
        self.check_mode(at);
        self.http.validate(at);
        if let Err(InvalidKey { key, message }) = self.queue_config.validate() {
            at.in_key("queue_config", |at| at.invalid_key(key, message));
        }
        self.check_authentication(at);
        tenants::check(&self.tenants, at);
        if self.tenants.len() > 1 && tenants::has_header(&self.headers, &self.http) {
            let message = "the series of several tenants would be mixed: remove the header X-Scope-OrgID, or use one entry for each";
            at.invalid_key("tenants", message);
        }
    }

    fn check_mode(&self, at: &mut At<'_>) {
        let mode = &self.mode;
        let message = match mode.trim().to_lowercase().as_str() {
            "" | "none" => return,
            "stateless" | "stateless-st" if self.is_version_2() => return,
            "stateless" | "stateless-st" => format!("the mode {mode:?} needs the protobuf_message {WRITE_V2}"),
            _ => format!("unknown remote write mode {mode:?}, supported: none, stateless, stateless-st"),
        };
        at.invalid_key("mode", message);
    }

    fn check_authentication(&self, at: &mut At<'_>) {
        let ways = [
            ("basic_auth", self.http.basic_auth.is_some()),
            ("authorization", self.http.authorization.is_some()),
            ("oauth2", self.http.oauth2.is_some()),
            ("sigv4", self.sigv4.is_some()),
            ("azuread", self.azuread.is_some()),
            ("google_iam", self.google_iam.is_some()),
        ];
        let given: Vec<_> = ways.iter().filter(|(_, is_given)| *is_given).map(|(key, _)| *key).collect();
        if given.len() > 1 {
            at.invalid(format!("at most one of basic_auth, authorization, oauth2, sigv4, azuread or google_iam must be configured. Currently configured: [{}]", given.join(" ")));
        }
    }

    /// Checks the rules against the validation scheme for names.
    pub(crate) fn complete(&self, names: NameScheme, at: &mut At<'_>) {
        let null = "empty or null relabeling rule in remote write config";
        validate_rules(&self.write_relabel_configs, "write_relabel_configs", names, null, at);
    }
}

impl Queue {
    fn validate(&self) -> Result<(), InvalidKey> {
        if self.max_shards <= 0 {
            refuse("max_shards", "remote write queue max_shards must be positive")
        } else if self.min_shards <= 0 {
            refuse("min_shards", "remote write queue min_shards must be positive")
        } else if self.min_shards > self.max_shards {
            refuse("min_shards", "remote write queue min_shards must not be greater than max_shards")
        } else if self.max_samples_per_send <= 0 {
            refuse("max_samples_per_send", "remote write queue max_samples_per_send must be positive")
        } else if self.capacity <= 0 {
            refuse("capacity", "remote write queue capacity must be positive")
        } else if self.max_backoff < self.min_backoff {
            refuse("max_backoff", "remote write queue max_backoff must not be less than min_backoff")
        } else if BTreeSet::from_iter(&self.shard_by_labels).len() < self.shard_by_labels.len() {
            refuse("shard_by_labels", "remote write queue shard_by_labels must not repeat a label name")
        } else {
            Ok(())
        }
    }
}

/// Headers that the protocol or the connection sets, in lower case.
const RESERVED_HEADERS: [&str; 16] = [
    "host",
    "content-encoding",
    "content-length",
    "content-type",
    "user-agent",
    "connection",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "www-authenticate",
    "accept-encoding",
    "x-prometheus-remote-write-version",
    "x-prometheus-remote-read-version",
    "x-amz-date",
    "x-amz-security-token",
    "x-amz-content-sha256",
];

/// Checks the `headers` of the mapping `at`. The message about `authorization` differs.
pub(crate) fn check_headers(headers: &BTreeMap<String, String>, authorization: &str, at: &mut At<'_>) {
    for header in headers.keys() {
        let lower = header.to_ascii_lowercase();
        let message = if lower == "authorization" {
            authorization.to_owned()
        } else if RESERVED_HEADERS.contains(&lower.as_str()) {
            format!("{header} is a reserved header. It must not be changed")
        } else {
            continue;
        };
        at.in_key("headers", |at| at.invalid_key(header, message));
    }
}

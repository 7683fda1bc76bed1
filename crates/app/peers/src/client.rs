//! The client, and the requests that it makes.

mod rules;

use std::path::Path;
use std::time::Duration;

use api::{ActiveTarget, DroppedTarget, Health, RuleGroups, TargetMetadata, TargetStates, Targets};
use config::RealFiles;
use http::{HeaderValue, StatusCode};
use http_client::{HttpClient, HttpClientConfig, Request};
use model::{Labels, Metadata, TenantId, Timestamp};
use serde::de::DeserializeOwned;
use serde_json::Value;
use stdx::Clock;

/// The timeout of a request.
const LIMIT: Duration = Duration::from_secs(5);
/// The largest response: the targets of a large scraper.
const ANSWER_BYTES: u64 = 256 << 20;

/// The client for other processes. Cheap to clone.
#[derive(Clone)]
pub struct Peers {
    client: HttpClient,
}

/// Why a request to another process failed.
pub enum PeerError {
    /// There was no response, or none that can be read.
    NoAnswer(String),
    /// The process answered with this status and body.
    Status(StatusCode, String),
}

impl Peers {
    /// A client with the settings of `--http.config.file`.
    ///
    /// # Errors
    /// If the configuration file or the settings in it are invalid.
    pub fn new(http_config: Option<&Path>, clock: Clock) -> Result<Self, String> {
        let client = HttpClient::new(http_settings(http_config)?, clock).map_err(|error| error.to_string())?;
        Ok(Self { client })
    }

    /// The targets that another scraper has for a tenant. The address may be a URL with a path.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn targets(&self, address: &str, tenant: &TenantId, states: TargetStates) -> Result<Targets, String> {
        let state = match states {
            TargetStates::Active => "active",
            TargetStates::Dropped => "dropped",
            TargetStates::Any => "any",
        };
        let answer = self
            .ask(&format!("{}/api/v1/targets?scope=process&owners=true&state={state}", url_of(address)), Some(tenant))
            .await?;
        let targets = targets_of(&answer["data"]).ok_or("invalid response")?;
        Ok(Targets { warnings: warnings_of(&answer), ..targets })
    }

    /// The metadata of one metric or of all, from the targets of another scraper.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn target_metadata(
        &self,
        address: &str,
        tenant: &TenantId,
        metric: Option<&str>,
    ) -> Result<Vec<TargetMetadata>, String> {
        // A request for all metrics returns the metric with each item, and needs no escaping of the name.
        let answer =
            self.ask(&format!("{}/api/v1/targets/metadata?scope=process", url_of(address)), Some(tenant)).await?;
        let all = answer["data"].as_array().and_then(|all| all.iter().map(metadata_of).collect::<Option<Vec<_>>>());
        let mut all = all.ok_or("invalid response")?;
        all.retain(|found| metric.is_none_or(|metric| metric == &*found.metric));
        Ok(all)
    }

    /// The rule groups of another ruler.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn rule_groups(&self, address: &str, tenant: &TenantId) -> Result<RuleGroups, String> {
        let answer =
            self.ask(&format!("{}/api/v1/rules?scope=process&lint=true", url_of(address)), Some(tenant)).await?;
        Ok(RuleGroups {
            groups: rules::groups_of(&answer["data"]).ok_or("invalid response")?,
            warnings: warnings_of(&answer),
        })
    }

    /// The PrometheusRule objects that a scraper offers, unless they have the hash `known`. The default, if it has no such route.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn rule_objects<Offer: DeserializeOwned + Default>(
        &self,
        address: &str,
        known: &str,
    ) -> Result<Offer, String> {
        match self.ask(&format!("{}/api/v1/rules/objects?known={known}", url_of(address)), None).await {
            Ok(mut answer) => serde_json::from_value(answer.get_mut("data").map(Value::take).unwrap_or_default())
                .map_err(|error| error.to_string()),
            // The scraper or its gateway has an older version.
            Err(PeerError::Status(StatusCode::NOT_FOUND, _)) => Ok(Offer::default()),
            Err(error) => Err(error.into()),
        }
    }

    /// A JSON document at a URL.
    ///
    /// # Errors
    /// If the request fails, or the response is invalid.
    pub async fn get(&self, url: &str) -> Result<Value, PeerError> {
        self.ask(url, None).await
    }

    async fn ask(&self, url: &str, tenant: Option<&TenantId>) -> Result<Value, PeerError> {
        let uri = url.parse().map_err(|error| PeerError::NoAnswer(format!("{url}: {error}")))?;
        let mut request = Request { max_bytes: ANSWER_BYTES, ..Request::get(uri, LIMIT) };
        if let Some(tenant) = tenant.and_then(|tenant| HeaderValue::from_str(tenant.as_str()).ok()) {
            request.headers.insert("x-scope-orgid", tenant);
        }
        let response = self.client.send(request).await.map_err(|error| PeerError::NoAnswer(error.to_string()))?;
        let body = response.decoded(ANSWER_BYTES).map_err(|error| PeerError::NoAnswer(error.to_string()))?;
        if !response.status.is_success() {
            return Err(PeerError::Status(response.status, String::from_utf8_lossy(&body).trim().to_owned()));
        }
        serde_json::from_slice(&body).map_err(|error| PeerError::NoAnswer(error.to_string()))
    }
}

impl From<PeerError> for String {
    fn from(error: PeerError) -> Self {
        match error {
            PeerError::NoAnswer(why) => why,
            PeerError::Status(status, body) => format!("{status}: {body}"),
        }
    }
}

/// The settings of `--http.config.file`.
///
/// # Errors
/// The mistakes in the file.
pub fn http_settings(file: Option<&Path>) -> Result<HttpClientConfig, String> {
    let Some(file) = file else { return Ok(HttpClientConfig::default()) };
    let loaded = config::load_http(file, &RealFiles).map_err(|errors| format!("--http.config.file: {errors}"))?;
    Ok(loaded.client())
}

/// The URL of a process with this address, which has a scheme if its server speaks TLS.
fn url_of(address: &str) -> String {
    if address.contains("://") { address.to_owned() } else { format!("http://{address}") }
}

fn warnings_of(answer: &Value) -> Vec<String> {
    answer["warnings"].as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

fn targets_of(data: &Value) -> Option<Targets> {
    let active = data["activeTargets"].as_array()?.iter().map(active_of).collect::<Option<_>>()?;
    let dropped = data["droppedTargets"].as_array()?.iter().map(dropped_of).collect::<Option<_>>()?;
    let counts = data["droppedTargetCounts"].as_object();
    let counts = counts.into_iter().flatten().filter_map(|(pool, count)| Some((pool.clone(), count.as_u64()?)));
    Some(Targets { active, dropped, dropped_counts: counts.collect(), ..Targets::default() })
}

fn active_of(value: &Value) -> Option<ActiveTarget> {
    let text = |name: &str| value[name].as_str().map(str::to_owned);
    Some(ActiveTarget {
        discovered_labels: labels_of(&value["discoveredLabels"])?,
        labels: labels_of(&value["labels"])?,
        scrape_pool: text("scrapePool")?,
        scrape_url: text("scrapeUrl")?,
        global_url: text("globalUrl")?,
        last_error: text("lastError")?,
        last_scrape: timestamp_of(value["lastScrape"].as_str()?),
        last_scrape_duration: Duration::try_from_secs_f64(value["lastScrapeDuration"].as_f64()?).ok()?,
        health: match value["health"].as_str()? {
            "up" => Health::Up,
            "down" => Health::Down,
            _ => Health::Unknown,
        },
        scrape_interval: text("scrapeInterval")?,
        scrape_timeout: text("scrapeTimeout")?,
        owner: text("ring").zip(text("scraper")),
    })
}

fn dropped_of(value: &Value) -> Option<DroppedTarget> {
    let scrape_pool = value["scrapePool"].as_str()?.to_owned();
    Some(DroppedTarget { discovered_labels: labels_of(&value["discoveredLabels"])?, scrape_pool })
}

fn metadata_of(value: &Value) -> Option<TargetMetadata> {
    let text = |name: &str| value[name].as_str();
    Some(TargetMetadata {
        target: labels_of(&value["target"])?,
        metric: text("metric")?.into(),
        metadata: Metadata {
            metric_type: text("type")?.parse().ok()?,
            help: text("help")?.into(),
            unit: text("unit")?.into(),
        },
    })
}

fn labels_of(value: &Value) -> Option<Labels> {
    let pairs = value.as_object()?.iter().map(|(name, value)| Some((name.as_str(), value.as_str()?)));
    Some(Labels::from_pairs(pairs.collect::<Option<Vec<_>>>()?))
}

/// A time as the API writes it, in UTC: `2026-01-02T03:04:05.678Z`; `None` for the zero time.
fn timestamp_of(text: &str) -> Option<Timestamp> {
    let (date, time) = text.strip_suffix('Z')?.split_once('T')?;
    let mut date = date.splitn(3, '-').map(|part| part.parse::<i64>().ok());
    let (year, month, day) = (date.next()??, date.next()??, date.next()??);
    let (clock, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let mut clock = clock.splitn(3, ':').map(|part| part.parse::<i64>().ok());
    let (hour, minute, second) = (clock.next()??, clock.next()??, clock.next()??);
    let millis: i64 = format!("{fraction:0<3}").get(..3)?.parse().ok()?;
    // Days since the epoch by the civil calendar: years begin in March, so that leap days come last.
    let (y, m) = if month > 2 { (year, month - 3) } else { (year - 1, month + 9) };
    let (era, year_of_era) = (y.div_euclid(400), y.rem_euclid(400));
    let days =
        era * 146_097 + year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + (153 * m + 2) / 5 + day - 1 - 719_468;
    let ms = ((days * 24 + hour) * 60 + minute) * 60_000 + second * 1000 + millis;
    (year > 1).then_some(Timestamp(ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_of_the_api_are_parsed() {
        assert_eq!(timestamp_of("1970-01-01T00:00:00.001Z"), Some(Timestamp(1)));
        assert_eq!(timestamp_of("2026-11-21T09:27:55.5Z"), Some(Timestamp(1_795_253_275_500)));
        assert_eq!(timestamp_of("2024-02-29T23:59:59Z"), Some(Timestamp(1_709_251_199_000)));
        assert_eq!(timestamp_of("0001-01-01T00:00:00Z"), None);
        assert_eq!(timestamp_of("yesterday"), None);
    }
}

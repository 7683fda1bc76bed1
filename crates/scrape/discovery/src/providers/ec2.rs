//! Targets in Amazon EC2: instances.

mod api;
mod credentials;
mod instance;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use http_client::HttpClientConfig;
use model::Labels;
use serde::Deserialize;

use self::api::{Api, List, field};
use self::credentials::Credentials;
use self::instance::Reservation;
use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::group::TargetGroup;
use crate::poller::{Poller, Source};

const VERSION: &str = "2016-11-15";

/// Settings of EC2 discovery. An empty text is not set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Ec2Config {
    /// The URL of the API, if it is not that of the region.
    endpoint: String,
    /// The region, if it is not that of the environment.
    region: String,
    /// Fixed credentials.
    keys: Option<AccessKey>,
    /// A profile of the shared credentials file.
    profile: String,
    /// A role to assume.
    role_arn: String,
    /// The ID that the role's trust policy asks for.
    external_id: String,
    /// The port of targets.
    port: u16,
    /// Which instances to list: names of filters with their values.
    filters: Vec<(String, Vec<String>)>,
    /// The refresh interval.
    refresh_interval: Duration,
    /// The HTTP client settings.
    client: HttpClientConfig,
}

impl Provider for Ec2Config {
    const NAME: &'static str = "ec2";

    fn read(settings: &dyn Settings) -> Self {
        let text = |key| settings.text(key).to_owned();
        let key = AccessKey { id: text("access_key"), secret: settings.secret("secret_key").to_owned() };
        Self {
            endpoint: text("endpoint"),
            region: text("region"),
            keys: Some(key).filter(|key| !key.id.is_empty() && !key.secret.is_empty()),
            profile: text("profile"),
            role_arn: text("role_arn"),
            external_id: text("external_id"),
            port: settings.port(),
            filters: settings.filters("filters"),
            refresh_interval: settings.duration("refresh_interval"),
            client: settings.client(),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, String> {
        Ok(Box::new(Instances::mechanism(self, context)?))
    }
}

/// An access key of AWS.
#[derive(Clone, PartialEq, Eq)]
struct AccessKey {
    /// Its ID.
    id: String,
    /// Its secret.
    secret: String,
}

/// Shows no secret.
impl fmt::Debug for AccessKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AccessKey").field("id", &self.id).finish_non_exhaustive()
    }
}

/// Lists the instances of a region.
struct Instances {
    config: Ec2Config,
    api: Api,
    credentials: Credentials,
    /// The ID of each availability zone by its name, once they are read.
    zone_ids: Option<BTreeMap<String, String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Page {
    reservation_set: List<Reservation>,
    #[serde(default)]
    next_token: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Zones {
    availability_zone_info: List<Zone>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Zone {
    zone_name: String,
    zone_id: String,
}

/// A setting, or else the first of these environment variables that is set.
fn setting_or(setting: &str, variables: &[&str]) -> Option<String> {
    let of_environment = variables.iter().filter_map(|name| std::env::var(name).ok());
    [setting.to_owned()].into_iter().chain(of_environment).find(|value| !value.is_empty())
}

impl Instances {
    fn mechanism(config: &Ec2Config, context: &Context) -> Result<Poller<Self>, String> {
        let region = setting_or(&config.region, &["AWS_REGION", "AWS_DEFAULT_REGION"]);
        let region = region.ok_or("neither region nor the environment variable AWS_REGION is set")?;
        let client = context.client(&config.client).map_err(|error| error.message())?;
        let sts = Api::new(client.clone(), "sts", &region, "")?;
        let instances = Self {
            config: config.clone(),
            api: Api::new(client, "ec2", &region, &config.endpoint)?,
            credentials: Credentials::new(config.clone(), sts, context.clock.clone()),
            zone_ids: None,
        };
        Ok(Poller::new(instances, config.refresh_interval, context))
    }

    fn filters(&self) -> String {
        let mut form = String::new();
        for (number, (name, values)) in (1..).zip(&self.config.filters) {
            form += &field(&format!("Filter.{number}.Name"), name);
            form.extend((1..).zip(values).map(|(at, value)| field(&format!("Filter.{number}.Value.{at}"), value)));
        }
        form
    }
}

impl Source for Instances {
    const NAME: &'static str = Ec2Config::NAME;

    fn name(&self) -> &str {
        &self.api.region
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, String> {
        let credential = self.credentials.current().await?;
        if self.zone_ids.is_none() {
            match self.api.call::<Zones>(("DescribeAvailabilityZones", VERSION), "", &credential).await {
                Ok(zones) => {
                    let zones = zones.availability_zone_info.item.into_iter();
                    self.zone_ids = Some(zones.map(|zone| (zone.zone_name, zone.zone_id)).collect());
                }
                // As in Prometheus, the permission for this is optional.
                Err(error) => tracing::debug!(error, "cannot read the IDs of the availability zones"),
            }
        }
        let (mut targets, mut token) = (Vec::new(), String::new());
        loop {
            let form = if token.is_empty() { self.filters() } else { self.filters() + &field("NextToken", &token) };
            let page: Page = self.api.call(("DescribeInstances", VERSION), &form, &credential).await?;
            for reservation in &page.reservation_set.item {
                targets.extend(reservation.targets(self.config.port, self.zone_ids.as_ref()));
            }
            if page.next_token.is_empty() {
                let labels = Labels::from_pairs([("__meta_ec2_region", self.api.region.as_str())]);
                return Ok(vec![TargetGroup { source: self.api.region.clone(), targets, labels }]);
            }
            if page.next_token == token {
                return Err("DescribeInstances: the server repeats a page".to_owned());
            }
            token = page.next_token;
        }
    }
}

//! Targets in Amazon EC2: instances.

mod instance;

use std::collections::BTreeMap;
use std::time::Duration;

use cloud_auth::aws::Credentials;
use model::Labels;
use serde::Deserialize;

pub(super) use self::instance::Instance;
use self::instance::Reservation;
use super::amazon::{Api, AwsConfig, List, field};
use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::{BuildError, RefreshError};
use crate::group::TargetGroup;
use crate::pages::Pages;
use crate::poller::{Poller, Source};

/// Settings of EC2 discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Ec2Config {
    /// The endpoint, the region and the credentials.
    aws: AwsConfig,
    /// The port of targets.
    port: u16,
    /// Which instances to list: names of filters with their values.
    filters: Vec<(String, Vec<String>)>,
    /// The refresh interval.
    refresh_interval: Duration,
}

impl Provider for Ec2Config {
    const NAME: &'static str = "ec2";

    fn read(settings: &dyn Settings) -> Self {
        Self {
            aws: AwsConfig::read(settings),
            port: settings.port(),
            filters: settings.filters("filters"),
            refresh_interval: settings.duration("refresh_interval"),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        let instances = Instances {
            config: self.clone(),
            api: self.aws.api("ec2", &self.aws.endpoint, context)?,
            credentials: self.aws.credentials(context)?,
            zone_ids: None,
        };
        Ok(Box::new(Poller::new(instances, self.refresh_interval, context)))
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

/// A response to `DescribeInstances`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct InstancePage {
    pub(super) reservation_set: List<Reservation>,
    #[serde(default)]
    pub(super) next_token: String,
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

impl Instances {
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
    const IS_CLOUD: bool = true;

    fn name(&self) -> &str {
        &self.api.region
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let credential = self.credentials.current().await?;
        if self.zone_ids.is_none() {
            match self.api.call::<Zones>("DescribeAvailabilityZones", "", &credential).await {
                Ok(zones) => {
                    let zones = zones.availability_zone_info.item.into_iter();
                    self.zone_ids = Some(zones.map(|zone| (zone.zone_name, zone.zone_id)).collect());
                }
                // As in Prometheus, the permission for this is optional.
                Err(error) => tracing::debug!(%error, "cannot read the IDs of the availability zones"),
            }
        }
        let mut pages = Pages::new("");
        let mut targets = Vec::new();
        while let Some(token) = pages.next() {
            let form = if token.is_empty() { self.filters() } else { self.filters() + &field("NextToken", &token) };
            let page: InstancePage = self.api.call("DescribeInstances", &form, &credential).await?;
            for reservation in &page.reservation_set.item {
                targets.extend(reservation.targets(self.config.port, self.zone_ids.as_ref()));
            }
            pages.follow(&page.next_token)?;
        }
        let labels = Labels::from_pairs([("__meta_ec2_region", self.api.region.as_str())]);
        Ok(vec![TargetGroup { source: self.api.region.clone(), targets, labels }])
    }
}

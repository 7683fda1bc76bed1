//! Targets in Google Compute Engine: instances.

use std::time::Duration;

use cloud_auth::{Tokens, google};
use http::HeaderMap;
use http_client::rest::{CloudClient, Json, encoded, form};
use model::Labels;
use serde_json::Value;

use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::{BuildError, RefreshError};
use crate::group::TargetGroup;
use crate::pages::Pages;
use crate::poller::{Poller, Source};
use crate::target::Target;
use crate::text::surrounded;

const URL: &str = "https://compute.googleapis.com/compute/v1";
const SCOPE: &str = "https://www.googleapis.com/auth/compute.readonly";

const FIELDS: &[(&str, &str)] = &[
    ("zone", "zone"),
    ("instance_id", "id"),
    ("instance_name", "name"),
    ("instance_status", "status"),
    ("machine_type", "machineType"),
    ("network", "networkInterfaces.0.network"),
    ("subnetwork", "networkInterfaces.0.subnetwork"),
    ("private_ip", "networkInterfaces.0.networkIP"),
];

/// Settings of GCE discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GceConfig {
    /// The project.
    project: String,
    /// The zone.
    zone: String,
    /// Which instances to list; all if it is empty.
    filter: String,
    /// The port of targets.
    port: u16,
    /// The separator of network tags in their label.
    tag_separator: String,
    /// The refresh interval.
    refresh_interval: Duration,
}

impl Provider for GceConfig {
    const NAME: &'static str = "gce";

    fn read(settings: &dyn Settings) -> Self {
        let text = |key| settings.text(key).to_owned();
        Self {
            project: text("project"),
            zone: text("zone"),
            filter: text("filter"),
            port: settings.port(),
            tag_separator: text("tag_separator"),
            refresh_interval: settings.duration("refresh_interval"),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        let environment = context.environment();
        let instances = Instances {
            config: self.clone(),
            source: format!("GCE_{}_{}", self.project, self.zone),
            client: environment.public_client()?,
            tokens: google::tokens(SCOPE, &environment),
        };
        Ok(Box::new(Poller::new(instances, self.refresh_interval, context)))
    }
}

/// Lists the instances of a project in a zone.
struct Instances {
    config: GceConfig,
    source: String,
    client: CloudClient,
    tokens: Tokens,
}

impl Instances {
    async fn targets(&self, headers: &HeaderMap) -> Result<Vec<Labels>, RefreshError> {
        let GceConfig { project, zone, filter, .. } = &self.config;
        let url = format!("{URL}/projects/{}/zones/{}/instances", encoded(project), encoded(zone));
        let mut pages = Pages::new("");
        let mut targets = Vec::new();
        while let Some(token) = pages.next() {
            let query = form(&[("prettyPrint", "false"), ("filter", filter), ("pageToken", &token)]);
            let page = self.client.get(&format!("{url}?{query}"), headers).await?;
            // A page without instances has its kind, but no list.
            let instances = if page.has("kind") { page.items("items") } else { page.list("items")? };
            targets.extend(instances.iter().filter_map(|instance| target(instance, &self.config)));
            pages.follow(page.text("nextPageToken"))?;
        }
        Ok(targets)
    }
}

impl Source for Instances {
    const NAME: &'static str = GceConfig::NAME;
    const IS_CLOUD: bool = true;

    fn name(&self) -> &str {
        &self.source
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let headers = self.tokens.headers().await?;
        let targets = self.targets(&headers).await.inspect_err(|_| self.tokens.clear())?;
        Ok(vec![TargetGroup { source: self.source.clone(), targets, labels: Labels::empty() }])
    }
}

/// `None` for an instance without network interfaces.
fn target(instance: &Value, config: &GceConfig) -> Option<Labels> {
    let interfaces = instance.items("networkInterfaces");
    let primary = interfaces.first()?;
    let mut target = Target::new(GceConfig::NAME);
    target.set("project", &config.project).copy(instance, FIELDS).copy_map("label", instance.at("labels"));
    target.set("tags", &surrounded(&instance.texts("tags.items"), &config.tag_separator));
    for interface in interfaces {
        target.set_keyed("interface_ipv4", interface.text("name"), interface.text("networkIP"));
    }
    for item in instance.items("metadata.items") {
        target.set_keyed("metadata", item.text("key"), item.text("value"));
    }
    if primary.text("accessConfigs.0.type") == "ONE_TO_ONE_NAT" {
        target.set("public_ip", primary.text("accessConfigs.0.natIP"));
    }
    Some(target.build(primary.text("networkIP"), config.port))
}

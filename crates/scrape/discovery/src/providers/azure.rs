//! Targets in Azure: virtual machines, also those of scale sets.

mod api;
mod interfaces;
mod machine;

use std::collections::BTreeMap;
use std::time::Duration;

use cloud_auth::azure::{Identity, Proof};
use cloud_auth::{AuthError, Tokens, Variables};
use futures::future::{join, try_join_all};
use http::HeaderMap;
use http_client::HttpClientConfig;
use http_client::rest::{Json, encoded};
use model::Labels;
use serde_json::Value;

use self::api::{Api, Cloud};
use self::interfaces::{Interface, Interfaces};
use self::machine::{Machine, power_state, resource_group};
use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::{BuildError, RefreshError};
use crate::group::TargetGroup;
use crate::metrics::Metrics;
use crate::poller::{Poller, Source};
use crate::settings::Secret;

/// Settings of Azure discovery. An empty text is not set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AzureConfig {
    /// The name of the cloud.
    environment: String,
    /// The subscription.
    subscription_id: String,
    /// The only resource group to list.
    resource_group: String,
    /// `OAuth`, `ManagedIdentity`, `WorkloadIdentity` or `SDK`.
    authentication_method: String,
    /// The tenant of the application.
    tenant_id: String,
    /// The application, or a managed identity that a user has assigned.
    client_id: String,
    /// The secret of the application.
    client_secret: Secret,
    /// The port of targets.
    port: u16,
    /// The refresh interval.
    refresh_interval: Duration,
    /// The HTTP client settings for Resource Manager. As in Prometheus, requests for tokens do not use them.
    client: HttpClientConfig,
}

impl Provider for AzureConfig {
    const NAME: &'static str = "azure";

    fn read(settings: &dyn Settings) -> Self {
        let text = |key| settings.text(key).to_owned();
        Self {
            environment: text("environment"),
            subscription_id: text("subscription_id"),
            resource_group: text("resource_group"),
            authentication_method: text("authentication_method"),
            tenant_id: text("tenant_id"),
            client_id: text("client_id"),
            client_secret: Secret(settings.secret("client_secret").to_owned()),
            port: settings.port(),
            refresh_interval: settings.duration("refresh_interval"),
            client: settings.client(),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        let cloud = Cloud::named(&self.environment)?;
        let identity = self.identity(&context.variables);
        let identity =
            identity.map_err(|error| BuildError::AzureIdentity(self.authentication_method.clone(), error))?;
        let machines = Machines {
            config: self.clone(),
            tokens: identity.tokens(cloud.authority, &format!("{}/.default", cloud.audience), &context.environment()),
            api: Api::new(context.cloud_client(&self.client)?, cloud, &self.subscription_id),
            interfaces: Interfaces::new(self.refresh_interval, context),
            states: BTreeMap::new(),
            metrics: context.metrics.clone(),
        };
        Ok(Box::new(Poller::new(machines, self.refresh_interval, context)))
    }
}

impl AzureConfig {
    /// The identity that `authentication_method` selects.
    fn identity(&self, variables: &Variables) -> Result<Identity, AuthError> {
        let identity = match self.authentication_method.as_str() {
            "ManagedIdentity" => Identity::Managed(self.client_id.clone()),
            "WorkloadIdentity" => Identity::workload("", variables)?,
            "SDK" => Identity::selected(&self.tenant_id, variables)?,
            _ => Identity::application(&self.tenant_id, &self.client_id, Proof::Secret(self.client_secret.0.clone())),
        };
        identity.check_platform(variables)?;
        Ok(identity)
    }
}

/// Lists the machines of a subscription.
struct Machines {
    config: AzureConfig,
    tokens: Tokens,
    api: Api,
    interfaces: Interfaces,
    /// The power states that were listed last, by [`Machine::id`].
    states: BTreeMap<String, String>,
    metrics: Metrics,
}

/// A group of equal machines.
struct ScaleSet {
    group: String,
    name: String,
    /// Whether its members are ordinary machines, which the list of power states includes.
    is_flexible: bool,
}

impl Machines {
    async fn targets(&mut self) -> Result<Vec<Labels>, RefreshError> {
        let headers = self.tokens.headers().await?;
        let (machines, states) = join(self.machines(&headers), self.power_states(&headers)).await;
        let machines = machines?;
        match states {
            Ok(states) => self.states = states,
            // Credentials for one resource group may lack the right to this list.
            Err(error) => {
                tracing::warn!(%error, "the power states of machines in Azure are not refreshed");
                self.metrics.azure_failures.inc();
            }
        }
        self.interfaces.remove_expired();
        let targets = machines.iter().map(|machine| self.target(machine, &headers));
        Ok(try_join_all(targets).await?.into_iter().flatten().collect())
    }

    async fn machines(&self, headers: &HeaderMap) -> Result<Vec<Machine>, RefreshError> {
        let config = &self.config;
        let mut machines = Vec::new();
        let mut scale_sets = Vec::new();
        let group = &config.resource_group;
        let mut add = |machine: &_| Machine::read(machine, "", config).map(|machine| machines.push(machine));
        self.api.list(group, "virtualMachines", None, headers, &mut add).await?;
        let mut add = |set: &Value| {
            scale_sets.push(ScaleSet {
                group: resource_group(set.text("id"))?.to_owned(),
                name: set.text("name").to_owned(),
                is_flexible: set.text("properties.orchestrationMode") == "Flexible",
            });
            Ok(())
        };
        self.api.list(group, "virtualMachineScaleSets", None, headers, &mut add).await?;
        let members = scale_sets.iter().map(|set| self.members(set, headers));
        machines.extend(try_join_all(members).await?.into_iter().flatten());
        Ok(machines)
    }

    async fn members(&self, set: &ScaleSet, headers: &HeaderMap) -> Result<Vec<Machine>, RefreshError> {
        let path = format!("virtualMachineScaleSets/{}/virtualMachines", encoded(&set.name));
        let mut machines = Vec::new();
        let mut add =
            |machine: &_| Machine::read(machine, &set.name, &self.config).map(|machine| machines.push(machine));
        // Azure refuses this option for a flexible set.
        let with_states = (!set.is_flexible).then_some("$expand=instanceView");
        self.api.list(&set.group, &path, with_states, headers, &mut add).await?;
        Ok(machines)
    }

    /// The power states of ordinary machines. Azure lists them only for a whole subscription.
    async fn power_states(&self, headers: &HeaderMap) -> Result<BTreeMap<String, String>, RefreshError> {
        let mut states = BTreeMap::new();
        let mut add = |machine: &Value| {
            states.extend(power_state(machine).map(|state| (machine.text("id").to_lowercase(), state)));
            Ok(())
        };
        self.api.list("", "virtualMachines", Some("statusOnly=true"), headers, &mut add).await?;
        Ok(states)
    }

    /// The target at the primary interface of a machine; `None` if the machine is deallocated or lacks an interface.
    async fn target(&self, machine: &Machine, headers: &HeaderMap) -> Result<Option<Labels>, RefreshError> {
        for path in &machine.interfaces {
            let Some(interface) = self.interfaces.get(&self.api, path, headers).await? else {
                tracing::warn!(machine = machine.name, interface = path, "a network interface in Azure does not exist");
                return Ok(None);
            };
            match interface {
                Interface::Other => {}
                Interface::Deallocated => return Ok(None),
                Interface::Primary { private_ip, public_ip } => {
                    if private_ip.is_empty() {
                        return Err(RefreshError::NoPrivateAddress(machine.name.clone()));
                    }
                    let mut target = machine.target.clone();
                    target.set("machine_private_ip", &private_ip).set("machine_public_ip", &public_ip);
                    let state = machine.state.as_ref().or_else(|| self.states.get(&machine.id));
                    target.set("machine_state", state.map_or("", String::as_str));
                    return Ok(Some(target.build(&private_ip, self.config.port)));
                }
            }
        }
        Ok(None)
    }
}

impl Source for Machines {
    const NAME: &'static str = AzureConfig::NAME;
    const IS_CLOUD: bool = true;

    fn name(&self) -> &str {
        &self.config.subscription_id
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let targets = self.targets().await.inspect_err(|_| {
            self.tokens.clear();
            self.metrics.azure_failures.inc();
        })?;
        Ok(vec![TargetGroup { source: "Azure".to_owned(), targets, labels: Labels::empty() }])
    }
}

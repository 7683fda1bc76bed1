//! Targets in Amazon ECS: tasks.

mod api;
mod cluster;

use std::collections::BTreeMap;
use std::time::Duration;

use cloud_auth::aws::Credentials;
use futures::future::join_all;
use http_client::rest::Json;
use model::Labels;
use serde_json::Value;
use tokio::sync::Semaphore;

use self::api::Session;
use self::cluster::Cluster;
use super::amazon::{Api, AwsConfig};
use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::{BuildError, RefreshError};
use crate::group::TargetGroup;
use crate::metrics::Metrics;
use crate::poller::{Poller, Source};

/// Settings of ECS discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct EcsConfig {
    /// The endpoint of ECS, the region and the credentials.
    aws: AwsConfig,
    /// The names or ARNs of the clusters to list; all if it is empty.
    clusters: Vec<String>,
    /// The maximum number of concurrent requests.
    request_concurrency: usize,
    /// The port of targets.
    port: u16,
    /// The refresh interval.
    refresh_interval: Duration,
}

impl Provider for EcsConfig {
    const NAME: &'static str = "ecs";

    fn read(settings: &dyn Settings) -> Self {
        let concurrency = usize::try_from(settings.number("request_concurrency")).unwrap_or(1);
        Self {
            aws: AwsConfig::read(settings),
            clusters: settings.texts("clusters").to_vec(),
            request_concurrency: concurrency.clamp(1, Semaphore::MAX_PERMITS),
            port: settings.port(),
            refresh_interval: settings.duration("refresh_interval"),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        let tasks = Tasks {
            config: self.clone(),
            ecs: self.aws.api("ecs", &self.aws.endpoint, context)?,
            ec2: self.aws.api("ec2", "", context)?,
            credentials: self.aws.credentials(context)?,
            last: BTreeMap::new(),
            metrics: context.metrics.clone(),
        };
        Ok(Box::new(Poller::new(tasks, self.refresh_interval, context)))
    }
}

/// Lists the tasks of a region.
struct Tasks {
    config: EcsConfig,
    ecs: Api,
    ec2: Api,
    credentials: Credentials,
    /// The last targets of each cluster. They stay while that cluster fails, and the others are still refreshed.
    last: BTreeMap<String, Vec<Labels>>,
    metrics: Metrics,
}

impl Tasks {
    /// The targets of the cluster with a name or ARN.
    async fn targets(
        &self,
        session: &Session<'_>,
        described: &[Value],
        name: &str,
    ) -> Result<Vec<Labels>, RefreshError> {
        let is_named = |cluster: &&Value| [cluster.text("clusterArn"), cluster.text("clusterName")].contains(&name);
        let cluster = described.iter().find(is_named).ok_or(RefreshError::NoCluster)?;
        Ok(Cluster::read(session, cluster).await?.targets(&self.ecs.region, self.config.port))
    }
}

impl Source for Tasks {
    const NAME: &'static str = EcsConfig::NAME;
    const IS_CLOUD: bool = true;

    fn name(&self) -> &str {
        &self.ecs.region
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let credential = self.credentials.current().await?;
        let session = Session::new(&self.ecs, &self.ec2, &credential, self.config.request_concurrency);
        let names = match self.config.clusters.as_slice() {
            [] => session.list("ListClusters", "", "clusterArns").await?,
            names => names.to_vec(),
        };
        let described = session.describe(&api::CLUSTERS, "", &names).await?;
        let results = join_all(names.iter().map(|name| self.targets(&session, &described, name))).await;

        self.last.retain(|name, _| names.contains(name));
        let mut errors = Vec::new();
        for (name, result) in names.iter().zip(results) {
            match result {
                Ok(targets) => drop(self.last.insert(name.clone(), targets)),
                Err(error) => errors.push(RefreshError::Cluster(name.clone(), Box::new(error))),
            }
        }
        if !errors.is_empty() {
            let have_all_failed = errors.len() == names.len();
            let error = RefreshError::Several(errors);
            if have_all_failed {
                return Err(error);
            }
            self.metrics.refresh_failed(Self::NAME);
            tracing::warn!(
                region = self.ecs.region,
                error = error.to_string(),
                "cannot refresh some clusters of ECS, keeping their last targets"
            );
        }
        let targets = self.last.values().flatten().cloned().collect();
        Ok(vec![TargetGroup { source: self.ecs.region.clone(), targets, labels: Labels::empty() }])
    }
}

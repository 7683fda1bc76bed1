//! An ingester's part in compaction and retention: it schedules and deletes while it leads meta, and merges while no compactor does.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use bucket::Bucket;
use cluster_state::{Client, ClusterState, Configured, Policies};
use compactor::{Merger, RunLimits, Scheduler, SchedulerEnv, ThroughMeta, WorkSource, Worker};
use futures::future::BoxFuture;
use meta::MetaService;
use model::{NodeId, TenantId};
use proto::compaction as wire;
use proto::compaction::compaction_server::Compaction;
use retention::{Limits, Retention};
use runs::{Editor, Manifests};
use tokio::sync::watch;
use tonic::{Request, Response, Status};
use transport::{ErrorKind, RECEIVERS, RpcError, check_writer};

use super::catalog::OwnedCatalog;
use crate::config::{IngesterConfig, IngesterEnv};

/// How often a paused worker checks whether it may go on.
const PAUSE: Duration = Duration::from_secs(1);

/// Answers compactors, if this node leads meta.
pub(crate) struct CompactionService {
    meta: MetaService,
    scheduler: Arc<Scheduler>,
    bucket: Bucket,
    manifests: Manifests,
    limits: watch::Receiver<Option<Limits>>,
    policies: watch::Receiver<Option<Policies>>,
}

impl CompactionService {
    /// Starts the scheduler and retention.
    pub(crate) fn start(meta: MetaService, catalog: OwnedCatalog, config: &IngesterConfig, env: &IngesterEnv) -> Self {
        let catalog = Arc::new(catalog);
        let manifests = Manifests::new(env.bucket.clone());
        let editor = Editor::new(manifests.clone(), env.rng.fork());
        let limits = config.retention.clone();
        let settings = retention::Settings {
            limits: limits.clone(),
            policies: config.retention_policies.clone(),
            deletion_delay: config.compaction.deletion_delay,
            undo_period: config.compaction.undo_period,
        };
        let retention = Retention::new(catalog.clone(), editor.clone(), settings, env.clock.clone(), &env.registry);
        let expiry_ms = retention.expiry_ms();
        env.tasks.spawn_until_stopped("retention", retention.run());

        let limits = Box::new(move || {
            let limits = limits.borrow().unwrap_or_default();
            RunLimits::for_retention(limits.time, limits.size.map(|size| size.bytes()))
        });
        let cpu = env.saving.sibling("plans");
        let clock = env.clock.clone();
        let rng = env.rng.fork();
        let scheduler_env = SchedulerEnv { catalog, editor, limits, expiry_ms, cpu, clock, rng };
        let scheduler = Arc::new(Scheduler::new(config.compaction.settings, scheduler_env, &env.registry));
        let running = scheduler.clone();
        env.tasks.spawn_until_stopped("compaction-scheduler", async move { running.run().await });
        Self {
            meta,
            scheduler,
            bucket: env.bucket.clone(),
            manifests,
            limits: config.retention.clone(),
            policies: config.retention_policies.clone(),
        }
    }

    /// Whether meta still has the retention from before a start or a reload of this node.
    fn is_reconfiguring(&self, state: &ClusterState) -> bool {
        let Some(policies) = self.policies.borrow().clone() else { return false };
        let Some(stored) = &state.lifecycle.retention else { return true };
        let own =
            self.limits.borrow().map(|limits| retention::wanted_retention(state, Configured { limits, policies }));
        own.as_ref() != Some(stored.waiting.as_ref().unwrap_or(&stored.configured))
    }
}

#[tonic::async_trait]
impl Compaction for CompactionService {
    async fn work(&self, request: Request<wire::WorkRequest>) -> Result<Response<wire::WorkReply>, Status> {
        self.meta.leader_state().await?;
        Ok(Response::new(self.scheduler.work(request.into_inner()).await?))
    }

    async fn status(&self, _: Request<wire::StatusRequest>) -> Result<Response<wire::StatusReply>, Status> {
        Ok(Response::new(self.scheduler.status(&self.meta.leader_state().await?)))
    }

    async fn storage(&self, request: Request<wire::StorageRequest>) -> Result<Response<wire::StorageReply>, Status> {
        let state = self.meta.leader_state().await?;
        let request = request.into_inner();
        let has_key = !request.key.is_empty()
            && match self.bucket.size(&request.key).await {
                Ok(_) => true,
                Err(error) if error.kind() == bucket::ErrorKind::NotFound => false,
                Err(error) => return Err(RpcError::new(ErrorKind::Unavailable, stdx::error_chain(&error)).into()),
            };
        Ok(Response::new(wire::StorageReply {
            bucket_url: self.bucket.url().to_owned(),
            bucket_location: self.bucket.location(),
            has_key,
            is_reconfiguring: self.is_reconfiguring(&state),
        }))
    }

    async fn conflicts(
        &self,
        request: Request<wire::ConflictsRequest>,
    ) -> Result<Response<wire::ConflictsReply>, Status> {
        let (_, sender, request) = request.into_parts();
        check_writer(&sender, RECEIVERS, &request.tenant)?;
        let tenant =
            TenantId::new(&request.tenant).ok_or_else(|| RpcError::new(ErrorKind::Rejected, "invalid tenant"))?;
        let state = self.meta.leader_state().await?;
        let conflicts = compactor::conflicts(&self.manifests, &state, &tenant, request.series).await;
        let conflicts = conflicts.map_err(|error| RpcError::new(ErrorKind::Unavailable, error.to_string()))?;
        Ok(Response::new(wire::ConflictsReply { conflicts }))
    }
}

/// Pauses a worker while the disk is too full for samples, because a task needs room before it frees any. The worker abandons its task,
/// which the scheduler hands out again.
struct UnlessFull {
    scheduler: ThroughMeta,
    refusal_of_samples: watch::Receiver<Option<String>>,
}

impl WorkSource for UnlessFull {
    fn work(&self, request: wire::WorkRequest) -> BoxFuture<'_, Result<wire::WorkReply, RpcError>> {
        if self.refusal_of_samples.borrow().is_none() {
            return self.scheduler.work(request);
        }
        Box::pin(ready(Ok(wire::WorkReply { task: None, continues: false, wait_ms: PAUSE.as_millis() as u32 })))
    }
}

/// Starts the worker of this node.
pub(crate) fn start_worker(node: NodeId, client: &Client, config: &IngesterConfig, env: &IngesterEnv) {
    let cpu = env.saving.sibling("compaction");
    let scratch_file = config.folder.join("run.tmp");
    let worker = Worker {
        name: format!("node {node}"),
        incarnation: env.rng.u64(),
        is_stand_in: !config.compaction.is_compactor,
        source: Arc::new(UnlessFull {
            scheduler: ThroughMeta(client.clone()),
            refusal_of_samples: config.refusal_of_samples.clone(),
        }),
        merger: Merger::new(env.bucket.clone(), cpu, env.disk.clone(), scratch_file, &env.registry),
        clock: env.clock.clone(),
    };
    env.tasks.spawn_until_stopped("compactor", worker.run());
}

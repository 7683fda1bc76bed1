//! The gRPC service that queriers read from.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::wire::match_op_from_proto;
use futures::future::{self, join_all};
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, TryStreamExt};
use head::{HeadView, IsWanted};
use model::{Matcher, ShardId, TenantId, TimeRange, Timestamp};
use proto::select;
use proto::select::select_frame::Frame;
use proto::select::select_server::Select;
use select_wire::{keys_of_wire, work_of_wire};
use series::{Charge, KeyRange, Texts};
use shard::ShardView;
use telemetry::Span;
use tonic::{Request, Response, Status, Streaming};
use transport::{ErrorKind, RpcError};

use super::batches::{ReplyFormat, send_series};
use super::cancel_guard::CancelGuard;
use super::frames::{Frames, until_disconnected};
use super::reply_memory::ReplyMemory;
use super::request::{ReadScope, Viewed, consistency_of, header, shard_error};
use super::{exemplars, labels, merged, work};
use crate::replica::Consistency;
use crate::replicas::Replicas;

/// So are this many small matchers compiled.
const QUICK_MATCHERS: usize = 32;

type FrameStream = BoxStream<'static, Result<select::SelectFrame, Status>>;

/// The service. Cheap to clone.
#[derive(Clone)]
pub(crate) struct SelectService(pub(crate) Arc<Replicas>);

#[tonic::async_trait]
impl Select for SelectService {
    type SelectStream = FrameStream;
    type SelectInTurnStream = FrameStream;

    async fn select(&self, request: Request<select::SelectRequest>) -> Result<Response<FrameStream>, Status> {
        Ok(Response::new(self.clone().answer(request.into_inner()).await?))
    }

    async fn select_in_turn(
        &self,
        requests: Request<Streaming<select::SelectRequest>>,
    ) -> Result<Response<FrameStream>, Status> {
        let service = self.clone();
        let tasks = self.0.tasks().clone();
        let requests = requests.into_inner().take_until(async move { tasks.stopped().await });
        Ok(Response::new(requests.and_then(move |request| service.clone().answer(request)).try_flatten().boxed()))
    }

    async fn label_names(
        &self,
        request: Request<select::LabelsRequest>,
    ) -> Result<Response<select::LabelsReply>, Status> {
        self.labels(request.into_inner(), |view, scope, _, is_wanted| {
            view.label_names(&scope.tenant, &scope.matchers, scope.range, is_wanted)
        })
        .await
    }

    async fn label_values(
        &self,
        request: Request<select::LabelsRequest>,
    ) -> Result<Response<select::LabelsReply>, Status> {
        self.labels(request.into_inner(), |view, scope, name, is_wanted| {
            view.label_values(&scope.tenant, name, &scope.matchers, scope.range, is_wanted)
        })
        .await
    }

    async fn metadata(
        &self,
        request: Request<select::MetadataRequest>,
    ) -> Result<Response<select::MetadataReply>, Status> {
        let request = request.into_inner();
        let tenant = tenant(&request.tenant)?;
        let memory = self.reply_memory(&tenant);
        let mut said: BTreeMap<Box<str>, BTreeSet<model::Metadata>> = BTreeMap::new();
        for shard in request.shards {
            let (_, view) = self.0.require(ShardId(shard))?.view(Consistency::StaleOk).await?;
            let account = self.0.quotas().account(&tenant);
            let tenant = tenant.clone();
            let metric = Some(request.metric.clone()).filter(|metric| !metric.is_empty());
            let memory = memory.clone();
            let add = move || {
                for (name, found) in view.metadata(&tenant, metric.as_deref()) {
                    let entry_bytes = size_of::<select::FamilyMetadata>() + name.len();
                    let known = said.entry(name).or_default();
                    if !memory.add(found.difference(known).map(|new| entry_bytes + new.help.len()).sum()) {
                        break;
                    }
                    known.extend(found);
                }
                said
            };
            said = account.run(self.0.reading().run(add)).await;
        }
        let families = said.into_iter().flat_map(|(name, all)| {
            all.into_iter().map(move |metadata| select::FamilyMetadata {
                name: name.to_string(),
                metric_type: metadata.metric_type.as_str().to_owned(),
                help: metadata.help.to_string(),
                unit: metadata.unit.to_string(),
            })
        });
        memory.respond(select::MetadataReply { families: families.collect() })
    }

    async fn changes(
        &self,
        request: Request<select::ChangesRequest>,
    ) -> Result<Response<select::ChangesReply>, Status> {
        let request = request.into_inner();
        let consistency = consistency_of(request.consistency());
        let tenant = &tenant(&request.tenant)?;
        let shards = request.since.iter().map(|since| async move {
            let (applied_count, view) = self.view(ShardId(since.shard), consistency).await?;
            let is_ahead = applied_count > since.applied_count;
            let unchanged_before_ms =
                if is_ahead { view.unchanged_before_ms(tenant, since.applied_count) } else { i64::MAX };
            Ok::<_, RpcError>(select::ShardChanges { applied_count, unchanged_before_ms })
        });
        Ok(Response::new(select::ChangesReply { shards: future::try_join_all(shards).await? }))
    }

    async fn exemplars(
        &self,
        request: Request<select::ExemplarsRequest>,
    ) -> Result<Response<select::ExemplarsReply>, Status> {
        let request = request.into_inner();
        let consistency = consistency_of(request.consistency());
        let tenant = tenant(&request.tenant)?;
        let selectors = request.selectors.into_iter().map(|selector| selector.matchers);
        let (selectors, _charge) = self.compile(&tenant, selectors.collect()).await?;
        let (_, view) = self.view(ShardId(request.shard), consistency).await?;
        let first_shown = exemplars::first_shown(&view, self.0.feature_level());
        let times = request.start_ms.max(first_shown.as_ms())..=request.end_ms;
        let account = self.0.quotas().account(&tenant);
        let read = move || exemplars::reply(view.exemplars(&tenant, &selectors, times), request.limit_bytes);
        Ok(Response::new(account.run(self.0.reading().run(read)).await))
    }
}

impl SelectService {
    /// Begins to answer a selection.
    async fn answer(self, request: select::SelectRequest) -> Result<FrameStream, Status> {
        let consistency = consistency_of(request.consistency());
        let mut scope =
            self.scope(&request.tenant, &request.matchers, request.start_ms, request.end_ms, consistency).await?;
        if let Some(keys) = &request.keys {
            let refused = || RpcError::new(ErrorKind::Rejected, "the key range has invalid labels".to_owned());
            scope.keys = keys_of_wire(keys).ok_or_else(refused)?;
        }
        scope.work = work_of_wire(&request).map_err(|error| RpcError::new(ErrorKind::Rejected, error.to_string()))?;
        let (sender, frames) = Frames::new(self.0.query_memory().of_tenant(&scope.tenant));
        let replicas = self.0.clone();
        let scope = Arc::new(scope);
        let account = self.0.quotas().account(&scope.tenant).asked_by(request.is_heavy);
        let span = Span::child("read shards").with("shards", format_args!("{:?}", request.shards));
        let answering = match request.merges {
            true => merged::select(replicas, request, scope, sender).boxed(),
            false => select(replicas, request, scope, sender).boxed(),
        };
        // A small answer is complete at once, and leaves in one piece.
        let mut answering = span.run(account.run(answering)).boxed();
        if futures::poll!(&mut answering).is_pending() {
            self.0.tasks().spawn_until_stopped("select", answering);
        }
        Ok(frames.map(Ok).boxed())
    }

    fn reply_memory(&self, tenant: &TenantId) -> ReplyMemory {
        ReplyMemory::new(&self.0.query_memory().of_tenant(tenant))
    }

    async fn labels(
        &self,
        request: select::LabelsRequest,
        read: impl Fn(&ShardView, &ReadScope, &str, IsWanted<'_>) -> Option<Texts> + Clone + Send + 'static,
    ) -> Result<Response<select::LabelsReply>, Status> {
        let consistency = consistency_of(request.consistency());
        let scope =
            self.scope(&request.tenant, &request.matchers, request.start_ms, request.end_ms, consistency).await?;
        let account = self.0.quotas().account(&scope.tenant);
        let scope = Arc::new(scope);
        let form = labels::ReplyFormat::for_request(&request);
        let memory = self.reply_memory(&scope.tenant);
        let charged = memory.clone();
        let read = move |view: &ShardView, scope: &ReadScope, name: &str, is_wanted: IsWanted<'_>| {
            Some(read(view, scope, name, is_wanted)?.cut(form.limit)).filter(|texts| charged.add(texts.size_bytes()))
        };
        if request.merges {
            return memory.respond(account.run(merged::labels(&self.0, request, scope, read)).await);
        }
        let shards = request.shards.iter().map(|shard| {
            let scope = scope.clone();
            let read = read.clone();
            let name = request.name.clone();
            async move {
                let viewed = self.view(ShardId(*shard), scope.consistency).await;
                let (count, view) = match viewed {
                    Ok(viewed) => viewed,
                    Err(error) => {
                        return select::ShardLabels {
                            shard: *shard,
                            error: Some(shard_error(&error)),
                            ..Default::default()
                        };
                    }
                };
                let header = header(count, &view, &scope.tenant);
                let guard = CancelGuard::default();
                let is_wanted = guard.is_wanted();
                let is_short = HeadView::is_small_lookup(&name, &scope.matchers, scope.range);
                let reading = move || read(&view, &scope, &name, &is_wanted).unwrap_or_default();
                let texts = self.0.reading().run_unless(is_short, reading).await;
                form.reply(*shard, header, texts)
            }
        });
        memory.respond(select::LabelsReply { shards: account.run(join_all(shards)).await })
    }

    async fn scope(
        &self,
        tenant_name: &str,
        matchers: &[select::Matcher],
        start_ms: i64,
        end_ms: i64,
        consistency: Consistency,
    ) -> Result<ReadScope, Status> {
        let tenant = tenant(tenant_name)?;
        let (mut selectors, charge) = self.compile(&tenant, vec![matchers.to_vec()]).await?;
        Ok(ReadScope {
            tenant,
            matchers: selectors.remove(0),
            range: TimeRange::new(Timestamp(start_ms), Timestamp(end_ms.max(start_ms))),
            keys: KeyRange::default(),
            work: None,
            consistency,
            _charge: charge,
        })
    }

    /// Compiles the matchers of selectors. Large regular expressions stay off the threads that run the Raft groups.
    async fn compile(
        &self,
        tenant: &TenantId,
        selectors: Vec<Vec<select::Matcher>>,
    ) -> Result<(Vec<Vec<Matcher>>, Charge), RpcError> {
        let is_quick = selectors.iter().map(Vec::len).sum::<usize>() <= QUICK_MATCHERS
            && selectors.iter().flatten().all(|matcher| re2::is_quick_to_compile(&matcher.value));
        let mut charge = self.0.query_memory().of_tenant(tenant).empty_charge();
        let compile = move || {
            let compiled: Result<_, _> = selectors.iter().map(|matchers| matchers_of(matchers, &mut charge)).collect();
            compiled.map(|compiled| (compiled, charge))
        };
        if is_quick { compile() } else { self.0.quotas().account(tenant).run(self.0.reading().run(compile)).await }
    }

    async fn view(&self, shard: ShardId, consistency: Consistency) -> Result<(u64, ShardView), RpcError> {
        self.0.require(shard)?.view(consistency).await
    }
}

fn tenant(name: &str) -> Result<TenantId, Status> {
    let refused = || RpcError::new(ErrorKind::Rejected, format!("{name:?} is not a valid tenant name"));
    Ok(TenantId::new(name).ok_or_else(refused)?)
}

fn matchers_of(matchers: &[select::Matcher], charge: &mut Charge) -> Result<Vec<Matcher>, RpcError> {
    let refused = |why| RpcError::new(ErrorKind::Rejected, why);
    let compile = |sent: &select::Matcher| {
        let matcher = Matcher::new(match_op_from_proto(sent.op()), &sent.name, &sent.value);
        let matcher = matcher.map_err(|error| refused(format!("invalid matcher of label {}: {error}", sent.name)))?;
        let charged = charge.grow(matcher.size_bytes() as u64, || "its matchers in an ingester".to_owned());
        charged.map(|()| matcher).map_err(|error| refused(error.to_string()))
    };
    matchers.iter().map(compile).collect()
}

/// Reads each shard by itself; their frames interleave.
async fn select(replicas: Arc<Replicas>, request: select::SelectRequest, scope: Arc<ReadScope>, frames: Frames) {
    let shards = request.shards.iter().map(|shard| async {
        let viewed = async {
            let replica = replicas.require(ShardId(*shard))?;
            let (count, view) = replica.view(scope.consistency).await?;
            Ok::<_, RpcError>(Viewed { header: header(count, &view, &scope.tenant), replica, view })
        };
        let last = match viewed.await {
            Ok(viewed) if !frames.send(*shard, Frame::Header(viewed.header)).await => return,
            Ok(viewed) => match &scope.work {
                Some(work) => work::send_parts(&replicas, vec![viewed], &scope, work, &request, &frames).await,
                None => {
                    send_series(&replicas, vec![viewed], &scope, ReplyFormat::for_request(&request), &frames, *shard)
                        .await
                }
            },
            Err(error) => Frame::Error(shard_error(&error)),
        };
        frames.send(*shard, last).await;
    });
    until_disconnected(&frames, join_all(shards)).await;
}

//! Samples the traces of this process, and exports their spans in batches.

use std::time::Duration;

use opentelemetry::trace::TracerProvider;
use opentelemetry::{Context, KeyValue};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::transform::trace::tonic::group_spans_by_resource_and_scope;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider, Span, SpanData, SpanProcessor};
use stdx::{Clock, Tasks, error_chain};
use telemetry::{Counter, Registry};
use tokio::sync::mpsc;

use crate::Exporter;

const QUEUED_SPANS: usize = 4096;
const BATCH_SPANS: usize = 512;
/// The pause after a batch that was not full.
const PAUSE: Duration = Duration::from_millis(250);

/// What the spans say about their process.
pub struct Service {
    /// Its roles.
    pub roles: String,
    /// Its address.
    pub instance: String,
    /// Its version.
    pub version: String,
}

/// Turns tracing on and off.
pub struct Traces {
    resource: Resource,
    dropped: Counter,
    clock: Clock,
    tasks: Tasks,
}

impl Traces {
    /// Tracing is off at first.
    pub fn new(service: Service, registry: &Registry, clock: Clock, tasks: Tasks) -> Self {
        let attributes = [
            KeyValue::new("ringwood.roles", service.roles),
            KeyValue::new("service.instance.id", service.instance),
            KeyValue::new("service.version", service.version),
        ];
        let resource = Resource::builder().with_service_name("ringwood").with_attributes(attributes).build();
        let help = "Spans that were dropped, because the receiver of traces has failed or is too slow.";
        Self { resource, dropped: registry.register("dropped_spans", help, Counter::default()), clock, tasks }
    }

    /// Sends later spans to this exporter, or records none. Open spans still go to the former one.
    pub fn export_to(&self, exporter: Option<Exporter>) {
        let Some(exporter) = exporter else { return telemetry::set_tracer(None) };
        let (sender, spans) = mpsc::channel(QUEUED_SPANS);
        let provider = SdkTracerProvider::builder()
            .with_sampler(Sampler::ParentBased(Box::new(Sampler::TraceIdRatioBased(exporter.sampling_fraction))))
            .with_span_processor(Queue { sender, dropped: self.dropped.clone() })
            .build();
        telemetry::set_tracer(Some(provider.tracer("ringwood")));
        let exporting = export(spans, exporter, self.resource.clone(), self.dropped.clone(), self.clock.clone());
        self.tasks.spawn_until_stopped("trace-export", exporting);
    }
}

async fn export(
    mut spans: mpsc::Receiver<SpanData>,
    exporter: Exporter,
    resource: Resource,
    dropped: Counter,
    clock: Clock,
) {
    let resource = (&resource).into();
    let mut has_failed = false;
    let mut batch = Vec::new();
    while let count @ 1.. = spans.recv_many(&mut batch, BATCH_SPANS).await {
        let resource_spans = group_spans_by_resource_and_scope(std::mem::take(&mut batch), &resource);
        let outcome = exporter.send(&ExportTraceServiceRequest { resource_spans }).await;
        match (&outcome, has_failed) {
            (Err(error), false) => {
                tracing::warn!(error = error_chain(error), "can't export traces, so spans are dropped")
            }
            (Ok(()), true) => tracing::info!("traces are exported again"),
            _ => {}
        }
        has_failed = outcome.is_err();
        if has_failed {
            dropped.inc_by(count as u64);
        }
        if has_failed || count < BATCH_SPANS {
            clock.sleep(PAUSE).await;
        }
    }
}

/// Takes spans that have ended, without ever blocking.
#[derive(Debug)]
struct Queue {
    sender: mpsc::Sender<SpanData>,
    dropped: Counter,
}

impl SpanProcessor for Queue {
    fn on_start(&self, _: &mut Span, _: &Context) {}

    fn on_end(&self, span: SpanData) {
        if self.sender.try_send(span).is_err() {
            self.dropped.inc();
        }
    }

    /// The export task empties the queue by itself, also after this sender is gone.
    fn force_flush(&self) -> OTelSdkResult {
        Ok(())
    }

    fn shutdown_with_timeout(&self, _: Duration) -> OTelSdkResult {
        Ok(())
    }
}

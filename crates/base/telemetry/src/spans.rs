//! The spans of distributed traces. While tracing is off, each costs one load of a flag.

use std::collections::HashMap;
use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::Either;
use opentelemetry::context::{FutureExt, WithContext};
use opentelemetry::propagation::TextMapPropagator;
use opentelemetry::trace::{SpanKind, Status, TraceContextExt, Tracer};
use opentelemetry::{Context, KeyValue};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::SdkTracer;
use parking_lot::RwLock;

/// The header of W3C Trace Context.
pub const TRACE_PARENT: &str = "traceparent";
/// Longer attributes are cut, which bounds the memory of spans that wait for their export.
const MAX_VALUE_BYTES: usize = 2048;

static IS_ON: AtomicBool = AtomicBool::new(false);
static TRACER: RwLock<Option<SdkTracer>> = RwLock::new(None);

/// Sets the tracer of this process; `None` turns tracing off.
pub fn set_tracer(tracer: Option<SdkTracer>) {
    IS_ON.store(tracer.is_some(), Ordering::Relaxed);
    *TRACER.write() = tracer;
}

/// The value of [`TRACE_PARENT`] for a request that the running span makes, if there is one.
pub fn trace_parent() -> Option<String> {
    let running = running()?;
    let mut headers = HashMap::new();
    TraceContextPropagator::new().inject_context(&running, &mut headers);
    headers.remove(TRACE_PARENT)
}

fn running() -> Option<Context> {
    IS_ON.load(Ordering::Relaxed).then(Context::current).filter(Context::has_active_span)
}

/// A span, which ends when its last clone is dropped. The default is one that is not recorded.
#[derive(Clone, Debug, Default)]
pub struct Span(Option<Box<Context>>);

impl Span {
    /// The first span of some work in this process. It continues the trace of a [`TRACE_PARENT`], or else may begin one.
    pub fn root(name: impl Display, parent: Option<&str>) -> Self {
        if !IS_ON.load(Ordering::Relaxed) {
            return Self::default();
        }
        let headers: HashMap<_, _> = parent.map(|it| (TRACE_PARENT.to_owned(), it.to_owned())).into_iter().collect();
        let parent = TraceContextPropagator::new().extract_with_context(&Context::new(), &headers);
        Self::start(&name, SpanKind::Server, &parent)
    }

    /// A part of the running span, if there is one.
    pub fn child(name: impl Display) -> Self {
        running().map(|parent| Self::start(&name, SpanKind::Internal, &parent)).unwrap_or_default()
    }

    fn start(name: &dyn Display, kind: SpanKind, parent: &Context) -> Self {
        let Some(tracer) = &*TRACER.read() else { return Self::default() };
        let span = tracer.span_builder(name.to_string()).with_kind(kind).start_with_context(tracer, parent);
        Self(Some(Box::new(parent.with_span(span))).filter(|it| it.span().is_recording()))
    }

    /// Adds an attribute.
    #[must_use]
    pub fn with(self, key: &'static str, value: impl Display) -> Self {
        if let Some(context) = &self.0 {
            context.span().set_attribute(KeyValue::new(key, shortened(&value)));
        }
        self
    }

    /// Marks the span as failed.
    pub fn fail(&self, error: &dyn Display) {
        if let Some(context) = &self.0 {
            context.span().set_status(Status::error(shortened(error)));
        }
    }

    /// Makes this the running span of some work, and keeps it open until that ends.
    pub fn run<F: Future>(&self, work: F) -> Either<WithContext<F>, F> {
        match &self.0 {
            Some(context) => Either::Left(work.with_context(Context::clone(context))),
            None => Either::Right(work),
        }
    }
}

fn shortened(value: &dyn Display) -> String {
    let text = stdx::without_url_secrets(&value.to_string());
    if text.len() <= MAX_VALUE_BYTES {
        text
    } else {
        format!("{}…", &text[..text.floor_char_boundary(MAX_VALUE_BYTES)])
    }
}

//! Writes the logs of simulated nodes to the trace of their run.

use std::cell::RefCell;
use std::fmt::{Debug, Write};

use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use tracing_subscriber::{EnvFilter, registry};

use crate::Trace;

thread_local! {
    /// The trace of the run on this thread.
    static TRACE: RefCell<Option<Trace>> = const { RefCell::new(None) };
}

/// Sets the trace for everything that is logged on this thread.
pub(crate) fn set_trace(trace: Option<Trace>) {
    TRACE.set(trace);
}

/// The trace of this thread.
pub(crate) fn trace() -> Option<Trace> {
    TRACE.with_borrow(Clone::clone)
}

/// Writes the nodes' logs to the traces of all runs. `filter` selects them: `info`, `openraft=debug,info`, …
///
/// # Errors
/// If the filter is invalid, or another subscriber is installed.
pub fn note_logs(filter: &str) -> anyhow::Result<()> {
    let filter = EnvFilter::try_new(filter)?;
    let subscriber = registry().with(Notes.with_filter(filter));
    tracing::subscriber::set_global_default(subscriber).map_err(anyhow::Error::from)
}

struct Notes;

impl<S: Subscriber> Layer<S> for Notes {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut text = Text(format!("log: {}", event.metadata().target()));
        event.record(&mut text);
        TRACE.with_borrow(|trace| {
            if let Some(trace) = trace {
                trace.note(text.0);
            }
        });
    }
}

struct Text(String);

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        // Writing to a string can't fail.
        let _ = match field.name() {
            "message" => write!(self.0, ": {value:?}"),
            name => write!(self.0, " {name}={value:?}"),
        };
    }
}

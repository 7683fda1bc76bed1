//! Keeps the log lines that are events of the cluster until they are reported, whatever the log level is.

use std::collections::VecDeque;

use parking_lot::Mutex;
use stdx::{Clock, event};
use tracing::{Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::Context;
use tracing_subscriber::registry::LookupSpan;

use super::fields::Fields;

/// The most waiting events of a kind. The oldest give way, as in the list of the cluster.
const MAX_OF_KIND: usize = 100;
const MAX_TEXT_BYTES: usize = 500;

static WAITING: Mutex<VecDeque<Event>> = Mutex::new(VecDeque::new());

/// A log line with one of the names of [`stdx::event`].
#[derive(Clone, Debug)]
pub struct Event {
    /// When it was logged.
    pub time_ms: i64,
    /// Its kind.
    pub kind: &'static str,
    /// Whether it is a warning or an error.
    pub is_warning: bool,
    /// The message with its fields.
    pub text: String,
}

/// The events since the last call.
pub fn take_events() -> Vec<Event> {
    std::mem::take(&mut *WAITING.lock()).into()
}

pub(super) fn layer<S: Subscriber + for<'a> LookupSpan<'a>>() -> impl Layer<S> {
    Keeper.with_filter(filter_fn(|line| line.name().starts_with(event::PREFIX)).with_max_level_hint(Level::INFO))
}

struct Keeper;

impl<S: Subscriber> Layer<S> for Keeper {
    fn on_event(&self, line: &tracing::Event<'_>, _: Context<'_, S>) {
        let mut text = Fields::of(line).text();
        if text.len() > MAX_TEXT_BYTES {
            text = format!("{}…", &text[..text.floor_char_boundary(MAX_TEXT_BYTES)]);
        }
        let kind = event::kind(line.metadata().name());
        let is_warning = *line.metadata().level() < Level::INFO;
        let mut waiting = WAITING.lock();
        let oldest = (0..waiting.len()).rev().filter(|at| waiting[*at].kind == kind).nth(MAX_OF_KIND - 1);
        if let Some(oldest) = oldest {
            waiting.remove(oldest);
        }
        waiting.push_back(Event { time_ms: Clock::system().wall_ms(), kind, is_warning, text });
    }
}

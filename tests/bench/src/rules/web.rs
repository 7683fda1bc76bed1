//! A server for pages and alerts.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use serde_json::Value;
use stdx::Clock;

use crate::harness::{Reply, serve};

/// When alerts arrived.
#[derive(Default)]
struct Arrivals {
    /// How many ms after its evaluation each alert arrived first, by the time of the evaluation in ms.
    delays_ms: BTreeMap<i64, i64>,
    /// Earlier evaluations do not count.
    since_ms: i64,
}

type Delays = Arc<Mutex<Arrivals>>;

/// A server that runs until the process exits.
pub(crate) struct Web {
    pub(crate) port: u16,
    delays: Delays,
}

impl Web {
    /// Serves these pages by path, and accepts alerts.
    pub(crate) fn serve(pages: Arc<BTreeMap<String, Bytes>>) -> std::io::Result<Self> {
        let delays = Delays::default();
        let received = delays.clone();
        let port = serve(move |path, body| {
            if !body.is_empty() {
                note_alerts(&serde_json::from_slice(body)?, &received);
            }
            Ok(Reply::Plain(pages.get(path).cloned().unwrap_or_default()))
        })?;
        Ok(Self { port, delays })
    }

    /// Forgets all alerts, and ignores those of evaluations before now.
    pub(crate) fn forget(&self) {
        *self.delays.lock() = Arrivals { since_ms: Clock::system().wall_ms(), ..Arrivals::default() };
    }

    /// The time from each evaluation to the arrival of its alert, ascending.
    pub(crate) fn delays_ms(&self) -> Vec<i64> {
        let mut delays: Vec<i64> = self.delays.lock().delays_ms.values().copied().collect();
        delays.sort_unstable();
        delays
    }
}

/// Notes when an alert arrived that names the time of its evaluation. It is sent again when it is resolved.
fn note_alerts(alerts: &Value, delays: &Delays) {
    let now_ms = Clock::system().wall_ms();
    for alert in alerts.as_array().into_iter().flatten() {
        let Some(text) = alert["labels"]["evaluated"].as_str() else { continue };
        let Ok(evaluated) = text.parse::<f64>() else { continue };
        let evaluated_ms = (evaluated * 1000.0).round() as i64;
        let mut arrivals = delays.lock();
        if evaluated_ms >= arrivals.since_ms {
            arrivals.delays_ms.entry(evaluated_ms).or_insert(now_ms - evaluated_ms);
        }
    }
}

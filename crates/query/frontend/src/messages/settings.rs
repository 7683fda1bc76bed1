//! Which queriers may evaluate each other's requests.

use engine::{EngineOptions, QueryRequest};
use proto::slice::Settings;

/// Queriers decline the requests of another revision. Raise it when the engine computes other results, or when a request gets a
/// field that must not be ignored.
const REVISION: u32 = 2;

/// The revision and the settings of a process that results depend on, and that requests can't set.
pub(super) fn settings_of(options: &EngineOptions, request: &QueryRequest) -> Settings {
    Settings {
        revision: REVISION,
        features: options.features.names(),
        subquery_step_ms: u64::try_from(options.subquery_step.get().as_millis()).unwrap_or(u64::MAX),
        has_cost_limits: request.cost_limits.is_some(),
    }
}

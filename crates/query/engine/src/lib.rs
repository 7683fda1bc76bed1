//! Evaluates PromQL over [`series::Queryable`] with the answers that Prometheus 3.17 gives.
//!
//! ```
//! # use std::sync::Arc;
//! # use engine::{Engine, EngineOptions, QueryRequest, Value};
//! # use series::Queryable;
//! # use stdx::{Clock, CpuPool};
//! async fn count_targets(storage: Arc<dyn Queryable>, now_ms: i64) -> Result<Value, Box<dyn std::error::Error>> {
//!     let engine = Engine::new(EngineOptions::default(), Clock::system(), CpuPool::inline());
//!     let query = engine.prepare(QueryRequest::instant("count(up == 1)", now_ms))?;
//!     Ok(engine.run(query, storage).await?.value)
//! }
//! ```
//!
//! Series are evaluated one at a time over all steps, column by column, and released as soon as the enclosing
//! expression has consumed them: `sum by (job) (rate(x[5m]))` holds one column per job, not per series.

mod aggregate;
mod annotation;
mod arithmetic;
mod buckets;
mod by_site;
mod cost;
mod date;
mod engine;
mod estimate;
mod go_sort;
mod grid;
mod identity;
mod info;
mod join;
mod ledger;
mod matrix;
mod mean;
mod options;
mod plan;
mod purpose;
mod push_down;
mod quantile;
mod query;
mod range;
mod read;
mod resolution;
mod result;
mod run;
mod scalar;
mod sink;
mod slice;
mod statistics;
mod table;
mod tally;
mod unique;
mod vector;
mod watch;
mod within_hour;

pub use annotation::{Annotation, Decreases, Repeats, Severity, SliceAnnotation};
pub use by_site::evaluate_sites;
pub use cost::CostLimits;
pub use engine::Engine;
pub use estimate::CostEstimate;
pub use matrix::Matrix;
pub use options::{EngineOptions, Features, SubqueryStep};
pub use push_down::evaluate_push_down;
pub use query::{InvalidQuery, PushDown, Query, QueryRequest, QueryTimes};
pub use resolution::{Resolution, UnknownResolution};
pub use result::{MatrixSeries, QueryResult, Value, VectorSample};
pub use run::{Repeated, SharedOperands};
pub use slice::{QueryKey, SliceMerge, SliceResult, SliceSeries, SlicedQuery, Steps};
pub use statistics::{Statistics, Timings};

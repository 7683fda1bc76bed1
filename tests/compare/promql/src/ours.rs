//! Our engine over in-memory series.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use engine::{Engine, QueryRequest, QueryTimes, Severity};
use frontend::{Frontend, FrontendConfig};
use promqltest::{MemoryBackend, MemoryStorage, Script, settings};
use stdx::{Clock, CpuPool};
use telemetry::Registry;
use tokio::runtime::{self, Runtime};

use crate::{Mode, Outcome};

/// Our engine with its series.
#[derive(Debug)]
pub struct Ours {
    runtime: Runtime,
    backend: MemoryBackend,
    /// The engines, by delayed name removal and type-and-unit labels.
    engines: BTreeMap<(bool, bool), (Engine, Frontend)>,
    /// The length of slices; zero: queries are evaluated as a whole.
    slice: Duration,
    /// The number of queries whose results were merged from slices.
    sliced: usize,
}

/// The sample limit of a server, which the oracle has as well.
const MAX_SAMPLES: u64 = 50_000_000;

impl Ours {
    /// Creates an instance without series.
    ///
    /// # Errors
    /// If the runtime can't be created.
    pub fn new() -> std::io::Result<Self> {
        let runtime = runtime::Builder::new_current_thread().enable_time().build()?;
        Ok(Self {
            runtime,
            backend: MemoryBackend::default(),
            engines: BTreeMap::new(),
            slice: Duration::ZERO,
            sliced: 0,
        })
    }

    /// Evaluates range queries in slices of this length from here on.
    pub fn use_slices(&mut self, slice: Duration) {
        self.slice = slice;
        self.engines.clear();
    }

    /// The number of queries whose results were merged from slices.
    pub fn sliced(&self) -> usize {
        self.sliced
    }

    /// Replaces all series with those of `load` commands.
    ///
    /// # Errors
    /// A message if the script is invalid.
    pub fn load(&mut self, script: &str) -> anyhow::Result<()> {
        let script = Script::parse(script)?;
        let mut backend = MemoryBackend::default();
        let report = self.runtime.block_on(script.run(&mut backend));
        if let Some(failure) = report.failures.first() {
            bail!("{failure}");
        }
        self.backend = backend;
        Ok(())
    }

    /// Whether the `eval` commands of a script are valid, and pass over the stored series.
    pub(crate) fn passes(&mut self, script: &str) -> bool {
        Script::parse(script)
            .is_ok_and(|script| self.runtime.block_on(script.run(&mut self.backend)).failures.is_empty())
    }

    /// Runs a query. A panic is an outcome that the oracle never has.
    pub fn ask(&mut self, query: &str, times: QueryTimes, mode: Mode) -> Outcome {
        let (engine, frontend) = self.engine(mode);
        let storage = self.backend.storage();
        let lookback = Some(Duration::from_millis(mode.lookback_ms));
        let request = match times {
            QueryTimes::Instant(at) => QueryRequest::instant(query, at),
            QueryTimes::Range { start, end, step } => QueryRequest::range(query, start, end, step),
        };
        let request = QueryRequest { lookback, ..request };
        let trace = request.budget.trace().clone();
        let asked = AssertUnwindSafe(|| self.runtime.block_on(answer(&engine, &frontend, request, storage)));
        let outcome = catch_unwind(asked).unwrap_or_else(|_| Outcome::Failed("PANIC".to_owned()));
        self.sliced += usize::from(trace.work().slices > 0);
        outcome
    }

    fn engine(&mut self, mode: Mode) -> (Engine, Frontend) {
        let config = FrontendConfig { slice: self.slice, ..FrontendConfig::default() };
        let kind = (mode.delayed_name_removal, mode.type_and_unit_labels);
        let make = || {
            let mut options = settings();
            options.max_samples = MAX_SAMPLES;
            options.features.delayed_name_removal = mode.delayed_name_removal;
            options.features.type_and_unit_labels = mode.type_and_unit_labels;
            let engine = Engine::new(options, Clock::system(), CpuPool::inline());
            (engine.clone(), Frontend::new(config, engine, Clock::system(), CpuPool::inline(), &Registry::new()))
        };
        self.engines.entry(kind).or_insert_with(make).clone()
    }
}

async fn answer(engine: &Engine, frontend: &Frontend, request: QueryRequest, storage: Arc<MemoryStorage>) -> Outcome {
    let query = match engine.prepare(request) {
        Ok(query) => query,
        Err(error) => return Outcome::Failed(error.to_string()),
    };
    match frontend.run(query, storage).await {
        Err(error) => Outcome::Failed(error.to_string()),
        Ok(result) => {
            let texts = |severity| {
                let of_severity = result.annotations.iter().filter(|annotation| annotation.severity == severity);
                let mut texts: Vec<String> = of_severity.map(|annotation| annotation.text.clone()).collect();
                texts.sort_unstable();
                texts
            };
            let warnings = texts(Severity::Warning);
            let infos = texts(Severity::Info);
            Outcome::Answered { value: result.value, warnings, infos }
        }
    }
}

//! Prometheus' acceptance tests over HTTP: JSON responses must agree with the engine.

use std::sync::Arc;

use api::ApiConfig;
use engine::Engine;
use futures::future::BoxFuture;
use promqltest::{Compared, HttpServer, LoadedSeries, MemoryStorage, Script, ServerError, settings};
use serde_json::Value as Json;
use stdx::{Clock, CpuPool};

use crate::server::{Process, Server, block_on};

/// A server over series in memory.
struct InMemory {
    engine: Engine,
    storage: MemoryStorage,
    server: Server,
}

impl InMemory {
    fn new() -> Self {
        let engine = Engine::new(settings(), Clock::system(), CpuPool::inline());
        let server = Server::with_engine(Process::default(), ApiConfig::default(), engine.clone());
        Self { engine, storage: MemoryStorage::default(), server }
    }

    fn show(&mut self) {
        let process = Process { storage: Arc::new(self.storage.clone()), ..Process::default() };
        self.server = Server::with_engine(process, ApiConfig::default(), self.engine.clone());
    }
}

impl HttpServer for InMemory {
    fn clear(&mut self) -> BoxFuture<'_, Result<(), ServerError>> {
        self.storage = MemoryStorage::default();
        self.show();
        Box::pin(async { Ok(()) })
    }

    fn load(&mut self, series: Vec<LoadedSeries>) -> BoxFuture<'_, Result<(), ServerError>> {
        for LoadedSeries { labels, samples } in series {
            self.storage.add(labels, samples);
        }
        self.show();
        Box::pin(async { Ok(()) })
    }

    fn get<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Json, ServerError>> {
        Box::pin(async { serde_json::from_str(&self.server.get(path).await.body).map_err(Into::into) })
    }
}

#[test]
fn json_responses_agree_with_the_engine() {
    let mut passed = 0;
    let mut failures = Vec::new();
    for path in testkit::shared_files("conformance/promqltest", ".test") {
        let script = Script::parse(&std::fs::read_to_string(&path).unwrap()).unwrap();
        let report = block_on(script.run(&mut Compared::new(settings(), InMemory::new())));
        passed += report.passed;
        // Failures of the engine itself are ignored here.
        let failed = report.failures.iter().map(ToString::to_string).filter(|failure| failure.contains("HTTP: "));
        failures.extend(failed.map(|failure| format!("{}: {failure}", path.display())));
    }
    println!("evaluations asked over HTTP: {passed} passed, {} failed", failures.len());
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

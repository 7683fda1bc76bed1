//! Any bytes in the requests and replies between queriers that share slices and key ranges.
//!
//! The bytes follow a valid message, whose fields they replace or extend, or few inputs would be accepted.
#![no_main]

#[path = "../support/history.rs"]
mod history;

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use engine::{Engine, EngineOptions, QueryRequest};
use frontend::{Frontend, FrontendConfig, Member, Queriers, SendError, SliceRequest};
use futures::future::BoxFuture;
use history::{HOUR_MS, Stored};
use model::TenantId;
use stdx::{ByteSize, Clock, CpuPool};
use telemetry::Registry;
use tokio::runtime::{Builder, Runtime};

static RUNTIME: LazyLock<Runtime> =
    LazyLock::new(|| Builder::new_current_thread().enable_time().build().expect("a runtime can be had"));
static STORED: LazyLock<Arc<Stored>> = LazyLock::new(Arc::default);

/// The other querier, with the bytes that follow each request and each reply.
#[derive(Debug)]
struct Other {
    after_request: Vec<u8>,
    after_reply: Vec<u8>,
}

impl Queriers for Other {
    fn members(&self) -> Vec<Member> {
        ["own", "other"].map(|name| Member { name: name.to_owned(), address: name.to_owned() }).into()
    }

    fn send<'a>(
        &'a self,
        _: &'a str,
        _: &'a TenantId,
        request: Bytes,
        _: u64,
    ) -> BoxFuture<'a, Result<Bytes, SendError>> {
        Box::pin(async move {
            let request = SliceRequest::from_bytes(&[&request[..], &self.after_request].concat()).ok_or("invalid")?;
            let reply = frontend(None).serve(&request, QueryRequest::instant("", 0), STORED.clone(), &|_| true).await;
            Ok([&reply[..], &self.after_reply].concat().into())
        })
    }
}

fn engine() -> Engine {
    let options = EngineOptions { timeout: Duration::from_secs(1), max_samples: 100_000, ..EngineOptions::default() };
    Engine::new(options, Clock::system(), CpuPool::inline())
}

fn frontend(queriers: Option<Arc<dyn Queriers>>) -> Frontend {
    let config =
        FrontendConfig { queriers, cache: ByteSize::mib(0), key_range_samples: 1, ..FrontendConfig::default() };
    Frontend::new(config, engine(), Clock::system(), CpuPool::inline(), &Registry::new())
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let Some((kind, bytes)) = bytes.split_first() else { return };
    let (after_request, after_reply) =
        if kind & 1 == 0 { (bytes.into(), Vec::new()) } else { (Vec::new(), bytes.into()) };
    let request = match kind >> 1 & 3 {
        0 => QueryRequest::range("up", 0, 95 * HOUR_MS, 12 * HOUR_MS),
        1 => QueryRequest::instant("sum by (job) (sum_over_time(up[3d]))", 95 * HOUR_MS),
        2 => QueryRequest::instant("max(max_over_time(up[3d]))", 95 * HOUR_MS),
        _ => QueryRequest::range("count(count_over_time(up[3d]))", 93 * HOUR_MS, 95 * HOUR_MS, HOUR_MS),
    };
    let query = engine().prepare(request).expect("the query is valid");
    let own = frontend(Some(Arc::new(Other { after_request, after_reply })));
    drop(RUNTIME.block_on(own.run(query, STORED.clone())));
});

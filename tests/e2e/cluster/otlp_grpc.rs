//! OTLP over gRPC, with tonic as the client.

use processes::free_ports;
use prost::encoding::{double, fixed64};
use tonic::transport::Endpoint;
use tonic::{Code, Status};
use tonic_prost::ProstCodec;

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{post_with, query};
use crate::running::Running;

pub(crate) const METRICS: &str = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export";

fn field(tag: u32, content: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    prost::encoding::bytes::encode(tag, &content.to_vec(), &mut bytes);
    bytes
}

/// A `ResourceMetrics` with gauges that have the value 7 at a time in seconds.
pub(crate) fn gauges(all: &[(&str, u64)]) -> Vec<u8> {
    let metric = |(name, seconds): &(&str, u64)| {
        let mut point = Vec::new();
        fixed64::encode(3, &(seconds * 1_000_000_000), &mut point);
        double::encode(4, &7.0, &mut point);
        field(2, &[field(1, name.as_bytes()), field(5, &field(1, &point))].concat())
    };
    field(2, &all.iter().flat_map(metric).collect::<Vec<u8>>())
}

/// Sends a message whose field 1 has these bytes, and returns field 1 of the response.
fn call(port: u16, method: &str, tenant: &str, content: Vec<u8>) -> Result<Vec<u8>, Status> {
    call_with(port, method, ("x-scope-orgid", tenant), content)
}

/// The same with any header.
pub(crate) fn call_with(
    port: u16,
    method: &str,
    header: (&'static str, &str),
    content: Vec<u8>,
) -> Result<Vec<u8>, Status> {
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let channel = Endpoint::try_from(format!("http://127.0.0.1:{port}")).unwrap().connect().await.unwrap();
        let mut client = tonic::client::Grpc::new(channel);
        let mut request = tonic::Request::new(content);
        request.metadata_mut().insert(header.0, header.1.parse().unwrap());
        client.ready().await.unwrap();
        client.unary(request, method.parse().unwrap(), ProstCodec::default()).await.map(tonic::Response::into_inner)
    })
}

#[test]
fn metrics_are_stored_and_failures_have_a_status() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("empty.yml"), "").unwrap();
    let [web, grpc] = free_ports(2)[..] else { unreachable!("two ports were requested") };
    let flags = [
        format!("--web.listen-address=127.0.0.1:{web}"),
        format!("--otlp.grpc.listen-address=127.0.0.1:{grpc}"),
        "--config.file=empty.yml".into(),
    ];
    let _ringwood = Running::ringwood(folder.path(), &flags);
    let now = wait_until("the server is ready", TIMEOUT, || query(web, "time()")["data"]["result"][0].as_f64()) as u64;

    assert_eq!(call(grpc, METRICS, "other", gauges(&[("queue.other", now)])).unwrap(), b"");
    let partial = call(grpc, METRICS, "anonymous", gauges(&[("queue.size", now), ("future", now + 7200)])).unwrap();
    assert!(partial.starts_with(&[8, 1]) && String::from_utf8_lossy(&partial).contains("future"), "{partial:?}");
    wait_until("the tenant has its sample", TIMEOUT, || {
        (query(web, "sum({__name__=~'queue_.*'})")["data"]["result"][0]["value"][1] == "7").then_some(())
    });
    for (method, tenant, content, code, message) in [
        (METRICS, "a", gauges(&[("future", now + 7200)]), Code::InvalidArgument, "out of bounds"),
        (METRICS, "a", vec![0xff; 9], Code::InvalidArgument, ""),
        (METRICS, "a%b", Vec::new(), Code::InvalidArgument, "\"a%b\" in header X-Scope-OrgID"),
        ("/opentelemetry.proto.collector.trace.v1.TraceService/Export", "a", Vec::new(), Code::Unimplemented, METRICS),
    ] {
        let status = call(grpc, method, tenant, content).unwrap_err();
        assert!(status.code() == code && status.message().contains(message), "{status}");
    }
    assert_eq!(post_with(grpc, "/v1/metrics", &[], b"").unwrap().0, 415);
    assert_eq!(post_with(web, "/api/v1/otlp/v1/metrics", &[], b"").unwrap().0, 404);
}

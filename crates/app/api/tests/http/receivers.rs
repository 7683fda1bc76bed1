//! OTLP, the API of Pushgateway, and Influx line protocol.

use std::io::Write;
use std::sync::Arc;

use api::ApiConfig;
use axum::body::Body;
use flate2::Compression;
use flate2::write::GzEncoder;
use http::Request;

use crate::protobuf::Bytes;
use crate::server::{Answer, Process, Server, Writes, block_on};

fn server() -> (Server, Arc<Writes>) {
    let writes = Arc::new(Writes::default());
    let process = Process { writes: Some(writes.clone()), ..Process::default() };
    let config = ApiConfig {
        otlp_is_enabled: true,
        pushgateway_is_enabled: true,
        influx_is_enabled: true,
        ..ApiConfig::default()
    };
    (Server::new(process, config), writes)
}

fn send(server: &Server, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Answer {
    let request = Request::builder().method(method).uri(path);
    let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    block_on(server.ask(request.body(Body::from(body.to_vec())).unwrap()))
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// The labels of the stored series.
fn stored(writes: &Writes) -> Vec<String> {
    std::mem::take(&mut *writes.series.lock().unwrap()).iter().map(|(_, series)| series.labels.to_string()).collect()
}

#[test]
fn otlp_is_accepted_in_both_encodings() {
    let (server, writes) = server();
    let json = br#"{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":"a","unit":"s","gauge":{"dataPoints":[{}]}}]}]}]}"#;
    let path = "/api/v1/otlp/v1/metrics";
    let json_type = ("content-type", "application/json");
    let answer = send(&server, "POST", path, &[json_type], json);
    assert_eq!(
        (answer.status.as_u16(), answer.body.as_str(), stored(&writes)),
        (200, "", vec!["a_seconds".to_owned()])
    );
    assert_eq!(send(&server, "POST", path, &[json_type, ("content-encoding", "gzip")], &gzip(json)).status, 200);
    assert_eq!(stored(&writes), ["a_seconds"]);
    let gauge = Bytes::default().message(1, Bytes::default());
    let metric = Bytes::default().bytes(1, b"a").bytes(3, b"s").message(5, gauge);
    let scope = Bytes::default().message(2, metric);
    let message = Bytes::default().message(1, Bytes::default().message(2, scope)).0;
    assert_eq!(send(&server, "POST", path, &[("content-type", "application/x-protobuf")], &message).status, 200);
    assert_eq!(stored(&writes), ["a_seconds"]);
    for (headers, fault) in [
        (&[][..], "unsupported content type: , supported: [application/json, application/x-protobuf]\n"),
        (
            &[json_type, ("content-encoding", "br")],
            "unsupported compression: br. Only \"gzip\" or no compression supported\n",
        ),
        (&[json_type, ("content-encoding", "gzip")], "gzip: invalid gzip header\n"),
    ] {
        let answer = send(&server, "POST", path, headers, json);
        assert_eq!((answer.status.as_u16(), answer.body.as_str()), (400, fault));
    }
}

#[test]
fn groups_are_pushed_and_deleted() {
    let (server, _) = server();
    let path = "/metrics/job/a/b@base64/Yy9k";
    let push = |method: &str, page: &str| send(&server, method, path, &[], page.as_bytes());
    assert_eq!(push("PUT", "# TYPE x gauge\n# HELP x Help.\nx 1\n").status, 200);
    assert_eq!(push("POST", "y 2\n").status, 200);
    let series = |name: &str, value: &str| {
        format!(r#"[{{"labels":{{"__name__":"{name}","b":"c/d","job":"a"}},"value":"{value}"}}]"#)
    };
    let gauge =
        |name: &str, value: &str| format!(r#""{name}":{{"type":"GAUGE","help":"","metrics":{}}}"#, series(name, value));
    let expected = format!(
        r#"[{{"labels":{{"b":"c/d","job":"a"}},"last_push_successful":true,{},{},"x":{{"type":"GAUGE","help":"Help.","metrics":{}}},"y":{{"type":"UNKNOWN","help":"","metrics":{}}}}}]"#,
        gauge("push_time_seconds", "600"),
        gauge("push_failure_time_seconds", "0"),
        series("x", "1"),
        series("y", "2"),
    );
    server.check_data("/api/v1/metrics", &expected);
    let answer = push("POST", "y 2 5\n");
    assert_eq!((answer.status.as_u16(), answer.body.as_str()), (400, "pushed metrics must not have timestamps: y\n"));
    let answer = send(&server, "PUT", "/metrics/job/a/b", &[], b"");
    let fault = "odd number of components in label string \"job/a/b\"\n";
    assert_eq!((answer.status.as_u16(), answer.body.as_str()), (400, fault));
    assert_eq!(push("DELETE", "").status, 202);
    assert_eq!(block_on(server.get(path)).status, 405);
    assert_eq!(block_on(server.get("/metrics")).status, 200, "the process' own metrics");
}

#[test]
fn lines_are_accepted() {
    let (server, writes) = server();
    for path in ["/write?db=d&precision=s", "/api/v2/write?org=o&bucket=d&precision=ns"] {
        assert_eq!(send(&server, "POST", path, &[], b"cpu,host=a idle=1 5\n").status, 204, "{path}");
        assert_eq!(stored(&writes), ["cpu_idle{db=\"d\", host=\"a\"}"]);
    }
    let form = ("content-type", "application/x-www-form-urlencoded");
    let answer = send(&server, "POST", "/write", &[form, ("content-encoding", "gzip")], &gzip(b"a b=1\nc\n"));
    assert_eq!((answer.status.as_u16(), answer.body.as_str()), (400, "line 2: no fields: \"c\"\n"));
    assert_eq!(stored(&writes), ["a_b"]);
    let answer = send(&server, "POST", "/write?precision=x", &[], b"");
    assert_eq!((answer.status.as_u16(), answer.body.as_str()), (400, "invalid parameter \"precision\": x\n"));
    assert_eq!(
        send(&server, "POST", "/query?q=CREATE+DATABASE+d", &[], b"").body,
        r#"{"results":[{"statement_id":0}]}"#
    );
    for method in ["GET", "POST"] {
        let databases = send(&server, method, "/query?q=show++DATABASES", &[], b"").body;
        assert!(databases.contains(r#""name":"databases""#), "{databases}");
    }
    assert_eq!(["/ping", "/health"].map(|path| block_on(server.get(path)).status), [204, 200]);
    assert_eq!(send(&server, "HEAD", "/ping", &[], b"").status, 204);
    assert_eq!(block_on(server.get("/query")).status, 200, "the web page");
}

#[test]
fn string_fields_are_left_out_and_counted() {
    let (server, writes) = server();
    let lines = b"system load=1,uptime_format=\"3 days\"\nlog text=\"nan\"\n";
    assert_eq!(send(&server, "POST", "/write", &[], lines).status, 204);
    assert_eq!(stored(&writes), ["system_load"]);
    let metrics = server.registry.encode().unwrap();
    assert!(metrics.contains("ringwood_api_skipped_string_fields_total 2\n"), "{metrics}");
    assert!(!metrics.contains("ringwood_api_rejected_samples_total{"), "{metrics}");
}

#[test]
fn routes_of_disabled_receivers_do_not_exist() {
    let server = Server::with_series(0);
    for (method, path, status) in [
        ("PUT", "/metrics/job/a", 404),
        ("POST", "/write", 404),
        ("POST", "/api/v2/write", 404),
        ("GET", "/api/v1/metrics", 404),
        ("POST", "/query", 405),
    ] {
        assert_eq!(send(&server, method, path, &[], b"").status.as_u16(), status, "{method} {path}");
    }
}

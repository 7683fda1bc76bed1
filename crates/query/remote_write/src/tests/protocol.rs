//! What the specifications of remote write 1.0 and 2.0 demand of a sender, and the settings that change requests.

use std::sync::Arc;

use model::{
    CUSTOM_BUCKETS_SCHEMA, Exemplar, Histogram, Labels, NORMAL_NAN, STALE_NAN, Span, Timestamp, Value, is_stale,
};
use series::SeriesExemplars;

use super::storage::labels;
use super::{START_MS, V2, World};

async fn run(settings: &str, prepare: impl FnOnce(&World)) -> World {
    let world = World::new();
    prepare(&world);
    let process = world.start(settings);
    world.wait(50).await;
    process.stop().await;
    world
}

/// A histogram with observations in its second and third bucket, which are custom ones if there are bounds.
fn histogram(bounds: &[f64]) -> Value {
    Value::Histogram(Arc::new(Histogram {
        schema: if bounds.is_empty() { 0 } else { CUSTOM_BUCKETS_SCHEMA },
        count: 5.0,
        sum: 9.0,
        positive_spans: vec![Span { offset: 1, length: 2 }],
        positive_buckets: vec![2.0, 3.0],
        custom_values: bounds.to_vec(),
        ..Histogram::stale()
    }))
}

#[tokio::test(start_paused = true)]
async fn requests_have_the_headers_of_their_version_and_exact_values() {
    let values = [STALE_NAN, NORMAL_NAN, f64::INFINITY, f64::NEG_INFINITY, f64::MAX, 5e-324, -0.0];
    for (message, version, parameter) in [("", "0.1.0", ""), (V2, "2.0.0", ";proto=io.prometheus.write.v2.Request")] {
        let world =
            run(&format!("{message} headers: {{X-Scope-OrgID: a}}, authorization: {{credentials: b}}"), |world| {
                (0..)
                    .zip(values)
                    .for_each(|(second, value)| world.stored.put("http.größe/\n\"", second, Value::Float(value)));
            })
            .await;
        world.assert_complete();
        let state = world.server.state.lock();
        let bits: Vec<u64> = state.floats().iter().map(|value| value.to_bits()).collect();
        assert_eq!(bits, values.map(f64::to_bits));
        let head = &state.requests[0].1;
        let names =
            ["content-encoding", "content-type", "x-prometheus-remote-write-version", "x-scope-orgid", "authorization"];
        let expected = ["snappy", &format!("application/x-protobuf{parameter}"), version, "a", "Bearer b"];
        assert_eq!(names.map(|name| head.headers[name].to_str().unwrap()), expected);
        assert!(
            head.method == "POST"
                && head.headers.contains_key("user-agent")
                && !head.headers.contains_key("retry-attempt")
        );
    }
}

#[tokio::test(start_paused = true)]
async fn only_temporary_failures_are_retried_and_sending_goes_on() {
    let on_429 = "queue_config: {retry_on_http_429: true}";
    let cases: [(&str, &[u16], [u64; 2]); 5] = [
        ("", &[200, 204], [0, 0]),
        ("", &[400, 401, 404, 413, 415, 429], [0, 1]),
        ("", &[500, 502, 503, 504], [1, 0]),
        (on_429, &[429], [1, 0]),
        // Without the numbers of written samples.
        (V2, &[204], [0, 1]),
    ];
    for (settings, statuses, expected) in cases {
        for status in statuses {
            let world = run(settings, |world| {
                world.stored.add("up", [0, 20]);
                world.server.answer(*status, "", &"x".repeat(if *status < 300 { 9 } else { 2 << 20 }));
            })
            .await;
            assert_eq!(["samples_retried", "samples_failed"].map(|name| world.counter(name)), expected, "{status}");
            assert_eq!(world.server.state.lock().accepted.len() as u64, 1 + expected[0], "{status}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn pauses_follow_retry_after_or_grow_up_to_the_maximum() {
    let world = run("queue_config: {min_backoff: 50ms, max_backoff: 1s}", |world| {
        world.stored.add("up", [0]);
        let pauses = ["Fri, 15 Jan 2027 08:00:12 GMT", "3"].into_iter().chain(["soon"; 25]);
        pauses.for_each(|pause| world.server.answer(503, pause, ""));
    })
    .await;
    let requests = &world.server.state.lock().requests;
    assert_eq!([1, 2].map(|at| (requests[at].0 - START_MS) / 1000), [12, 15]);
    let pauses: Vec<i64> = requests[2..].windows(2).map(|pair| pair[1].0 - pair[0].0).collect();
    // A request takes 10 ms.
    assert_eq!(pauses[..7], [60, 110, 210, 410, 810, 1010, 1010]);
    assert_eq!(requests[27].1.headers["retry-attempt"], "27");
}

#[tokio::test(start_paused = true)]
async fn external_labels_come_before_relabelling_and_series_are_batched() {
    let settings = "queue_config: {max_samples_per_send: 4}, write_relabel_configs: [\
        {source_labels: [instance], regex: '[01]', action: drop}, {source_labels: [dc], target_label: copy}]";
    let world = run(settings, |world| (0..11).for_each(|number| world.stored.add(&format!("up/{number}"), [0]))).await;
    let state = world.server.state.lock();
    assert_eq!((state.requests.len(), state.accepted.len(), world.counter("samples_dropped")), (3, 9, 2));
    assert!(state.accepted.iter().all(|series| series.labels.value("copy") == "east"));
}

#[tokio::test(start_paused = true)]
async fn histograms_depend_on_the_version_and_are_not_mixed_with_floats() {
    for (settings, dropped) in [("", 2), ("send_native_histograms: true", 1), (V2, 0)] {
        let world = run(settings, |world| {
            let values = [histogram(&[]), Value::Float(1.0), histogram(&[1.0, 2.0])];
            (0..).zip(values).for_each(|(second, value)| world.stored.put("h", second, value));
        })
        .await;
        assert_eq!([world.counter("histograms"), world.counter("histograms_dropped")], [2 - dropped, dropped]);
        if dropped == 0 {
            world.assert_complete();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn classic_series_end_with_their_bucket_or_histogram() {
    let world = run("convert_nhcb_to_classic: true", |world| {
        let values = [histogram(&[1.0, 2.0]), histogram(&[1.0, 2.5]), Value::Float(STALE_NAN)];
        (0..).step_by(15).zip(values).for_each(|(second, value)| world.stored.put("h", second, value));
    })
    .await;
    let show = |value: &Value| match value {
        Value::Float(value) if !is_stale(*value) => format!(" {value}"),
        _ => " end".to_owned(),
    };
    let state = world.server.state.lock();
    let found: Vec<String> = state
        .series
        .iter()
        .map(|(labels, all)| format!("{labels}{}", all.values().map(show).collect::<String>()))
        .collect();
    let expected = [
        r#"h_bucket{le="+Inf"} 5 5 end"#,
        r#"h_bucket{le="1.0"} 0 0 end"#,
        r#"h_bucket{le="2.0"} 2 end"#,
        r#"h_bucket{le="2.5"} 2 end"#,
        "h_count 5 5 end",
        "h_sum 9 9 end",
    ];
    assert_eq!(found, expected);
}

#[tokio::test(start_paused = true)]
async fn exemplars_metadata_and_start_timestamps_are_sent() {
    let exemplar =
        Exemplar { labels: Labels::from_pairs([("trace_id", "a")]), value: 0.5, timestamp: Timestamp(START_MS / 2) };
    for message in ["", V2] {
        let world = run(&format!("{message} send_exemplars: true, metadata_config: {{send_interval: 40s}}"), |world| {
            ["busy_total/a", "busy_total/b"].iter().for_each(|name| world.stored.add(name, [0, 15]));
            let exemplars = SeriesExemplars { labels: labels("busy_total/a"), exemplars: vec![exemplar.clone()] };
            world.stored.0.lock().exemplars.push(exemplars);
        })
        .await;
        let state = world.server.state.lock();
        assert_eq!(
            state.accepted.iter().flat_map(|series| &series.exemplars).map(|sent| &sent.exemplar).collect::<Vec<_>>(),
            [&exemplar]
        );
        let last = snap::raw::Decoder::new().decompress_vec(&state.requests.last().unwrap().2).unwrap();
        if message.is_empty() {
            assert_eq!(last, b"\x1a\x1e\x08\x01\x12\x04busy\x22\x0bTime spent.\x2a\x07seconds");
            continue;
        }
        assert!(last.starts_with(b"\x22\x00"), "the first symbol is empty");
        assert_eq!(String::from_utf8_lossy(&last).matches("Time spent.").count(), 1);
        let first = &state.accepted[0];
        assert_eq!(["__type__", "__unit__"].map(|name| first.labels.value(name)), ["counter", "seconds"]);
        assert_eq!(first.starts, [START_MS - 1]);
    }
}

#[tokio::test(start_paused = true)]
async fn partitions_share_small_requests_and_their_retries() {
    let world = run("", |world| {
        ('a'..='z').for_each(|letter| world.stored.add(&letter.to_string().repeat(12), [0, 20]));
        world.server.answer(503, "", "");
    })
    .await;
    world.assert_complete();
    assert_eq!((world.server.state.lock().requests.len(), world.counter("samples_retried")), (3, 26));
}

//! Writes and silences of restricted users.

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::{Value, json};

use super::fixture::{Fixture, HIDDEN, OWN, bearer};
use crate::protobuf::{Bytes, pair};

const SILENCES: &str = "/api/v1/alertmanagers/silences";

#[tokio::test]
async fn only_series_that_pass_the_matchers_are_stored() {
    let fixture = Fixture::new().await;
    let series = |name| {
        let labels = Bytes::default().message(1, pair("__name__", "a")).message(1, pair("namespace", name));
        labels.message(2, Bytes::default().number(2, 600_000))
    };
    let remote = Bytes::default().message(1, series(HIDDEN)).message(1, series(OWN));
    let remote = snap::raw::Encoder::new().compress_vec(&remote.0).unwrap();
    let point = |name| json!({"asInt": 1, "attributes": [{"key": "namespace", "value": {"stringValue": name}}]});
    let metric = json!({"name": "a", "gauge": {"dataPoints": [point(HIDDEN), point(OWN)]}});
    let otlp = json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": [metric]}]}]}).to_string();
    let influx = format!("a,namespace={HIDDEN} value=1\na,namespace={OWN} value=1\n");
    for (path, content_type, body) in [
        ("/api/v1/write", "application/x-protobuf", remote),
        ("/api/v1/otlp/v1/metrics", "application/json", otlp.into_bytes()),
        ("/write", "text/plain", influx.into_bytes()),
    ] {
        let answer = fixture
            .send("POST", path, &[("authorization", &bearer("part")), ("content-type", content_type)], body)
            .await;
        assert_eq!(answer.status, 400, "{path}");
        let why = format!(r#"the user may write only {{namespace=~"{OWN}|unused"}}, not the series"#);
        assert!(answer.body.contains(&why) && answer.body.contains(HIDDEN), "{path}: {}", answer.body);
        let stored = std::mem::take(&mut *fixture.writes.series.lock().unwrap());
        let stored: Vec<_> =
            stored.iter().map(|(tenant, series)| (tenant.as_str(), series.labels.value("namespace"))).collect();
        assert_eq!(stored, [("team", OWN)], "{path}");
    }
}

#[tokio::test]
async fn a_group_needs_the_labels_of_the_matchers() {
    let fixture = Fixture::new().await;
    for user in ["part", "negative"] {
        for method in ["PUT", "POST", "DELETE"] {
            for group in ["job/a".to_owned(), format!("job/a/namespace/{HIDDEN}")] {
                let answer = fixture.send_as(user, method, &format!("/metrics/{group}"), "a 1\n").await;
                assert!(answer.status == 400 && answer.body.contains("may write only"), "{user} {method} {group}");
            }
        }
    }
    assert!(fixture.writes.groups.lock().unwrap().is_empty());
    let page = format!("a{{namespace=\"{HIDDEN}\"}} 1\n");
    assert_eq!(fixture.send_as("part", "PUT", &format!("/metrics/job/a/namespace/{OWN}"), page).await.status, 200);
    assert!(!fixture.send_as("team", "GET", "/api/v1/metrics", "").await.body.contains(HIDDEN));
}

/// The status, and the silence that Alertmanager gets.
async fn post(fixture: &Fixture, silence: Value) -> (u16, Option<Value>) {
    let status = fixture.send_as("part", "POST", SILENCES, silence.to_string()).await.status.as_u16();
    let asked = std::mem::take(&mut *fixture.asked.lock().unwrap());
    (status, asked.iter().find_map(|request| serde_json::from_str(request.strip_prefix("POST silences ")?).ok()))
}

#[tokio::test]
async fn a_silence_mutes_only_alerts_that_pass_the_matchers() {
    let fixture = Fixture::new().await;
    let matcher = |name, value, is_regex| json!({"name": name, "value": value, "isRegex": is_regex, "isEqual": true});
    let down = matcher("alertname", "Down", false);
    let own = matcher("namespace", OWN, false);
    let bound = json!({"matchers": [down, matcher("namespace", "zq7own|unused", true)]});
    assert_eq!(post(&fixture, json!({"matchers": [down]})).await, (200, Some(bound.clone())));
    assert_eq!(post(&fixture, json!({"matchers": [down], "ID": "2", "Matchers": [down]})).await, (200, Some(bound)));
    let update = json!({"id": "1", "matchers": [own], "comment": "longer"});
    assert_eq!(post(&fixture, update.clone()).await, (200, Some(update)));
    assert_eq!(post(&fixture, json!({"id": "2", "matchers": [own]})).await, (404, None));
    assert_eq!(post(&fixture, json!({"matchers": [matcher("namespace", HIDDEN, false)]})).await, (403, None));
    assert_eq!(post(&fixture, json!({"matchers": []})).await, (400, None));
    for (id, is_ended) in [("1", true), ("2", false), ("3", false), ("4", false)] {
        let status = fixture.send_as("part", "DELETE", &format!("{SILENCES}/{id}"), "").await.status;
        let was_asked = fixture.asked.lock().unwrap().contains(&format!("DELETE silence/{id} "));
        assert_eq!((status.as_u16(), was_asked), (if is_ended { 200 } else { 404 }, is_ended), "{id}");
    }
}

#[tokio::test]
async fn the_alerts_of_a_silence_are_within_the_matchers_of_the_user() {
    let fixture = Fixture::new().await;
    let get = async |route: &str, matcher: Value| {
        let silence = json!({"matchers": [matcher]}).to_string();
        let silence = utf8_percent_encode(&silence, NON_ALPHANUMERIC);
        fixture.send_as("part", "GET", &format!("/api/v1/alertmanagers/{route}?start=0&silence={silence}"), "").await
    };
    let any = json!({"name": "namespace", "value": ".+", "isRegex": true});
    for route in ["ended", "preview"] {
        let body = get(route, any.clone()).await.body;
        assert!(body.contains(OWN) && !body.contains(HIDDEN), "{route}: {body}");
    }
    let asked = fixture.asked.lock().unwrap().pop().unwrap();
    assert_eq!(
        percent_decode_str(&asked).decode_utf8_lossy(),
        r#"GET alerts?filter=namespace=~".+"&filter=namespace=~"zq7own|unused" "#
    );
    assert_eq!(get("preview", json!({"name": "namespace", "value": HIDDEN})).await.status, 403);
}

#[tokio::test]
async fn shared_alertmanagers_show_and_mute_other_tenants_only_for_users_who_have_all() {
    let fixture = Fixture::new().await;
    let operator = [("authorization", &*bearer("operator")), ("x-scope-orgid", "other")];
    for path in ["/api/v1/alertmanagers/alerts", SILENCES] {
        let answer = fixture.send_as("stranger", "GET", path, "").await;
        assert!(answer.status == 200 && !answer.body.contains("far"), "{}", answer.body);
        assert!(fixture.send("GET", path, &operator, "").await.body.contains("far"));
    }
    let delivery = "/api/v1/alertmanagers/delivery?labels=%7B__tenant_id__%3D%22far%22%7D";
    assert_eq!(fixture.send_as("stranger", "GET", delivery, "").await.status, 403);
    assert_eq!(fixture.send_as("stranger", "DELETE", &format!("{SILENCES}/5"), "").await.status, 404);
    let silence = |name| json!({"matchers": [{"name": name, "value": "far"}]}).to_string();
    assert_eq!(fixture.send_as("stranger", "POST", SILENCES, silence("__tenant_id__")).await.status, 403);
    assert_eq!(fixture.send_as("stranger", "POST", SILENCES, silence("alertname")).await.status, 200);
    let sent = fixture.asked.lock().unwrap().pop().unwrap();
    let sent: Value = serde_json::from_str(sent.strip_prefix("POST silences ").unwrap()).unwrap();
    assert_eq!(sent["matchers"][1], json!({"name": "__tenant_id__", "value": "", "isRegex": false, "isEqual": true}));
}

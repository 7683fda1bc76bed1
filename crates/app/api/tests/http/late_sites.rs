//! The info of queries that read a time for which a site has not delivered its samples.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api::{ApiConfig, SenderState, SiteReports, SiteSender};
use model::{Labels, TenantId};
use serde_json::Value;
use stdx::Clock;

use crate::server::{Process, Server};

/// A process at second 600, whose site `east` has delivered up to second 500, and `west` up to second 580.
fn process() -> Process {
    let sender = |tenant, site, state, lateness_seconds| SiteSender {
        tenant: TenantId::new(tenant),
        labels: Labels::from_pairs([("cluster", site)]),
        state,
        lateness: Some(Duration::from_secs(lateness_seconds)),
        ring: None,
    };
    let senders = vec![
        sender(TenantId::DEFAULT, "east", SenderState::Late, 30),
        sender(TenantId::DEFAULT, "east", SenderState::Silent, 100),
        sender(TenantId::DEFAULT, "west", SenderState::Late, 20),
        sender(TenantId::DEFAULT, "north", SenderState::OnTime, 2),
        sender("other", "south", SenderState::Silent, 100),
    ];
    Process { site_reports: SiteReports { senders, ..SiteReports::default() }, ..Process::default() }
}

async fn infos(server: &Server, path: &str, form: &str) -> Vec<String> {
    let body: Value = serde_json::from_str(&server.post(path, form).await.body).unwrap();
    assert_eq!(body["status"], "success", "{form}");
    serde_json::from_value::<Option<_>>(body["infos"].clone()).unwrap().unwrap_or_default()
}

#[tokio::test]
async fn one_info_names_the_sites_whose_undelivered_time_a_query_can_select() {
    let server = Server::new(process(), ApiConfig::default());
    let expected = "the result may be incomplete, because samples of these sites have not arrived yet: \
                    east (since 1970-01-01T00:08:20Z), west (since 1970-01-01T00:09:40Z)";
    assert_eq!(infos(&server, "/api/v1/query_range", "query=sum(x)&start=0&end=600&step=60").await, [expected]);
    for (form, expected) in [
        ("query=x&time=500", &[][..]),
        ("query=x&time=501", &["east"]),
        ("query=vector(1)", &[]),
        (r#"query=x{job="a",cluster!="east"}"#, &["west"]),
        (r#"query=x{cluster=~"north|south"}"#, &[]),
        ("query=rate(x[5m] offset 1m)", &["east"]),
        ("query=max_over_time((x offset 1m)[5m:] offset 1m)", &[]),
        ("query=x @ 590&time=100", &["east", "west"]),
        (r#"query=x{cluster="east"} offset 5m or x{cluster="west"}"#, &["west"]),
    ] {
        let text = infos(&server, "/api/v1/query", form).await.concat();
        let named = ["east", "west", "north", "south"].into_iter().filter(|site| text.contains(site));
        assert_eq!(Vec::from_iter(named), expected, "{form}");
    }
}

#[tokio::test(start_paused = true)]
async fn queries_share_the_reports_of_sites_and_do_not_depend_on_them() {
    let clock = Clock::system();
    for (report_time, info_count, waited_ms) in [(Duration::from_millis(20), 1, 20), (Duration::from_secs(60), 0, 250)]
    {
        let process = Process { site_report_time: report_time, ..process() };
        let requests = Arc::clone(&process.site_report_requests);
        let server = Server::new(process, ApiConfig::default());
        let started = clock.now();
        for _ in 0..10 {
            assert_eq!(infos(&server, "/api/v1/query", "query=x").await.len(), info_count);
        }
        assert_eq!((requests.load(Ordering::Relaxed), (clock.now() - started).as_millis()), (1, waited_ms));
    }
}

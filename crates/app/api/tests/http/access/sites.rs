//! Who sees the senders and the refused series of sites.

use std::collections::BTreeMap;

use serde_json::Value;

use super::fixture::{Fixture, HIDDEN, OWN};

#[tokio::test]
async fn a_sender_is_shown_to_those_who_may_read_all_its_series() {
    let fixture = Fixture::new().await;
    for (user, expected) in [
        ("team", &[OWN, HIDDEN, "all-namespaces"][..]),
        ("part", &[OWN]),
        ("stranger", &[]),
        ("operator", &["without-tenant"]),
    ] {
        let answer = fixture.send_as(user, "GET", "/api/v1/status/sites", "").await;
        let body: Value = serde_json::from_str(&answer.body).unwrap();
        for list in ["senders", "removed"] {
            let senders = body["data"][list].as_array().unwrap();
            let sites: Vec<&str> = senders.iter().map(|sender| sender["labels"]["cluster"].as_str().unwrap()).collect();
            assert_eq!(sites, expected, "{list} for {user}");
        }
    }
}

#[tokio::test]
async fn refused_series_count_once_and_only_for_those_who_may_read_them_all() {
    let fixture = Fixture::new().await;
    for (user, expected) in [
        ("team", &[(OWN, 70), (HIDDEN, 8), ("pushing", 9)][..]),
        // The figures of ingesters include other namespaces.
        ("part", &[(OWN, 60)]),
        ("stranger", &[]),
        ("operator", &[(OWN, 2000)]),
    ] {
        let answer = fixture.send_as(user, "GET", "/api/v1/status/sites", "").await;
        let body: Value = serde_json::from_str(&answer.body).unwrap();
        let sites = body["data"]["refused"].as_array().unwrap().iter();
        let found = BTreeMap::from_iter(sites.map(|it| (it["site"].as_str().unwrap(), it["series"].as_u64().unwrap())));
        assert_eq!(found, expected.iter().copied().collect(), "{user}");
    }
}

#[tokio::test]
async fn a_query_names_only_the_late_sites_that_its_user_may_read() {
    let fixture = Fixture::new().await;
    for (user, expected) in [("team", &[OWN, HIDDEN][..]), ("part", &[OWN]), ("stranger", &[]), ("operator", &[])] {
        let answer = fixture.send_as(user, "GET", "/api/v1/query?query=up", "").await;
        let body: Value = serde_json::from_str(&answer.body).unwrap();
        assert_eq!(body["status"], "success", "{user}");
        let info = body["infos"][0].as_str().unwrap_or_default();
        assert_eq!(Vec::from_iter([OWN, HIDDEN].into_iter().filter(|site| info.contains(site))), expected, "{user}");
    }
}

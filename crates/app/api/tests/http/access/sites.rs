//! Who sees the senders of sites.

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
        let senders = body["data"]["senders"].as_array().unwrap();
        let sites: Vec<&str> = senders.iter().map(|sender| sender["labels"]["cluster"].as_str().unwrap()).collect();
        assert_eq!(sites, expected, "{user}");
    }
}

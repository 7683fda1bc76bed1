//! The login of the web pages.

use serde_json::json;

use super::fixture::Fixture;
use super::provider::CLIENT_SECRET;
use crate::server::Answer;

/// The header `Cookie` that a browser sends after an answer.
fn cookies(answer: &Answer) -> String {
    let all = answer.headers.get_all("set-cookie").iter().map(|value| value.to_str().unwrap());
    let kept = all.inspect(|cookie| {
        assert!(cookie.contains("; Path=/base;") && cookie.ends_with("HttpOnly; SameSite=Lax; Secure"))
    });
    let kept = kept.filter(|cookie| !cookie.contains("Max-Age=0;")).map(|cookie| cookie.split(';').next().unwrap());
    kept.collect::<Vec<_>>().join("; ")
}

/// Opens a page, and logs in at the provider. Returns the cookies, and the path to which the provider redirects.
async fn begin(fixture: &Fixture, claim: (&str, serde_json::Value)) -> (String, String) {
    let answer = fixture.send("GET", "/alerts?search=a%20b", &[("accept", "text/html,*/*")], "").await;
    let query =
        answer.headers["location"].to_str().unwrap().strip_prefix(&format!("{}/auth?", fixture.provider.url)).unwrap();
    let field = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('=')).unwrap();
    assert_eq!(field("scope"), "openid%20profile%20email");
    let mut claims = fixture.claims();
    claims["nonce"] = field("nonce").into();
    claims[claim.0] = claim.1;
    fixture.provider.state.lock().unwrap().login =
        Some((field("code_challenge").to_owned(), fixture.key.sign(&claims)));
    (cookies(&answer), format!("/login/callback?code=the-code&state={}", field("state")))
}

#[tokio::test]
async fn a_browser_logs_in_and_returns_to_its_page() {
    let fixture = Fixture::new().await;
    let (pending, callback) = begin(&fixture, ("long", json!("x".repeat(6000)))).await;
    let answer = fixture.send("GET", &callback, &[("cookie", &pending)], "").await;
    assert_eq!(answer.headers["location"], "https://metrics.example.org/base/alerts?search=a%20b");
    let session = cookies(&answer);
    assert_eq!(session.split("; ").map(|cookie| cookie.len() < 4096).collect::<Vec<_>>(), [true; 3]);
    assert_eq!(fixture.user(&[("cookie", &format!("other=1; {session}"))]).await, "ann@example.org");

    let foreign = [("cookie", &*session), ("sec-fetch-site", "same-site")];
    assert_eq!(fixture.send("DELETE", "/api/v1/alertmanagers/silences/1", &foreign, "").await.status, 403);
    let answer = fixture.send("POST", "/logout", &[("cookie", &session)], "").await;
    assert_eq!((answer.headers.get_all("set-cookie").iter().count(), cookies(&answer).as_str()), (4, ""));
}

#[tokio::test]
async fn a_login_needs_its_own_browser_nonce_and_code() {
    let fixture = Fixture::new().await;
    let check = async |callback: &str, cookie: &str, expected: &str| {
        let answer = fixture.send("GET", callback, &[("cookie", cookie)], "").await;
        assert_eq!((answer.status.as_u16(), cookies(&answer).as_str()), (403, ""));
        assert!(answer.body.contains(expected) && !answer.body.contains(CLIENT_SECRET), "{}", answer.body);
    };
    let (of_another, _) = begin(&fixture, ("any", json!(1))).await;
    let (pending, callback) = begin(&fixture, ("any", json!(1))).await;
    let renamed = format!("{}={}", pending.split_once('=').unwrap().0, of_another.split_once('=').unwrap().1);
    for cookie in ["", &of_another, &renamed] {
        check(&callback, cookie, "this browser has begun no such login").await;
    }
    check(&callback.replace("the-code", "guess"), &pending, "400 Bad Request: invalid_grant").await;
    let (pending, callback) = begin(&fixture, ("nonce", json!("other"))).await;
    check(&callback, &pending, "the ID token is that of another login").await;
    let (pending, callback) = begin(&fixture, ("long", json!("x".repeat(20_000)))).await;
    check(&callback, &pending, "let the provider send fewer groups").await;
    check("/login/callback?error=access_denied", "", "has refused the login: access_denied").await;
}

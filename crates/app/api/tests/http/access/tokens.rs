//! Tokens of the file, of an OIDC provider and of Kubernetes.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{EncodingKey, Header};
use serde_json::{Value, json};

use super::fixture::{Fixture, SECRET, bearer};
use super::provider::Key;

const ANN: &str = "ann@example.org";

async fn user_of(fixture: &Fixture, token: &str) -> String {
    fixture.user(&[("authorization", &format!("Bearer {token}"))]).await
}

#[tokio::test]
async fn a_reload_replaces_the_users_unless_the_file_is_invalid() {
    let fixture = Fixture::new().await;
    let path = fixture.folder.path().join("access.yml");
    let token = fixture.key.sign(&fixture.claims());
    let file = std::fs::read_to_string(&path).unwrap();
    assert_eq!(user_of(&fixture, &token).await, ANN);
    std::fs::write(&path, file.replace("rights", "right")).unwrap();
    assert!(
        fixture
            .access
            .reload()
            .unwrap_err()
            .to_string()
            .starts_with(&format!("{}: line 11: field right", path.display()))
    );
    assert_eq!(fixture.user(&[("authorization", &format!("Token {SECRET}-team"))]).await, "team");

    // The hash is that of `abc`.
    let hash = "token_hashes: [ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad]";
    let changed = file.replace("token_files: [team]", hash).replace("oidc_groups: [shop]", "oidc_users: [other]");
    std::fs::write(&path, changed).unwrap();
    fixture.provider.state.lock().unwrap().is_down = true;
    fixture.access.reload().unwrap();
    assert_eq!(fixture.user(&[("authorization", &bearer("team"))]).await, "401 the token is not known");
    assert_eq!(user_of(&fixture, "abc").await, "team");
    assert_eq!(user_of(&fixture, &token).await, format!("403 user {ANN:?} is in no entry of the access file"));
}

#[tokio::test]
async fn a_token_file_that_cant_be_used_revokes_its_token_and_no_other() {
    let fixture = Fixture::new().await;
    std::fs::write(fixture.folder.path().join("part"), "short").unwrap();
    std::fs::remove_file(fixture.folder.path().join("team")).unwrap();
    let fault = fixture.access.reload().unwrap_err().to_string();
    assert!(fault.contains(r#"user "team": read the file in token_files[0]"#), "{fault}");
    assert!(fault.contains(r#"user "part": part must have one token of 16 or more ASCII characters"#), "{fault}");
    for name in ["part", "team"] {
        assert_eq!(fixture.user(&[("authorization", &bearer(name))]).await, "401 the token is not known");
    }
    assert_eq!(fixture.user(&[("authorization", &bearer("stranger"))]).await, "stranger");
    let restarted = access::Access::load(&fixture.folder.path().join("access.yml"), stdx::Clock::system()).unwrap();
    assert!(restarted.check_tokens().is_err());
}

#[tokio::test]
async fn an_anonymous_entry_is_no_fallback_for_wrong_credentials() {
    let fixture = Fixture::new().await;
    let file = "users: [{name: guests, anonymous: true, tenants: [team], rights: [read]}]";
    std::fs::write(fixture.folder.path().join("access.yml"), file).unwrap();
    fixture.access.reload().unwrap();
    assert_eq!(fixture.send("GET", "/api/v1/labels", &[], "").await.status, 200);
    assert_eq!(fixture.send("POST", "/write", &[], "a value=1").await.status, 401);
    assert_eq!(fixture.send_as("team", "GET", "/api/v1/labels", "").await.status, 401);
}

#[tokio::test]
async fn each_claim_is_checked() {
    let fixture = Fixture::new().await;
    for (name, value, expected) in [
        ("aud", json!(["x", "grafana"]), ANN),
        ("aud", json!("x"), "401 the token is for another audience"),
        ("aud", json!([]), "401 the token is for another audience"),
        ("aud", json!(7), "401 the token lacks the claim aud"),
        ("iss", json!("https://other.example.org"), "401 the token is of an issuer that is not known"),
        ("exp", json!(590), ANN),
        ("exp", json!(570), "401 the token has expired"),
        ("exp", Value::Null, "401 the token lacks the claim exp"),
        ("nbf", json!(700), "401 the token is not valid yet"),
        ("email", json!(""), "401 the token lacks the claim email"),
        ("email_verified", json!(false), "401 the provider has not verified the e-mail address in the token"),
        ("realm", json!({"groups": "shop"}), ANN),
        ("realm", json!({"groups": ["x"]}), r#"403 user "ann@example.org" is in no entry of the access file"#),
    ] {
        let mut claims = fixture.claims();
        claims[name] = value;
        assert_eq!(user_of(&fixture, &fixture.key.sign(&claims)).await, expected, "{claims}");
    }
    let [none, claims] =
        [json!({"alg": "none"}), fixture.claims()].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
    assert_eq!(
        user_of(&fixture, &format!("{none}.{claims}.")).await,
        "401 the token is no JWT with a supported signature"
    );
    let public = EncodingKey::from_secret(fixture.key.public().to_string().as_bytes()).unwrap();
    let shared = jsonwebtoken::encode(&Header::default(), &fixture.claims(), &public).unwrap();
    assert!(user_of(&fixture, &shared).await.starts_with("401 the token is signed with a shared secret"));
    let of_grafana = [("authorization", "Bearer opaque"), ("x-id-token", &fixture.key.sign(&fixture.claims()))];
    assert_eq!(fixture.user(&of_grafana).await, ANN);
}

#[tokio::test]
async fn keys_rotate_and_outlast_an_outage() {
    let fixture = Fixture::new().await;
    let next = Key::new("next");
    let [old, new] = [&fixture.key, &next].map(|key| key.sign(&fixture.claims()));
    let unlisted = "401 the token is signed with a key that the provider does not list";
    fixture.provider.state.lock().unwrap().is_down = true;
    assert!(user_of(&fixture, &old).await.starts_with("503 the keys of the OIDC provider can't be read"));
    fixture.provider.state.lock().unwrap().is_down = false;
    fixture.wait(5).await;
    assert_eq!(user_of(&fixture, &old).await, ANN);
    for _ in 0..20 {
        assert_eq!(user_of(&fixture, &new).await, unlisted);
    }
    assert!(fixture.provider.request_count() < 5);

    fixture.provider.state.lock().unwrap().keys.push(next.public());
    fixture.wait(5).await;
    assert_eq!(user_of(&fixture, &new).await, ANN);

    fixture.provider.state.lock().unwrap().keys = vec![next.public()];
    fixture.provider.state.lock().unwrap().is_down = true;
    fixture.wait(301).await;
    assert_eq!(user_of(&fixture, &old).await, ANN);
    fixture.provider.state.lock().unwrap().is_down = false;
    fixture.wait(61).await;
    assert_eq!([user_of(&fixture, &old).await, user_of(&fixture, &new).await], [unlisted, ANN]);
}

#[tokio::test]
async fn kubernetes_verifies_the_tokens_of_service_accounts() {
    let fixture = Fixture::new().await;
    let issue = |account: &str, status: Value| {
        let token =
            Key::new("k8s").sign(&json!({"iss": "kubernetes", "sub": format!("system:serviceaccount:{account}")}));
        fixture.provider.state.lock().unwrap().reviews.insert(token.clone(), status);
        token
    };
    let valid = |account: &str, audience: &str| json!({"authenticated": true, "user": {"username": format!("system:serviceaccount:{account}")}, "audiences": [audience]});
    let refused = "401 Kubernetes does not accept the token, or its account is in no entry of the access file";
    assert_eq!(user_of(&fixture, &issue("bank:app", valid("bank:app", "ringwood"))).await, refused);
    let token = issue("shop:app", valid("shop:app", "ringwood"));
    assert_eq!([user_of(&fixture, &token).await, user_of(&fixture, &token).await], ["shop/app"; 2]);
    assert_eq!(fixture.provider.request_count(), 1);
    for status in [json!({"error": "invalid"}), valid("bank:app", "ringwood"), valid("shop:app", "kubernetes")] {
        assert_eq!(user_of(&fixture, &issue("shop:app", status)).await, refused);
    }
    fixture.provider.state.lock().unwrap().reviews.clear();
    fixture.wait(60).await;
    assert_eq!(user_of(&fixture, &token).await, refused);
    fixture.provider.state.lock().unwrap().is_down = true;
    assert!(user_of(&fixture, &token).await.starts_with("503 Kubernetes does not verify"));
}

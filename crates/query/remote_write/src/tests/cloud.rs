//! Credentials of clouds. All are given in the settings, so that no test looks for those of its machine.

use http::HeaderMap;

use super::World;
use crate::endpoint::Endpoint;
use crate::error::SendError;

const KEYS: &str = "region: eu-west-1, access_key: OWN, secret_key: s";
const IDS: &str = "client_id: 00000000-0000-0000-0000-000000000001, tenant_id: 00000000-0000-0000-0000-000000000002";

async fn headers(endpoint: &Endpoint) -> Result<HeaderMap, SendError> {
    let mut request = endpoint.request.clone();
    endpoint.cloud.authorize(endpoint.remote(), &mut request).await.map(|()| request.headers)
}

#[track_caller]
fn assert_has(text: impl AsRef<[u8]>, parts: &[&str]) {
    let text = String::from_utf8_lossy(text.as_ref());
    assert!(parts.iter().all(|part| text.contains(part)), "{text}");
}

#[tokio::test(start_paused = true)]
async fn requests_are_signed_with_keys_or_with_a_role() {
    let world = World::new();
    let signed = headers(&world.endpoint(&format!("sigv4: {{{KEYS}}}"))).await.unwrap();
    assert_has(&signed["authorization"], &["AWS4-HMAC-SHA256 Credential=OWN/", "/eu-west-1/aps/aws4_request"]);

    let endpoint = world.endpoint(&format!("sigv4: {{{KEYS}, role_arn: r, external_id: e, tags: {{a: b}}}}"));
    world.server.answer(403, "", "denied");
    assert_has(headers(&endpoint).await.unwrap_err().to_string(), &["sigv4: assume the role", "denied"]);
    world.server.answer(
        200,
        "",
        "<AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>",
    );
    let signed = headers(&endpoint).await.unwrap();
    assert_has(&signed["authorization"], &["Credential=ROLE/"]);
    assert_eq!(signed["x-amz-security-token"], "t");
    let (_, head, form) = &world.server.state.lock().requests[1];
    assert_has(&head.headers["authorization"], &["Credential=OWN/", "/sts/"]);
    assert_has(form, &["Action=AssumeRole", "RoleArn=r", "ExternalId=e", "Tags.member.1.Key=a&Tags.member.1.Value=b"]);
}

#[tokio::test(start_paused = true)]
async fn tokens_of_azure_are_kept_and_renewed() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "jwt\n").unwrap();
    let workload = format!("workload_identity: {{{IDS}, token_file_path: '{}'}}", file.path().display());
    for (method, proof) in
        [(format!("oauth: {{{IDS}, client_secret: s}}"), "client_secret=s"), (workload, "client_assertion=jwt")]
    {
        let world = World::new();
        let endpoint = world.endpoint(&format!("azuread: {{{method}}}"));
        world.server.answer(200, "", r#"{"access_token": "a", "expires_in": 3600}"#);
        world.server.answer(200, "", r#"{"access_token": "b", "expires_in": "3600"}"#);
        for expected in ["Bearer a", "Bearer a", "Bearer b"] {
            assert_eq!(headers(&endpoint).await.unwrap()["authorization"], expected);
            world.wait(1000).await;
        }
        let (_, head, form) = &world.server.state.lock().requests[0];
        assert_has(head.uri.path(), &["0002/oauth2/v2.0/token"]);
        assert_has(form, &["grant_type=client_credentials", "monitor.azure.com", proof]);
    }
}

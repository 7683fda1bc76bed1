//! The client settings that kubeconfig files result in.

use std::fs;
use std::os::unix::fs::symlink;

use http_client::{Authentication, HttpClientConfig, Proxy, Source, TlsConfig};
use serde_json::{Value, json};

use super::credentials::{Credentials, inline};
use super::*;

fn text(cluster: &str, user: &str) -> String {
    format!(
        "current-context: c\ncontexts: [{{name: c, context: {{cluster: c, user: u}}}}]\n\
         clusters: [{{name: c, cluster: {{server: 'https://127.0.0.1', {cluster}}}}}]\nusers: [{{name: u, user: {{{user}}}}}]\n"
    )
}

async fn load(bytes: &[u8], folder: &Path) -> Result<HttpClientConfig, KubeconfigError> {
    let context = Context::current(bytes, folder)?;
    let credentials = settings::credentials(&context, &Clock::system()).await?;
    settings::client(&context, credentials, |_| None)
}

async fn client(cluster: &str, user: &str) -> HttpClientConfig {
    load(text(cluster, user).as_bytes(), Path::new("/folder")).await.unwrap()
}

fn bearer(token: &str) -> Authentication {
    Credentials::bearer(inline(token)).authentication
}

fn file(path: &str) -> Source {
    Source::File(path.into())
}

#[tokio::test]
async fn a_file_can_come_from_windows_or_have_several_documents() {
    let plain = text("disable-compression: true", "token: 0123, exec: null, unknown: [1]");
    let windows = format!("\u{feff}{}", plain.replace('\n', "\r\n"));
    let utf16 = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let several = format!("users: null\n---\n{}{}", plain.replace('\n', "\n---\n"), text("", "token: later"));
    for bytes in [utf16, plain.into_bytes(), windows.into_bytes(), several.into_bytes()] {
        assert_eq!(load(&bytes, Path::new("")).await.unwrap().authentication, bearer("0123"));
    }
}

#[tokio::test]
async fn paths_are_relative_to_the_file_and_inline_data_win() {
    let cluster = "certificate-authority: ca, tls-server-name: api";
    let user = "client-certificate: tls/cert, client-key: /key";
    let identity = Some((file("/folder/tls/cert"), file("/key")));
    let tls =
        TlsConfig { ca: Some(file("/folder/ca")), identity, server_name: Some("api".into()), ..TlsConfig::default() };
    assert_eq!(client(cluster, user).await.tls, tls);

    let cluster = format!("{cluster}, certificate-authority-data: YQ==, insecure-skip-tls-verify: true");
    let user = format!("{user}, client-certificate-data: Yg==, client-key-data: \"Yw\\n==\"");
    let identity = Some((inline("b"), inline("c")));
    let tls = TlsConfig { ca: Some(inline("a")), identity, insecure_skip_verify: true, ..tls };
    assert_eq!(client(&cluster, &user).await.tls, tls);
}

#[tokio::test]
async fn a_user_has_one_way_to_authenticate() {
    let basic = Authentication::Basic { username: Some(inline("me")), password: Some(inline("secret")) };
    for (user, expected) in [
        ("", Authentication::None),
        ("username: me, password: secret, token: a", basic),
        ("username: me, token: a, tokenFile: token", bearer("a")),
        ("tokenFile: token, exec: {command: 'false'}", Credentials::bearer(file("/folder/token")).authentication),
        ("token: a, auth-provider: {name: oidc, config: {id-token: b}}", bearer("b")),
        ("auth-provider: {name: gcp, config: {cmd-path: echo, cmd-args: c}}", bearer("c")),
        ("exec: {command: echo, args: ['status: {token: d}']}", bearer("d")),
    ] {
        assert_eq!(client("", user).await.authentication, expected, "{user}");
    }
}

#[tokio::test]
async fn gcp_runs_its_command_when_the_cached_token_has_expired() {
    for (expiry, token) in [("2999-01-01T00:00:00Z", "cached"), ("2001-01-01 00:00:00+02:00", "new")] {
        let output = json!({"credential": {"tokens": ["new"], "expiry": "2999-01-01T00:00:00Z"}});
        let config = json!({
            "access-token": "cached", "expiry": expiry, "cmd-path": "echo", "cmd-args": output.to_string(),
            "token-key": "{.credential.tokens[0]}", "expiry-key": "{.credential.expiry}",
        });
        let user = format!("auth-provider: {{name: gcp, config: {config}}}");
        assert_eq!(client("", &user).await.authentication, bearer(token));
    }
}

#[tokio::test]
async fn impersonation_becomes_headers() {
    let user = "as: me, as-uid: '7', as-groups: [a, b], as-user-extra: {example.org/team: [c]}";
    let expected = [
        ("User", vec![inline("me")]),
        ("Uid", vec![inline("7")]),
        ("Group", vec![inline("a"), inline("b")]),
        ("Extra-example.org%2Fteam", vec![inline("c")]),
    ];
    assert_eq!(client("", user).await.headers, expected.map(|(name, values)| (format!("Impersonate-{name}"), values)));
    assert_eq!(client("", "").await.headers, []);
}

#[test]
fn the_proxy_of_the_file_wins_over_that_of_the_environment() {
    for (cluster, url) in [("proxy-url: 'http://own'", "http://own"), ("", "$HTTPS_PROXY")] {
        let context = Context::current(text(cluster, "").as_bytes(), Path::new("")).unwrap();
        let client = settings::client(&context, Credentials::default(), |name| Some(format!("${name}"))).unwrap();
        assert_eq!(
            client.proxy,
            Proxy::Url { url: url.into(), no_proxy: "$NO_PROXY".into(), connect_headers: Vec::new() }
        );
    }
}

#[tokio::test]
async fn a_plugin_is_told_the_cluster_and_can_return_a_certificate() {
    let directory = tempfile::tempdir().unwrap();
    let folder = directory.path();
    symlink("/bin/sh", folder.join("sh")).unwrap();
    fs::write(folder.join("ca"), "a").unwrap();
    let output = json!({"status": {"clientCertificateData": "b\n", "clientKeyData": "c"}});
    let exec = json!({
        "apiVersion": "v1", "command": "./sh", "interactiveMode": "Never", "provideClusterInfo": true,
        "args": ["-c", r#"printf %s "$KUBERNETES_EXEC_INFO" > "$0"; printf %s "$OUTPUT""#, folder.join("info")],
        "env": [{"name": "OUTPUT", "value": output.to_string()}],
    });
    let config = json!({"values": [1, "1", true, "true", null]});
    let cluster = format!(
        "certificate-authority: ca, extensions: [{{name: client.authentication.k8s.io/exec, extension: {config}}}]"
    );
    let client = load(text(&cluster, &format!("exec: {exec}")).as_bytes(), folder).await.unwrap();
    assert_eq!(client.tls.identity, Some((inline("b\n"), inline("c"))));
    let info: Value = serde_json::from_slice(&fs::read(folder.join("info")).unwrap()).unwrap();
    let cluster = json!({"server": "https://127.0.0.1", "certificate-authority-data": "YQ==", "config": config});
    let spec = json!({"interactive": false, "cluster": cluster});
    assert_eq!(info, json!({"apiVersion": "v1", "kind": "ExecCredential", "spec": spec}));
}

#[tokio::test]
async fn errors_name_what_is_wrong() {
    let plugin = |script| text("", &format!("exec: {{command: sh, args: [-c, '{script}'], interactiveMode: Never}}"));
    for (text, message) in [
        (String::new(), "current-context is not set"),
        ("current-context: other".to_owned(), "no context \"other\""),
        (text("", "").replace("cluster: c", "cluster: other"), "no cluster \"other\""),
        (text("", "").replace("server", "host"), "the server of the cluster is not set"),
        (text("", "as-groups: admins"), "line 4: cannot unmarshal"),
        (text("certificate-authority-data: '?'", ""), "certificate-authority-data is not valid base64"),
        (text("", "client-key: key"), "must be given together"),
        (text("", "auth-provider: {name: azure}"), "\"azure\" is not supported"),
        (text("", "exec: {command: ./missing}"), "run the credential plugin \"/folder/./missing\""),
        (plugin("echo log in >&2; exit 3"), "failed with exit status: 3: log in"),
        (plugin("echo {}"), "has no status"),
        (plugin("echo status: {expirationTimestamp: soon}"), "the expiry \"soon\""),
    ] {
        let error = load(text.as_bytes(), Path::new("/folder")).await.unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
    }
}

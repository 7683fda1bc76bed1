//! The client settings and the headers that kubeconfig files result in.

use std::fs;
use std::os::unix::fs::symlink;

use http_client::{Authentication, HttpClientConfig, Proxy, Source, TlsConfig};
use serde_json::{Value, json};

use super::*;

fn text(cluster: &str, user: &str) -> String {
    format!(
        "current-context: c\ncontexts: [{{name: c, context: {{cluster: c, user: u}}}}]\n\
         clusters: [{{name: c, cluster: {{server: 'https://127.0.0.1', {cluster}}}}}]\nusers: [{{name: u, user: {{{user}}}}}]\n"
    )
}

async fn load(bytes: &[u8], folder: &Path) -> Result<(HttpClientConfig, Option<Timestamp>), KubeconfigError> {
    log_in(&Context::current(bytes, folder)?, &Clock::system()).await
}

async fn client(cluster: &str, user: &str, folder: &Path) -> HttpClientConfig {
    load(text(cluster, user).as_bytes(), folder).await.unwrap().0
}

/// The headers for impersonation.
fn headers(user: &str) -> Vec<String> {
    let context = Context::current(text("", user).as_bytes(), Path::new("")).unwrap();
    let headers = impersonation::headers(&context.user).unwrap();
    headers.iter().map(|(name, value)| format!("{name}: {}", value.to_str().unwrap())).collect()
}

fn inline(text: &str) -> Source {
    Source::Text(text.to_owned())
}

fn bearer(token: Source) -> Authentication {
    Authentication::Credentials { scheme: "Bearer".to_owned(), credentials: Some(token) }
}

#[tokio::test]
async fn a_file_can_come_from_windows_or_have_several_documents() {
    let plain = text("disable-compression: true", "token: 0123, exec: null, unknown: [1]");
    let windows = format!("\u{feff}{}", plain.replace('\n', "\r\n"));
    let utf16 = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let several = format!("users: null\n---\n{}{}", plain.replace('\n', "\n---\n"), text("", "token: later"));
    let folder = tempfile::tempdir().unwrap();
    for bytes in [utf16, plain.into_bytes(), windows.into_bytes(), several.into_bytes()] {
        assert_eq!(load(&bytes, folder.path()).await.unwrap().0.authentication, bearer(inline("0123")));
    }
}

#[tokio::test]
async fn paths_are_relative_to_the_file_and_inline_data_win() {
    let folder = tempfile::tempdir().unwrap();
    let file = |path| Source::File(folder.path().join(path));
    let cluster = "certificate-authority: ca, tls-server-name: api";
    let user = "client-certificate: tls/cert, client-key: /key";
    let identity = Some((file("tls/cert"), file("/key")));
    let tls = TlsConfig { ca: Some(file("ca")), identity, server_name: Some("api".into()), ..TlsConfig::default() };
    assert_eq!(client(cluster, user, folder.path()).await.tls, tls);

    let cluster = format!("{cluster}, certificate-authority-data: YQ==, insecure-skip-tls-verify: true");
    let user = format!("{user}, client-certificate-data: Yg==, client-key-data: \"Yw\\n==\"");
    let identity = Some((inline("b"), inline("c")));
    let tls = TlsConfig { ca: Some(inline("a")), identity, insecure_skip_verify: true, ..tls };
    assert_eq!(client(&cluster, &user, folder.path()).await.tls, tls);
}

#[tokio::test]
async fn an_empty_text_is_not_set() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = "certificate-authority: '', certificate-authority-data: '', proxy-url: '', tls-server-name: ''";
    let user = "token: '', tokenFile: '', username: '', password: '', client-key: '', client-certificate-data: ''";
    assert_eq!(client(cluster, user, folder.path()).await, client("", "", folder.path()).await);
    let user = format!("{user}, as: '', exec: {{command: echo, args: ['status: {{token: a}}']}}");
    assert_eq!(client("", &user, folder.path()).await.authentication, bearer(inline("a")));
    assert_eq!(headers(&user), [""; 0]);
}

#[tokio::test]
async fn a_user_has_one_way_to_authenticate() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("token"), "b\n").unwrap();
    let file = |path| bearer(Source::File(folder.path().join(path)));
    let basic = Authentication::Basic { username: Some(inline("me")), password: Some(inline("secret")) };
    for (user, expected) in [
        ("", Authentication::None),
        ("username: me, password: secret, token: a", basic),
        ("username: me, token: a, tokenFile: token", file("token")),
        ("token: a, tokenFile: /dev/null", bearer(inline("a"))),
        ("token: a, tokenFile: missing", bearer(inline("a"))),
        ("tokenFile: missing, exec: {command: 'false'}", file("missing")),
        ("token: a, auth-provider: {name: oidc, config: {id-token: b}}", bearer(inline("b"))),
        ("auth-provider: {name: gcp, config: {cmd-path: echo, cmd-args: c}}", bearer(inline("c"))),
        (
            "exec: {command: echo, args: ['status: {token: d, clientKeyData: \"\", expirationTimestamp: \"\"}']}",
            bearer(inline("d")),
        ),
    ] {
        assert_eq!(client("", user, folder.path()).await.authentication, expected, "{user}");
    }
}

#[tokio::test]
async fn gcp_runs_its_command_when_the_cached_token_has_expired() {
    for (expiry, token) in [("2999-01-01T00:00:00Z", "cached"), ("2001-01-01 00:00:00+02:00", "new")] {
        let output = json!({"credential": {"tokens": ["new"], "expiry": "2999-01-01T00:00:00Z"}});
        let config = json!({
            "access-token": "cached", "expiry": expiry, "cmd-path": "echo", "cmd-args": output.to_string(),
            "token-key": "{.credential.tokens[*]}", "expiry-key": "{.credential.expiry}",
        });
        let user = format!("auth-provider: {{name: gcp, config: {config}}}");
        let (client, expiry) = load(text("", &user).as_bytes(), Path::new("")).await.unwrap();
        assert_eq!(client.authentication, bearer(inline(token)));
        assert_eq!(expiry, Some(Timestamp(32_472_144_000_000)));
    }
}

#[test]
fn impersonation_becomes_headers() {
    let user = "as: me, as-uid: '7', as-groups: [a, b], as-user-extra: {example.org/team: [c]}";
    let expected = ["user: me", "uid: 7", "group: a", "group: b", "extra-example.org%2fteam: c"];
    assert_eq!(headers(user), expected.map(|header| format!("impersonate-{header}")));
}

#[tokio::test]
async fn the_proxy_of_the_file_wins_over_the_environment_and_has_no_exceptions() {
    let folder = tempfile::tempdir().unwrap();
    let own = Proxy::Url { url: "http://own".into(), no_proxy: String::new(), connect_headers: Vec::new() };
    assert_eq!(client("proxy-url: 'http://own'", "", folder.path()).await.proxy, own);
    assert_eq!(client("", "", folder.path()).await.proxy, Proxy::FromEnvironment { connect_headers: Vec::new() });
}

#[tokio::test]
async fn a_plugin_is_told_the_cluster_and_can_return_a_certificate() {
    let directory = tempfile::tempdir().unwrap();
    let folder = directory.path();
    symlink("/bin/sh", folder.join("sh")).unwrap();
    fs::write(folder.join("ca"), "a\n").unwrap();
    let status = json!({"token": "a", "clientCertificateData": "b\n", "clientKeyData": "c"});
    let output = json!({"status": status});
    let exec = json!({
        "apiVersion": "v1", "command": "./sh", "interactiveMode": "Never", "provideClusterInfo": true,
        "args": ["-c", r#"printf %s "$KUBERNETES_EXEC_INFO" > "$0"; printf %s "$OUTPUT""#, folder.join("info")],
        "env": [{"name": "OUTPUT", "value": output.to_string()}],
    });
    let config = json!({"values": [1, "1", true, "true", null]});
    let cluster = format!(
        "certificate-authority: ca, extensions: [{{name: client.authentication.k8s.io/exec, extension: {config}}}]"
    );
    let (client, _) = load(text(&cluster, &format!("exec: {exec}")).as_bytes(), folder).await.unwrap();
    assert_eq!((client.authentication, client.tls.identity), (bearer(inline("a")), Some((inline("b\n"), inline("c")))));
    let info: Value = serde_json::from_slice(&fs::read(folder.join("info")).unwrap()).unwrap();
    let cluster = json!({"server": "https://127.0.0.1", "certificate-authority-data": "YQo=", "config": config});
    let spec = json!({"interactive": false, "cluster": cluster});
    assert_eq!(info, json!({"apiVersion": "v1", "kind": "ExecCredential", "spec": spec}));
}

#[tokio::test]
async fn a_plugin_may_ask_questions_only_on_a_terminal() {
    let script = r#"case $KUBERNETES_EXEC_INFO in *'"interactive":true'*) t=asks;; *) t=silent;; esac; echo "status: {token: $t}""#;
    let on_terminal = if std::io::IsTerminal::is_terminal(&std::io::stdin()) { "asks" } else { "silent" };
    for (mode, token) in
        [(None, on_terminal), (Some("IfAvailable"), on_terminal), (Some("Never"), "silent"), (Some("Always"), "asks")]
    {
        let exec = json!({"command": "sh", "args": ["-c", script], "interactiveMode": mode});
        let client = client("", &format!("exec: {exec}"), Path::new("")).await;
        assert_eq!(client.authentication, bearer(inline(token)), "{mode:?}");
    }
}

#[tokio::test]
async fn a_plugin_that_hangs_is_killed_when_the_request_ends() {
    let folder = tempfile::tempdir().unwrap();
    let pid_file = folder.path().join("pid");
    let script = r#"echo $$ > "$0"; kill -STOP $$"#;
    let exec = json!({"command": "sh", "args": ["-c", script, pid_file]});
    let text = text("", &format!("exec: {exec}"));
    let clock = Clock::system();
    let until = async |condition: &dyn Fn() -> bool| {
        while !condition() {
            clock.sleep(Duration::from_millis(10)).await;
        }
    };
    let has_started = || fs::read_to_string(&pid_file).is_ok_and(|text| text.ends_with('\n'));
    tokio::select! {
        _ = load(text.as_bytes(), folder.path()) => panic!("the plugin has ended by itself"),
        () = until(&has_started) => {}
    }
    let process = Path::new("/proc").join(fs::read_to_string(&pid_file).unwrap().trim());
    assert!(clock.timeout(Duration::from_secs(60), until(&|| !process.try_exists().unwrap())).await.is_some());
}

#[tokio::test]
async fn errors_name_what_is_wrong() {
    let plugin = |script| text("", &format!("exec: {{command: sh, args: [-c, '{script}'], interactiveMode: Never}}"));
    let folder = tempfile::tempdir().unwrap();
    for (text, message) in [
        (String::new(), "current-context is not set"),
        ("current-context: other".to_owned(), "no context \"other\""),
        (text("", "").replace("cluster: c", "cluster: other"), "no cluster \"other\""),
        (text("", "").replace("server", "host"), "the server of the cluster is not set"),
        (text("", "as-groups: admins"), "the user \"u\" is invalid"),
        (text("certificate-authority-data: '?'", ""), "certificate-authority-data is not valid base64"),
        (text("", "client-key: key"), "must be given together"),
        (text("", "auth-provider: {name: azure}"), "the auth-provider \"azure\" is not supported"),
        (text("", "auth-provider: {name: oidc}"), "the id-token of the auth-provider is not set"),
        (
            text("", "auth-provider: {name: gcp, config: {cmd-path: echo, cmd-args: '{}', token-key: .a}}"),
            "no text at .a",
        ),
        (text("", "exec: {command: ./missing}"), "/./missing\": No such file"),
        (plugin("echo log in >&2; exit 3"), "failed with exit status: 3: log in"),
        (plugin("echo {}"), "has no status"),
        (plugin("echo status: {expirationTimestamp: soon}"), "the expiry \"soon\""),
    ] {
        let error = load(text.as_bytes(), folder.path()).await.err().unwrap().to_string();
        assert!(error.contains(message), "{error}");
    }
}

#[tokio::test]
async fn entries_that_are_not_used_may_be_invalid_and_errors_quote_no_token() {
    let file = text("", "token: secret, exec: {command: a, interactiveMode: '', provideClusterInfo: null}")
        .replace("contexts: [", "preferences: []\nextensions: {}\ncontexts: [{name: d, context: {}}, {context: 1}, ");
    let (client, _) = load(format!("{file}---\nkind: Other\n").as_bytes(), Path::new("")).await.unwrap();
    assert_eq!(client.authentication, bearer(inline("secret")));
    let error = load(text("", "token: secret, as-groups: admins").as_bytes(), Path::new("")).await.err().unwrap();
    assert!(!error.to_string().contains("secret"), "{error}");
}

//! The ways to reach an API server.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use fake_kubernetes::{FakeKubernetes, Refusal};
use http_client::{Authentication, HttpClientConfig, Source};
use kubernetes::{ApiServer, ConnectError, Environment, Kubernetes, Namespace, Selectors, ServiceAccount, Watch};
use serde_json::json;
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;

const NAMESPACES: &str = "/api/v1/namespaces";

fn kubernetes(service_account: Option<ServiceAccount>) -> Kubernetes {
    let environment =
        Environment { clock: Clock::system(), rng: Rng::from_seed(1), tasks: Tasks::new(), service_account };
    Kubernetes::new(environment, &Registry::new())
}

fn account(server: &FakeKubernetes, directory: &Path) -> ServiceAccount {
    let host = server.address().ip().to_string();
    let port = server.address().port().to_string();
    ServiceAccount { host, port, directory: directory.to_owned() }
}

/// Watches the namespaces until the first list is complete.
async fn watch(kubernetes: &Kubernetes, server: &ApiServer) -> Watch<Namespace> {
    let watch = kubernetes.watch::<Namespace>(server, Some("ignored"), &Selectors::default()).unwrap();
    until(&watch, |watch| watch.status().is_complete).await;
    watch
}

async fn until(watch: &Watch<Namespace>, is_wanted: impl Fn(&Watch<Namespace>) -> bool) {
    let waiting = async {
        while !is_wanted(watch) {
            watch.changed().await;
            watch.take_changes();
        }
    };
    assert!(Clock::system().timeout(Duration::from_secs(60), waiting).await.is_some(), "{watch:?}");
}

fn put(server: &FakeKubernetes, name: &str) {
    server.put(NAMESPACES, json!({"metadata": {"name": name}}));
}

#[tokio::test]
async fn in_a_cluster_the_token_is_read_again() {
    let directory = tempfile::tempdir().unwrap();
    let server = FakeKubernetes::start_for_pods(directory.path()).await.unwrap();
    put(&server, "default");
    let account = account(&server, directory.path());
    assert_eq!(account.namespace().unwrap(), "monitoring");

    let kubernetes = kubernetes(Some(account));
    let namespaces = watch(&kubernetes, &ApiServer::InCluster).await;
    assert_eq!(namespaces.objects()[0].metadata.name, "default");
    assert_eq!(server.last_authorization(), "Bearer first");
    fs::write(directory.path().join("token"), "second\n").unwrap();
    server.forget();
    put(&server, "new");
    until(&namespaces, |namespaces| namespaces.get("new").is_some()).await;
    assert_eq!(server.last_authorization(), "Bearer second");
}

#[tokio::test]
async fn many_watches_do_not_block_each_other() {
    let directory = tempfile::tempdir().unwrap();
    let server = FakeKubernetes::start_for_pods(directory.path()).await.unwrap();
    let kubernetes = kubernetes(Some(account(&server, directory.path())));
    let mut watches = Vec::new();
    for number in 0..150 {
        let selectors = Selectors { label: format!("number={number}"), field: String::new() };
        let watch = kubernetes.watch::<Namespace>(&ApiServer::InCluster, None, &selectors).unwrap();
        until(&watch, |watch| watch.status().is_complete).await;
        watches.push(watch);
    }
}

#[tokio::test]
async fn outside_a_cluster_there_is_no_service_account() {
    let result = kubernetes(None).watch::<Namespace>(&ApiServer::InCluster, None, &Selectors::default());
    assert!(matches!(result, Err(ConnectError::NotInCluster)));
}

#[tokio::test]
async fn a_url_has_http_client_settings() {
    let server = FakeKubernetes::start().await.unwrap();
    let authentication = Authentication::Basic {
        username: Some(Source::Text("me".to_owned())),
        password: Some(Source::Text("secret".to_owned())),
    };
    let client = Box::new(HttpClientConfig { authentication, ..HttpClientConfig::default() });
    watch(&kubernetes(None), &ApiServer::Url { url: format!("{}/", server.url()), client }).await;
    assert_eq!(server.last_authorization(), "Basic bWU6c2VjcmV0");
    let client = Box::default();
    let server = ApiServer::Url { url: "http://[".to_owned(), client };
    let result = kubernetes(None).watch::<Namespace>(&server, None, &Selectors::default());
    assert!(matches!(result, Err(ConnectError::Url(..))));
}

#[tokio::test]
async fn a_kubeconfig_file_can_have_a_plugin_and_change() {
    let directory = tempfile::tempdir().unwrap();
    let server = FakeKubernetes::start().await.unwrap();
    put(&server, "default");
    let path = directory.path().join("config");
    let write = |user: &str| {
        let text = format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: here\n\
             clusters: [{{name: here, cluster: {{server: '{}'}}}}, {{name: there, cluster: {{server: 'http://127.0.0.1:1'}}}}]\n\
             contexts: [{{name: there, context: {{cluster: there, user: me}}}}, {{name: here, context: {{cluster: here, user: me}}}}]\n\
             users: [{{name: me, user: {user}}}]\n",
            server.url()
        );
        fs::write(&path, text).unwrap();
    };
    write("{token: simple}");
    let kubernetes = kubernetes(None);
    let address = ApiServer::Kubeconfig(path.clone());
    let namespaces = watch(&kubernetes, &address).await;
    assert_eq!(server.last_authorization(), "Bearer simple");

    let plugin = directory.path().join("plugin");
    let credential =
        r#"{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"plugged"}}"#;
    fs::write(&plugin, format!("#!/bin/sh\necho '{credential}'\n")).unwrap();
    fs::set_permissions(&plugin, fs::Permissions::from_mode(0o755)).unwrap();
    let command = plugin.display();
    write(&format!(
        "{{exec: {{apiVersion: client.authentication.k8s.io/v1, command: '{command}', interactiveMode: Never}}}}"
    ));
    server.forget();
    put(&server, "new");
    until(&namespaces, |namespaces| namespaces.get("new").is_some()).await;
    assert_eq!(server.last_authorization(), "Bearer plugged");

    drop(namespaces);
    fs::remove_file(&path).unwrap();
    let missing = kubernetes.watch::<Namespace>(&address, None, &Selectors::default()).unwrap();
    until(&missing, |missing| missing.status().failure.is_some()).await;
    assert!(missing.status().failure.unwrap().message.contains("No such file"));
}

#[tokio::test]
async fn a_plugin_runs_again_when_its_token_expires_or_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let server = FakeKubernetes::start_for_pods(directory.path()).await.unwrap();
    let output = directory.path().join("output");
    let issue = |token: &str, year: u32| {
        let status = json!({"token": token, "expirationTimestamp": format!("{year}-01-01T00:00:00Z")});
        fs::write(&output, json!({"status": status}).to_string()).unwrap();
    };
    let cluster = json!({"server": format!("https://{}/", server.address()), "certificate-authority": "ca.crt"});
    let config = json!({
        "current-context": "here",
        "contexts": [{"name": "here", "context": {"cluster": "here", "user": "me"}}],
        "clusters": [{"name": "here", "cluster": cluster}],
        "users": [{"name": "me", "user": {"exec": {"command": "cat", "args": [output]}}}],
    });
    let path = directory.path().join("config");
    fs::write(&path, config.to_string()).unwrap();
    let requests = kubernetes(None).requests(&ApiServer::Kubeconfig(path)).unwrap();
    let authorization = async || {
        requests.get(NAMESPACES).await.unwrap();
        server.last_authorization()
    };

    issue("expired", 2001);
    assert_eq!(authorization().await, "Bearer expired");
    issue("valid", 2999);
    assert_eq!(authorization().await, "Bearer valid");
    issue("next", 2999);
    assert_eq!(authorization().await, "Bearer valid");
    server.refuse(NAMESPACES, Some(Refusal::new(401, "revoked")));
    assert_eq!(requests.get(NAMESPACES).await.unwrap_err().message, "revoked");
    server.refuse(NAMESPACES, None);
    assert_eq!(authorization().await, "Bearer next");
}

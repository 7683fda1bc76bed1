//! A mock API server, in which the chart looks up the objects of an existing release.

use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use serde_json::{Value, json};

use crate::release::Release;

/// The kinds of each API version. Helm 4 must find the kind of each object that it renders.
const KINDS: [(&str, &[&str]); 8] = [
    ("v1", &["ConfigMap", "Namespace", "PersistentVolumeClaim", "Secret", "Service", "ServiceAccount"]),
    ("apps/v1", &["DaemonSet", "Deployment", "StatefulSet"]),
    ("autoscaling/v2", &["HorizontalPodAutoscaler"]),
    ("batch/v1", &["Job"]),
    ("external-secrets.io/v1", &["ExternalSecret"]),
    ("networking.k8s.io/v1", &["NetworkPolicy"]),
    ("policy/v1", &["PodDisruptionBudget"]),
    ("rbac.authorization.k8s.io/v1", &["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]),
];
const KINDS_WITHOUT_NAMESPACE: [&str; 3] = ["ClusterRole", "ClusterRoleBinding", "Namespace"];

/// Runs `render` with further arguments for Helm, with which it sees a cluster that has these objects in the namespace `default`.
pub(crate) fn in_cluster<T>(objects: &[Value], render: impl FnOnce(&[&str]) -> T) -> T {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let kubeconfig = tempfile::NamedTempFile::new().unwrap();
    let config = json!({
        "current-context": "mock",
        "contexts": [{"name": "mock", "context": {"cluster": "mock"}}],
        "clusters": [{"name": "mock", "cluster": {"server": format!("http://{address}")}}],
    });
    fs::write(&kubeconfig, config.to_string()).unwrap();
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            for stream in listener.incoming().take_while(|_| !is_done.load(Ordering::SeqCst)) {
                answer(&stream.unwrap(), objects).unwrap();
            }
        });
        let _stop = Stop { address, is_done: &is_done };
        let kubeconfig = format!("--kubeconfig={}", kubeconfig.path().display());
        render(&["--dry-run=server", "--disable-openapi-validation", "--namespace=default", &kubeconfig])
    })
}

/// Upgrades the release that has these objects.
pub(crate) fn upgrade(objects: &[Value], values: &str) -> Option<Release> {
    in_cluster(objects, |arguments| Release::with(values, &[arguments, &["--is-upgrade"]].concat()))
}

/// Ends the server, also after a panic.
struct Stop<'a> {
    address: SocketAddr,
    is_done: &'a AtomicBool,
}

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.is_done.store(true, Ordering::SeqCst);
        drop(TcpStream::connect(self.address));
    }
}

fn answer(mut stream: &TcpStream, objects: &[Value]) -> io::Result<()> {
    let head: Vec<_> = BufReader::new(stream).lines().map_while(Result::ok).take_while(|it| !it.is_empty()).collect();
    let Some(path) = head.first().and_then(|line| line.split([' ', '?']).nth(1)) else { return Ok(()) };
    let missing = json!({"apiVersion": "v1", "kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404});
    let found = discovery(path).or_else(|| find(path, objects));
    let (status, body) = found.map_or(("404 Not Found", missing), |found| ("200 OK", found));
    write!(stream, "HTTP/1.1 {status}\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n{body}")
}

fn plural(kind: &str) -> String {
    format!("{}s", kind.to_lowercase())
}

/// The pages from which a client learns the version of the server and its kinds.
fn discovery(path: &str) -> Option<Value> {
    match path {
        "/version" => Some(json!({"major": "1", "minor": "34", "gitVersion": "v1.34.0"})),
        "/api" => Some(json!({"kind": "APIVersions", "versions": ["v1"]})),
        "/apis" => {
            let groups = KINDS.iter().filter_map(|(full, _)| {
                let (name, version) = full.split_once('/')?;
                let version = json!({"groupVersion": full, "version": version});
                Some(json!({"name": name, "versions": [version], "preferredVersion": version}))
            });
            Some(json!({"kind": "APIGroupList", "groups": groups.collect::<Value>()}))
        }
        _ => {
            let version = path.strip_prefix("/api/").or(path.strip_prefix("/apis/"))?;
            let (_, kinds) = KINDS.iter().find(|(known, _)| *known == version)?;
            let resources = kinds.iter().map(|kind| {
                json!({"name": plural(kind), "kind": kind, "namespaced": !KINDS_WITHOUT_NAMESPACE.contains(kind)})
            });
            Some(json!({"kind": "APIResourceList", "groupVersion": version, "resources": resources.collect::<Value>()}))
        }
    }
}

fn find(path: &str, objects: &[Value]) -> Option<Value> {
    let system = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kube-system", "uid": "1"}});
    let has_path = |object: &&Value| {
        let name = object["metadata"]["name"].as_str().unwrap();
        path.ends_with(&format!("/{}/{name}", plural(object["kind"].as_str().unwrap())))
    };
    objects.iter().chain([&system]).find(has_path).cloned()
}

//! A mock API server, in which the chart looks up the objects of an existing release.

use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use serde_json::{Value, json};

use crate::release::Release;

/// The kinds that the chart looks up, with their API versions.
const KINDS: [(&str, &str); 5] = [
    ("v1", "ConfigMap"),
    ("v1", "Namespace"),
    ("v1", "PersistentVolumeClaim"),
    ("v1", "Secret"),
    ("apps/v1", "StatefulSet"),
];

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
        render(&["--dry-run=server", "--namespace=default", "--kubeconfig", kubeconfig.path().to_str().unwrap()])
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
    let (status, body) = find(path, objects).map_or(("404 Not Found", missing), |found| ("200 OK", found));
    write!(stream, "HTTP/1.1 {status}\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n{body}")
}

fn find(path: &str, objects: &[Value]) -> Option<Value> {
    let plural = |kind: &str| format!("{}s", kind.to_lowercase());
    if let Some(version) = path.strip_prefix("/api/").or(path.strip_prefix("/apis/"))
        && KINDS.iter().any(|(known, _)| *known == version)
    {
        let kinds = KINDS.iter().filter(|(known, _)| *known == version);
        let resource = |kind| json!({"name": plural(kind), "kind": kind, "namespaced": kind != "Namespace"});
        let resources: Vec<_> = kinds.map(|&(_, kind)| resource(kind)).collect();
        return Some(json!({"kind": "APIResourceList", "groupVersion": version, "resources": resources}));
    }
    let system = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kube-system", "uid": "1"}});
    let has_path = |object: &&Value| {
        let name = object["metadata"]["name"].as_str().unwrap();
        path.ends_with(&format!("/{}/{name}", plural(object["kind"].as_str().unwrap())))
    };
    objects.iter().chain([&system]).find(has_path).cloned()
}

//! `--web.config.file`: TLS and passwords of the HTTP server.

use std::io::Write;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use processes::free_ports;

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::{get, get_with};

/// A process that ends with the test.
struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        // It may have exited already.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

pub(crate) fn tool(arguments: &[&str], input: &str) -> Output {
    let mut child = Command::new(binary())
        .arg("tool")
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    // Most tools read no input, and may have ended already.
    drop(child.stdin.take().unwrap().write_all(input.as_bytes()));
    child.wait_with_output().unwrap()
}

fn start(folder: &Path, port: u16) -> Server {
    let config = folder.join("prometheus.yml");
    std::fs::write(&config, "scrape_configs: []\n").unwrap();
    let server = Command::new(binary())
        .arg(format!("--config.file={}", config.display()))
        .arg(format!("--web.config.file={}", folder.join("web.yml").display()))
        .arg(format!("--storage.path={}", folder.join("data").display()))
        .arg(format!("--web.listen-address=127.0.0.1:{port}"))
        .stderr(std::fs::File::create(folder.join("log")).unwrap())
        .stdout(Stdio::null())
        .spawn();
    Server(server.unwrap())
}

#[test]
fn every_route_needs_the_password() {
    let folder = tempfile::tempdir().unwrap();
    let hash = String::from_utf8(tool(&["web-config"], "s3cret\n").stdout).unwrap();
    let users = format!("basic_auth_users: {{ann: '{}'}}\n", hash.trim());
    std::fs::write(folder.path().join("web.yml"), users).unwrap();
    let port = free_ports(1)[0];
    let _server = start(folder.path(), port);
    let address = std::net::SocketAddr::from((std::net::Ipv4Addr::LOCALHOST, port));
    // "ann:s3cret" and "ann:secret" in base64.
    let right = "Basic YW5uOnMzY3JldA==";
    let wrong = "Basic YW5uOnNlY3JldA==";
    let get = |path: &str, credentials: Option<&str>| {
        let headers: Vec<_> = credentials.into_iter().map(|value| ("Authorization", value)).collect();
        get_with(address, path, &headers)
    };
    let ready = || get("/-/ready", Some(right)).filter(|(status, _)| *status == 200);
    wait_until("it is ready", TIMEOUT, ready);
    let (_, description) = get("/api/v1/openapi.yaml", Some(right)).unwrap();
    let paths = description.lines().filter_map(|line| line.strip_prefix("  /")?.strip_suffix(':'));
    let described: Vec<String> = paths.map(|path| format!("/api/v1/{path}").replace(['{', '}'], "")).collect();
    assert!(described.len() > 20, "{described:?}");
    let others =
        ["/", "/metrics", "/federate", "/gateway/0/api/v1/targets", "/-/healthy", "/nothing"].map(str::to_owned);
    for path in described.into_iter().chain(others) {
        for credentials in [None, Some(wrong)] {
            let (status, body) = get(&path, credentials).unwrap();
            assert_eq!((status, body.as_str()), (401, "Unauthorized\n"), "{path}");
        }
        assert_ne!(get(&path, Some(right)).unwrap().0, 401, "{path}");
    }
}

#[test]
fn every_page_needs_tls_and_the_password() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    let made = tool(&["certificate", "querier", &format!("--authority={}", path("tls"))], "");
    assert!(made.status.success());
    let hash = String::from_utf8(tool(&["web-config"], "s3cret\n").stdout).unwrap();
    let write_web = |users: &str| {
        let tls = "tls_server_config: {cert_file: tls/querier.pem, key_file: tls/querier-key.pem}\n";
        std::fs::write(folder.path().join("web.yml"), format!("{tls}{users}")).unwrap();
    };
    write_web(&format!("basic_auth_users: {{ann: '{}'}}\n", hash.trim()));
    assert!(tool(&["web-config", &path("web.yml")], "").status.success());
    let client = |name: &str, settings: &str| {
        let text = format!("tls_config: {{insecure_skip_verify: true}}\n{settings}");
        std::fs::write(folder.path().join(name), text).unwrap();
        format!("--http.config.file={}", path(name))
    };
    let right = client("right.yml", "basic_auth: {username: ann, password: s3cret}\n");
    let wrong = client("wrong.yml", "basic_auth: {username: ann, password: secret}\n");
    let unknown = client("unknown.yml", "basic_auth: {username: bob, password: s3cret}\n");
    let none = client("none.yml", "");

    let port = free_ports(1)[0];
    let _server = start(folder.path(), port);
    let server = format!("--server=https://127.0.0.1:{port}");
    let query = |settings: &str| {
        let run = tool(&["query", "1", &server, settings], "");
        (run.status.success(), String::from_utf8_lossy(&run.stderr).into_owned())
    };
    wait_until("queries with the password succeed", TIMEOUT, || query(&right).0.then_some(()));
    for settings in [&wrong, &unknown, &none] {
        let (succeeded, why) = query(settings);
        assert!(!succeeded && why.contains("401 Unauthorized"), "{settings}: {why}");
    }
    std::fs::write(
        path("careful.yml"),
        format!("tls_config: {{ca_file: {}, server_name: other}}", path("tls/querier.pem")),
    )
    .unwrap();
    assert!(!query(&format!("--http.config.file={}", path("careful.yml"))).0);
    // The doctor quotes these lines if they keep coming.
    let log = wait_until("the refusals are logged", TIMEOUT, || {
        std::fs::read_to_string(path("log")).ok().filter(|log| log.contains("do not accept each other's certificates"))
    });
    assert!(log.contains(r#"password, by --web.config.file user="ann""#) && !log.contains("bob"), "{log}");
    let (status, body) = get(port, "/metrics").unwrap();
    assert_eq!((status, body.as_str()), (400, "Client sent an HTTP request to an HTTPS server.\n"));
    // The file is read again.
    write_web("");
    assert!(query(&none).0);
    write_web("basic_auth_users: {ann: plain}\n");
    assert!(!query(&right).0, "nothing is served with an invalid file");
}

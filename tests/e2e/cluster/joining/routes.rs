//! Sites whose way to the gateway leads through a proxy, or through a router that reads the TLS server name.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Command, Output};

use processes::free_ports;

use super::HOUR_S;
use super::centre::{Centre, refused, succeeded};
use crate::cluster::{TIMEOUT, binary, wait_until};

/// No name server knows this host.
const OUTSIDE: &str = "metrics.example.invalid:443";

/// Passes the connections that `admit` accepts on to the gateway, until the process exits. Returns its port.
fn relay(centre: &Centre, admit: fn(&mut TcpStream) -> bool) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (port, gateway) = (listener.local_addr().unwrap().port(), centre.gateway);
    let pass_on = |from: &TcpStream, to: &TcpStream| {
        let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
        // Either side may have closed its connection.
        std::thread::spawn(move || drop((std::io::copy(&mut from, &mut to), to.shutdown(Shutdown::Both))));
    };
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            if admit(&mut client) {
                let gateway = TcpStream::connect(("127.0.0.1", gateway)).unwrap();
                pass_on(&client, &gateway);
                pass_on(&gateway, &client);
            }
        }
    });
    port
}

/// Answers a request for a tunnel. Only `ann` with the password `a/b` gets one.
fn proxy(client: &mut TcpStream) -> bool {
    let mut head = Vec::new();
    let mut byte = [0];
    while !head.ends_with(b"\r\n\r\n") && client.read_exact(&mut byte).is_ok() {
        head.extend(byte);
    }
    let head = String::from_utf8_lossy(&head);
    let is_allowed = head.starts_with(&format!("CONNECT {OUTSIDE} ")) && head.contains("Basic YW5uOmEvYg==");
    let status = if is_allowed { "200 Connection established" } else { "407 Proxy Authentication Required" };
    client.write_all(format!("HTTP/1.1 {status}\r\n\r\n").as_bytes()).is_ok() && is_allowed
}

/// Whether the client's first message has this server name.
fn has_name(client: &TcpStream, name: &str) -> bool {
    let mut hello = [0; 4096];
    let length = client.peek(&mut hello).unwrap_or(0);
    let entry = [&[0, 0, name.len() as u8], name.as_bytes()].concat();
    hello[..length].windows(entry.len()).any(|bytes| bytes == entry)
}

/// Asks for a certificate of the ring `shop`, with only these variables.
fn join(centre: &Centre, gateway: &str, variables: &[(&str, &str)]) -> Output {
    let mut command = Command::new(binary());
    command.args(["tool", "join", "--once", "--ring=shop", "--token-file=../token", "--gateway", gateway]);
    command.env_clear().envs(variables.iter().copied()).current_dir(centre.folder_of("shop")).output().unwrap()
}

fn start() -> Centre {
    let centre = Centre::start(HOUR_S);
    centre.write("token", &centre.invite("shop"));
    centre
}

/// Starts a scraper that scrapes itself, and waits for its first sample.
fn assert_delivers(centre: &Centre, flags: &str) {
    let port = free_ports(1)[0];
    let job = format!("{{job_name: self, scrape_interval: 1s, static_configs: [{{targets: ['127.0.0.1:{port}']}}]}}");
    centre.write("scrape.yml", &format!("scrape_configs: [{job}]"));
    let flags = format!(
        "--role=scraper --scrape.ring=shop --config.file=../scrape.yml --web.listen-address=127.0.0.1:{port} --cluster.tls=required \
         --cluster.tls-ca=tls/ca.crt --cluster.tls-cert=tls/tls.crt --cluster.tls-key=tls/tls.key {flags}"
    );
    let _scraper = centre.spawn("shop", &flags);
    wait_until("the site delivers", TIMEOUT, || centre.value("up").filter(|up| *up > 0.0));
}

#[test]
fn a_site_joins_and_delivers_through_a_proxy() {
    let centre = start();
    let port = relay(&centre, proxy);
    let url = format!("http://ann:a%2Fb@127.0.0.1:{port}");
    let wrong = format!("http://ann:hush@127.0.0.1:{port}");
    let without_password = join(&centre, OUTSIDE, &[("RINGWOOD_CLUSTER_PROXY_URL", &wrong)]);
    assert!(!String::from_utf8_lossy(&without_password.stderr).contains("hush"));
    refused(without_password, "proxy authorization required: status 407");
    refused(join(&centre, OUTSIDE, &[("RINGWOOD_CLUSTER_PROXY_URL", "proxy:3128")]), "--proxy-url: the URL must begin");
    refused(join(&centre, OUTSIDE, &[("RINGWOOD_CLUSTER_PROXY_URL", &url.replace("%2F", "/"))]), "written as %2F");
    succeeded(join(&centre, OUTSIDE, &[("RINGWOOD_CLUSTER_PROXY_URL", &format!("{url}\n"))]));
    succeeded(join(&centre, OUTSIDE, &[("HTTPS_PROXY", &url), ("NO_PROXY", ".example.org"), ("HTTP_PROXY", "[")]));
    assert_delivers(&centre, &format!("--cluster.gateway={OUTSIDE} --cluster.proxy-url={url}"));

    // The flag has no direct route beside it, and an invalid variable does not stop a site that needs no proxy.
    let direct = format!("127.0.0.1:{}", centre.gateway);
    refused(join(&centre, &direct, &[("RINGWOOD_CLUSTER_PROXY_URL", &url)]), "proxy authorization required");
    succeeded(join(&centre, &direct, &[("HTTPS_PROXY", "ftp://127.0.0.1")]));
}

#[test]
fn routers_see_the_host_of_the_gateway_and_then_the_former_name() {
    let centre = start();
    let by_former_name = relay(&centre, |client| has_name(client, "ringwood"));
    succeeded(join(&centre, &format!("localhost:{by_former_name}"), &[]));
    let by_host = format!("localhost:{}", relay(&centre, |client| has_name(client, "localhost")));
    succeeded(join(&centre, &by_host, &[]));
    assert_delivers(&centre, &format!("--cluster.gateway={by_host}"));
}

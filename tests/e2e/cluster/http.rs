//! A minimal HTTP client for tests.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use serde_json::Value;

/// How long a response may take: longer than the server's own limits for reads and writes, even if it stalls meanwhile.
const RESPONSE_LIMIT: Duration = Duration::from_secs(60);

/// The status and body of a GET request to a local port; `None` without a response.
pub(crate) fn get(port: u16, path: &str) -> Option<(u16, String)> {
    get_at(SocketAddr::from((Ipv4Addr::LOCALHOST, port)), path)
}

/// The status and body of a GET request; `None` without a response.
pub(crate) fn get_at(address: SocketAddr, path: &str) -> Option<(u16, String)> {
    get_with(address, path, &[])
}

/// The same with headers.
pub(crate) fn get_with(address: SocketAddr, path: &str, headers: &[(&str, &str)]) -> Option<(u16, String)> {
    let headers: String = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
    send(address, format!("GET {path} HTTP/1.0\r\nHost: localhost\r\n{headers}\r\n").as_bytes())
}

/// The status and body of a POST request with a JSON document to a local port; `None` without a response.
pub(crate) fn post(port: u16, path: &str, document: &Value) -> Option<(u16, String)> {
    let body = document.to_string();
    let head = format!("POST {path} HTTP/1.0\r\nHost: localhost\r\nContent-Type: application/json\r\n");
    let request = format!("{head}Content-Length: {}\r\n\r\n{body}", body.len());
    send(SocketAddr::from((Ipv4Addr::LOCALHOST, port)), request.as_bytes())
}

/// The same with any body and headers.
pub(crate) fn post_with(port: u16, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Option<(u16, String)> {
    request(port, "POST", path, headers, body)
}

/// The status and body of a request to a local port; `None` without a response.
pub(crate) fn request(
    port: u16,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &[u8],
) -> Option<(u16, String)> {
    let headers: String = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
    let head =
        format!("{method} {path} HTTP/1.0\r\nHost: localhost\r\n{headers}Content-Length: {}\r\n\r\n", body.len());
    send(SocketAddr::from((Ipv4Addr::LOCALHOST, port)), &[head.as_bytes(), body].concat())
}

/// The status and body of a DELETE request to a local port; `None` without a response.
pub(crate) fn delete(port: u16, path: &str) -> Option<(u16, String)> {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    send(address, format!("DELETE {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").as_bytes())
}

fn send(address: SocketAddr, request: &[u8]) -> Option<(u16, String)> {
    let mut stream = TcpStream::connect_timeout(&address, Duration::from_secs(5)).ok()?;
    stream.set_read_timeout(Some(RESPONSE_LIMIT)).ok()?;
    stream.write_all(request).ok()?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).ok()?;
    let answer = String::from_utf8_lossy(&answer);
    let (head, body) = answer.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    Some((status, body.to_owned()))
}

/// The JSON document at a path; `None` unless the status is 200.
pub(crate) fn get_json(port: u16, path: &str) -> Option<Value> {
    let (status, body) = get(port, path)?;
    if status == 200 { serde_json::from_str(&body).ok() } else { None }
}

/// The response to an instant query; `null` without a successful one.
pub(crate) fn query(port: u16, expression: &str) -> Value {
    let encoded: String = expression.bytes().map(|byte| format!("%{byte:02X}")).collect();
    get_json(port, &format!("/api/v1/query?query={encoded}")).unwrap_or_default()
}

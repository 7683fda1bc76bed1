//! Asks an HTTP proxy for a tunnel. The client of `hyper_util` does not tell the status of a refusal.

use std::io;

use http::{HeaderMap, StatusCode};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::socket::Socket;

/// The most bytes in the status line and the headers of a response.
const HEAD_BYTES: usize = 64 << 10;

/// Why a proxy has not opened a tunnel.
#[derive(Debug, thiserror::Error)]
pub(super) enum TunnelError {
    #[error("proxy authorization required: status {}", StatusCode::PROXY_AUTHENTICATION_REQUIRED)]
    Unauthorized,
    #[error("the tunnel was refused: status {0}")]
    Refused(StatusCode),
    #[error("the response to CONNECT is not HTTP")]
    Malformed,
    #[error("the response to CONNECT has over {HEAD_BYTES} bytes of headers")]
    TooLong,
    #[error("ask for a tunnel")]
    Io(#[from] io::Error),
}

/// Turns a connection to a proxy into one to `host:port`.
pub(super) async fn open_tunnel(mut proxy: Socket, address: &str, headers: &HeaderMap) -> Result<Socket, TunnelError> {
    let mut request = format!("CONNECT {address} HTTP/1.1\r\nHost: {address}\r\n").into_bytes();
    for (name, value) in headers {
        request.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
    }
    request.extend(b"\r\n");
    proxy.write_all(&request).await?;
    proxy.flush().await?;
    // Byte by byte, because what follows the headers is from the server.
    let mut head = Vec::new();
    while !head.ends_with(b"\n\r\n") && !head.ends_with(b"\n\n") {
        if head.len() == HEAD_BYTES {
            return Err(TunnelError::TooLong);
        }
        head.push(proxy.read_u8().await?);
    }
    let mut words = head.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    let code = words.next().filter(|version| version.starts_with(b"HTTP/")).and(words.next());
    match code.and_then(|code| StatusCode::from_bytes(code).ok()).ok_or(TunnelError::Malformed)? {
        StatusCode::OK => Ok(proxy),
        StatusCode::PROXY_AUTHENTICATION_REQUIRED => Err(TunnelError::Unauthorized),
        status => Err(TunnelError::Refused(status)),
    }
}

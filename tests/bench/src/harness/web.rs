//! A minimal HTTP server with a thread for each connection.

use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use bytes::Bytes;

/// A page in the text format of Prometheus.
pub(crate) enum Reply {
    Plain(Bytes),
    Gzip(Bytes),
}

/// Serves requests until the process exits, and returns the port. The handler gets the path and the body.
pub(crate) fn serve(handler: impl Fn(&str, &[u8]) -> io::Result<Reply> + Send + Sync + 'static) -> io::Result<u16> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let port = listener.local_addr()?.port();
    let handler = Arc::new(handler);
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let handler = handler.clone();
            std::thread::spawn(move || {
                // A client that closes its connection is no error.
                if let Err(error) = stream.and_then(|stream| answer(&stream, &*handler))
                    && !matches!(error.kind(), ErrorKind::ConnectionReset | ErrorKind::BrokenPipe)
                {
                    eprintln!("bench: serve port {port}: {error}");
                }
            });
        }
    });
    Ok(port)
}

/// Answers the requests of one connection until it is closed.
fn answer(mut stream: &TcpStream, handler: &impl Fn(&str, &[u8]) -> io::Result<Reply>) -> io::Result<()> {
    const HEAD: &str = "HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\n";
    stream.set_nodelay(true)?;
    let mut reader = BufReader::new(stream);
    loop {
        let mut first = String::new();
        let mut length = 0;
        if reader.read_line(&mut first)? == 0 {
            return Ok(());
        }
        loop {
            let mut line = String::new();
            if reader.read_line(&mut line)? == 0 || line.trim().is_empty() {
                break;
            }
            if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().map_err(io::Error::other)?;
            }
        }
        let mut body = vec![0; length];
        reader.read_exact(&mut body)?;
        let (encoding, page) = match handler(first.split(' ').nth(1).unwrap_or_default(), &body)? {
            Reply::Plain(page) => ("", page),
            Reply::Gzip(page) => ("Content-Encoding: gzip\r\n", page),
        };
        stream.write_all(format!("{HEAD}{encoding}Content-Length: {}\r\n\r\n", page.len()).as_bytes())?;
        stream.write_all(&page)?;
    }
}

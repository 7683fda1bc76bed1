//! TCP, with the defaults of Go's network library.

mod dial;

use std::io;
use std::net::SocketAddr;
use std::sync::LazyLock;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use socket2::{SockRef, TcpKeepalive};
use stdx::{Clock, Instant, Resolver};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use crate::net::{Io, Listener, Net};

/// The connections that may wait to be accepted. The kernel lowers this to `net.core.somaxconn`.
const BACKLOG: u32 = 65_535;
/// After this long without traffic, and then this often, the kernel checks that the other machine is still there.
const KEEP_ALIVE: Duration = Duration::from_secs(15);
/// The pause after a failed accept. Most likely the process has no free file descriptor.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

static RESOLVER: LazyLock<Resolver> = LazyLock::new(Resolver::default);

/// TCP. A listener at `[::]` also takes connections over IPv4.
#[derive(Clone, Copy, Debug, Default)]
pub struct TcpNet;

impl Net for TcpNet {
    fn listen<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        async move {
            let address = resolve(address).await?.into_iter().min_by_key(SocketAddr::is_ipv6);
            let address = address.ok_or(io::ErrorKind::AddrNotAvailable)?;
            let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
            if address.is_ipv6() {
                SockRef::from(&socket).set_only_v6(false)?;
            }
            socket.set_reuseaddr(true)?;
            socket.bind(address)?;
            Ok(Box::new(Accepting { socket: socket.listen(BACKLOG)?, warned: None }) as Box<dyn Listener>)
        }
        .boxed()
    }

    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Io>> {
        async move { configured(dial::first(resolve(address).await?, TcpStream::connect).await?) }.boxed()
    }
}

/// A listener that outlasts failures.
struct Accepting {
    socket: TcpListener,
    warned: Option<Instant>,
}

impl Listener for Accepting {
    fn address(&self) -> io::Result<String> {
        Ok(self.socket.local_addr()?.to_string())
    }

    fn accept(&mut self) -> BoxFuture<'_, io::Result<Io>> {
        async move {
            loop {
                let accepted = self.socket.accept().await;
                let error = match accepted
                    .and_then(|(stream, from)| Ok(configured(stream)?.with_client(Some(from.ip().to_canonical()))))
                {
                    Ok(connection) => return Ok(connection),
                    Err(error) => error,
                };
                let clock = Clock::system();
                if self.warned.is_none_or(|at| clock.now() >= at + WARNING_INTERVAL) {
                    self.warned = Some(clock.now());
                    tracing::warn!(%error, address = self.address()?, "can't accept connections; trying again");
                }
                clock.sleep(ACCEPT_PAUSE).await;
            }
        }
        .boxed()
    }
}

fn configured(stream: TcpStream) -> io::Result<Io> {
    stream.set_nodelay(true)?;
    SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEP_ALIVE).with_interval(KEEP_ALIVE))?;
    Ok(Io::new(stream))
}

async fn resolve(address: &str) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = address.parse() {
        return Ok(vec![address]);
    }
    let invalid = || io::Error::new(io::ErrorKind::InvalidInput, format!("{address:?} is not of the form host:port"));
    let (host, port) = address.rsplit_once(':').ok_or_else(invalid)?;
    let port = port.parse().map_err(|_| invalid())?;
    let mut found = RESOLVER.resolve(host).await?;
    found.iter_mut().for_each(|address| address.set_port(port));
    Ok(found)
}

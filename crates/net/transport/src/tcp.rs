//! TCP, with the defaults of Go's network library.

mod dial;

use std::io;
use std::net::SocketAddr;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use socket2::{SockRef, TcpKeepalive};
use stdx::{Backoff, Clock, Instant, Resolver};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use crate::net::{Io, Listener, Net};

/// The connections that may wait to be accepted. The kernel lowers this to `net.core.somaxconn`.
const BACKLOG: u32 = 65_535;
/// After this long without traffic, and then this often, the kernel checks that the other machine is still there.
const KEEP_ALIVE: Duration = Duration::from_secs(15);
/// The longest pause after a failed accept. Most likely the process has no free file descriptor.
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

/// Like [`TcpNet`], but each connection begins with the next address of its host, so that all servers behind a name are tried.
#[derive(Debug, Default)]
pub struct RotatingTcpNet(AtomicUsize);

impl Net for RotatingTcpNet {
    fn listen<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        TcpNet.listen(address)
    }

    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Io>> {
        async move { configured(dial::first(self.in_turn(resolve(address).await?), TcpStream::connect).await?) }.boxed()
    }
}

impl RotatingTcpNet {
    /// The resolver's first address tells whether IPv4 or IPv6 is preferred. Only those addresses take turns.
    fn in_turn(&self, mut addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
        let Some(prefers_ipv6) = addresses.first().map(SocketAddr::is_ipv6) else { return addresses };
        // A name server may rotate them, too, which could cancel this rotation.
        addresses.sort_by_key(|it| (it.is_ipv6() != prefers_ipv6, *it));
        let count = addresses.partition_point(|it| it.is_ipv6() == prefers_ipv6);
        addresses[..count].rotate_left(self.0.fetch_add(1, Ordering::Relaxed) % count);
        addresses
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
            let mut backoff = Backoff::up_to(ACCEPT_PAUSE);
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
                clock.sleep(backoff.next_pause()).await;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_preferred_addresses_of_a_host_take_turns() {
        let net = RotatingTcpNet::default();
        let addresses = ["10.0.0.2:2", "[fd00::3]:3", "10.0.0.1:1"].map(|it| it.parse().unwrap());
        assert_eq!([(); 3].map(|()| net.in_turn(addresses.to_vec())[0].port()), [1, 2, 1]);
    }
}

//! Connects to one of the addresses of a host, as RFC 8305 describes.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use stdx::Clock;

/// How long an attempt runs alone, before the next one starts beside it.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// The first connection that is accepted. If none is, the error is that of the first attempt that failed.
pub(super) async fn first<T, F>(addresses: Vec<SocketAddr>, connect: impl Fn(SocketAddr) -> F) -> io::Result<T>
where
    F: Future<Output = io::Result<T>>,
{
    let clock = Clock::system();
    let mut waiting = alternating(addresses).into_iter();
    let mut attempts = FuturesUnordered::new();
    let mut first_error = None;
    loop {
        attempts.extend(waiting.next().map(&connect));
        tokio::select! {
            biased;
            ended = attempts.next() => match ended {
                Some(Ok(connection)) => return Ok(connection),
                Some(Err(error)) => first_error = first_error.or(Some(error)),
                None => return Err(first_error.unwrap_or_else(|| io::ErrorKind::AddrNotAvailable.into())),
            },
            () = clock.sleep(ATTEMPT_DELAY), if waiting.len() > 0 => {}
        }
    }
}

/// IPv4 and IPv6 addresses in turn, beginning with the resolver's first one.
fn alternating(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let prefers_ipv6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
    let (preferred, others): (Vec<_>, Vec<_>) = addresses.into_iter().partition(|it| it.is_ipv6() == prefers_ipv6);
    let mut others = others.into_iter();
    let mut all: Vec<_> = preferred.into_iter().flat_map(|address| [Some(address), others.next()]).flatten().collect();
    all.extend(others);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The port that accepts first, and after how many milliseconds. Port 1 is silent, 2 refuses, and 3 takes two seconds.
    async fn dial(addresses: &[&str]) -> (Result<u16, io::ErrorKind>, u128) {
        let clock = &Clock::system();
        let began = clock.now();
        let connect = |address: SocketAddr| async move {
            match address.port() {
                1 => std::future::pending().await,
                2 => return Err(io::Error::from(io::ErrorKind::ConnectionRefused)),
                3 => clock.sleep(Duration::from_secs(2)).await,
                _ => {}
            }
            Ok(address.port())
        };
        let port = first(addresses.iter().map(|it| it.parse().unwrap()).collect(), connect).await;
        (port.map_err(|error| error.kind()), (clock.now() - began).as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_address_delays_the_next_one_only_briefly() {
        assert_eq!(dial(&["10.0.0.1:1", "10.0.0.2:9"]).await, (Ok(9), 250));
        assert_eq!(dial(&["[fd00::1]:1", "[fd00::2]:1", "[fd00::3]:1", "10.0.0.1:9"]).await, (Ok(9), 250));
        assert_eq!(dial(&["10.0.0.1:2", "10.0.0.2:9"]).await, (Ok(9), 0));
        assert_eq!(dial(&["10.0.0.1:3", "10.0.0.2:1", "10.0.0.3:2"]).await, (Ok(3), 2000));
        assert_eq!(dial(&["10.0.0.1:2", "[fd00::1]:2"]).await, (Err(io::ErrorKind::ConnectionRefused), 0));
        assert_eq!(dial(&[]).await, (Err(io::ErrorKind::AddrNotAvailable), 0));
    }
}

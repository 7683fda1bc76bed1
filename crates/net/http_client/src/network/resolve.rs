//! Resolves host names.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use hyper_util::client::legacy::connect::dns::Name;
use tower_service::Service;

use super::address::ZONE;

/// Decides which address of a host is tried first: each in turn, or by default the first one of the system's resolver.
#[derive(Clone)]
struct Rotation(Option<Arc<AtomicUsize>>);

impl Rotation {
    fn new(is_round_robin: bool) -> Self {
        Self(is_round_robin.then(Arc::default))
    }

    fn apply(&self, mut addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
        if let Some(connections) = &self.0 {
            // Name servers may rotate their answers, too.
            addresses.sort_unstable();
            let first = connections.fetch_add(1, Ordering::Relaxed) % addresses.len().max(1);
            addresses.rotate_left(first);
        }
        addresses
    }
}

/// Resolves the hosts of one client. In the URL of an IPv6 address with a zone, the zone follows `%25`; the system's resolver expects `%`.
#[derive(Clone)]
pub(crate) struct Resolver {
    rotation: Rotation,
    names: stdx::Resolver,
}

impl Resolver {
    pub(crate) fn new(is_round_robin: bool) -> Self {
        Self { rotation: Rotation::new(is_round_robin), names: stdx::Resolver::default() }
    }
}

impl Service<Name> for Resolver {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let host = name.as_str().replacen(ZONE, "%", 1);
        let Self { rotation, names } = self.clone();
        async move { Ok(rotation.apply(names.resolve(&host).await?).into_iter()) }.boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_robin_begins_with_each_address_in_turn() {
        let firsts = |rotation: Rotation| {
            let addresses = [2, 1, 3].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
            [(); 4].map(|()| rotation.apply(addresses.to_vec())[0].port())
        };
        assert_eq!(firsts(Rotation::new(true)), [1, 2, 3, 1]);
        assert_eq!(firsts(Rotation::new(false)), [2; 4]);
    }
}

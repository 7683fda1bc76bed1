//! Looks up host names without occupying the threads of the runtime.
//!
//! The system's resolver blocks, for many seconds while a name server is down, and can't be canceled.

use std::collections::HashMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

/// How many names a resolver looks up at once.
const THREADS: usize = 32;

type Answer = Result<Vec<SocketAddr>, Arc<io::Error>>;

/// Looks up names on threads of its own, each name once at a time. Clones share them, and other resolvers never wait for them.
#[derive(Clone, Debug)]
pub struct Resolver {
    threads: Arc<Semaphore>,
    under_way: Arc<Mutex<HashMap<String, watch::Receiver<Option<Answer>>>>>,
    look_up: fn(&str) -> io::Result<Vec<SocketAddr>>,
}

impl Default for Resolver {
    fn default() -> Self {
        let look_up = |host: &str| Ok((host, 0).to_socket_addrs()?.collect());
        Self { threads: Arc::new(Semaphore::new(THREADS)), under_way: Arc::default(), look_up }
    }
}

impl Resolver {
    /// The addresses of a host, with the port 0.
    ///
    /// # Errors
    /// That of the system's resolver.
    pub async fn resolve(&self, host: &str) -> io::Result<Vec<SocketAddr>> {
        let known = self.under_way.lock().get(host).cloned();
        let mut answer = match known {
            Some(answer) => answer,
            None => self.begin(host, self.threads.clone().acquire_owned().await.map_err(io::Error::other)?)?,
        };
        let answer = answer.wait_for(Option::is_some).await.map_err(io::Error::other)?.clone();
        answer.expect("it was awaited").map_err(|error| io::Error::new(error.kind(), error))
    }

    fn begin(&self, host: &str, thread: OwnedSemaphorePermit) -> io::Result<watch::Receiver<Option<Answer>>> {
        let mut under_way = self.under_way.lock();
        if let Some(answer) = under_way.get(host) {
            return Ok(answer.clone());
        }
        let (sender, answer) = watch::channel(None);
        let resolver = self.clone();
        let name = host.to_owned();
        std::thread::Builder::new().name("resolver".to_owned()).spawn(move || {
            let found = (resolver.look_up)(&name);
            resolver.under_way.lock().remove(&name);
            sender.send_replace(Some(found.map_err(Arc::new)));
            drop(thread);
        })?;
        under_way.insert(host.to_owned(), answer.clone());
        Ok(answer)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn lookups_that_hang_take_few_threads_and_delay_no_other_resolver() {
        let hang = |_: &str| loop {
            std::thread::park();
        };
        let hanging = Resolver { look_up: hang, ..Resolver::default() };
        let give_up = |host: &str| assert!(tokio::task::unconstrained(hanging.resolve(host)).now_or_never().is_none());
        (0..100).for_each(|_| give_up("one"));
        assert_eq!(hanging.threads.available_permits(), THREADS - 1);
        (0..100).for_each(|host| give_up(&host.to_string()));
        assert_eq!(hanging.under_way.lock().len(), THREADS);
        assert!(Resolver::default().resolve("localhost").await.unwrap()[0].ip().is_loopback());
    }
}

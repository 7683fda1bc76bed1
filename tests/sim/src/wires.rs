//! A simulated network of machines. Links can be slow or cut, in one direction or both.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use stdx::{Clock, Rng, Tasks};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, DuplexStream, ReadHalf, WriteHalf};
use tokio::sync::{mpsc, watch};
use transport::{Io, Listener, Net};

use crate::Line;

/// All links. Clones share them.
///
/// Connections are streams like those of TCP: bytes arrive late or not at all, but in order. Messages are only duplicated or
/// reordered because calls are retried on other connections.
#[derive(Clone)]
pub struct Wires(Arc<Inner>);

struct Inner {
    clock: Clock,
    rng: Rng,
    tasks: Tasks,
    listeners: Mutex<BTreeMap<String, mpsc::Sender<Io>>>,
    links: watch::Sender<Links>,
    lines: Mutex<BTreeMap<(String, String), Line>>,
    /// The machines behind each load balancer. The first one gets the next connection.
    balancers: Mutex<BTreeMap<String, Vec<String>>>,
    observer: OnceLock<Observer>,
}

/// Is called for each piece of data, with the machines that send and receive it, and its size.
type Observer = Box<dyn Fn(&str, &str, usize) + Send + Sync>;

#[derive(Clone, Debug, Default)]
struct Links {
    /// The shortest and the longest latency of a piece of data.
    latency: [Duration; 2],
    /// The longest extra latency of slow links.
    slow: BTreeMap<(String, String), Duration>,
    /// How many cuts each link has. Data on a cut link arrive after the last cut has ended.
    cut: BTreeMap<(String, String), u32>,
    /// The links on which no connection can be opened. Those of the other direction work.
    blocked: BTreeSet<(String, String)>,
    /// How often the connections of each machine were reset.
    resets: BTreeMap<String, u64>,
}

impl Links {
    fn is_cut(&self, from: &str, to: &str) -> bool {
        self.cut.contains_key(&(from.to_owned(), to.to_owned()))
    }

    fn can_connect(&self, from: &str, to: &str) -> bool {
        !self.is_cut(from, to) && !self.is_cut(to, from) && !self.blocked.contains(&(from.to_owned(), to.to_owned()))
    }

    fn resets(&self, a: &str, b: &str) -> u64 {
        let of_machines: u64 = [a, b].iter().map(|name| self.resets.get(*name).copied().unwrap_or_default()).sum();
        let blocks = self.blocked.iter().filter(|(from, to)| from == a && to == b || from == b && to == a);
        of_machines + blocks.count() as u64
    }
}

/// The capacity of a pipe, in bytes.
const PIPE_BYTES: usize = 256 << 10;
/// The size of a piece of data, in bytes.
const PIECE_BYTES: usize = 64 << 10;

impl Wires {
    /// Links without latency.
    pub fn new(clock: Clock, rng: Rng) -> Self {
        let links = watch::Sender::new(Links::default());
        Self(Arc::new(Inner {
            clock,
            rng,
            tasks: Tasks::new(),
            listeners: Mutex::default(),
            links,
            lines: Mutex::default(),
            balancers: Mutex::default(),
            observer: OnceLock::new(),
        }))
    }

    /// Reports each piece of data that is delivered: its sender, its receiver and its size. It can be called once.
    pub fn observe(&self, observer: impl Fn(&str, &str, usize) + Send + Sync + 'static) {
        assert!(self.0.observer.set(Box::new(observer)).is_ok(), "the links have one observer");
    }

    /// The network as a machine sees it.
    pub fn at(&self, machine: &str) -> Arc<dyn Net> {
        Arc::new(Plug { wires: self.clone(), machine: machine.to_owned() })
    }

    /// Sets the latency of all links.
    pub fn set_latency(&self, least: Duration, most: Duration) {
        self.0.links.send_modify(|links| links.latency = [least, most]);
    }

    /// Leads the data of new connections from one machine to another over a line.
    pub fn lay(&self, from: &str, to: &str, line: &Line) {
        self.0.lines.lock().insert((from.to_owned(), to.to_owned()), line.clone());
    }

    /// Cuts a link.
    pub fn cut(&self, from: &str, to: &str) {
        self.0.links.send_modify(|links| {
            *links.cut.entry((from.to_owned(), to.to_owned())).or_default() += 1;
        });
    }

    /// Breaks the connections between two machines, and drops all further attempts of the first one to connect, as a firewall does.
    pub(crate) fn block(&self, from: &str, to: &str) {
        self.0.links.send_modify(|links| {
            links.blocked.insert((from.to_owned(), to.to_owned()));
        });
    }

    /// Gives the connections to an address to some machines in turn, without checks of their health.
    pub(crate) fn balance(&self, address: &str, machines: &[&str]) {
        self.0.balancers.lock().insert(address.to_owned(), machines.iter().map(|it| (*it).to_owned()).collect());
    }

    /// Adds a latency of up to `delay` to a link.
    pub fn slow(&self, from: &str, to: &str, delay: Duration) {
        self.0.links.send_modify(|links| {
            links.slow.insert((from.to_owned(), to.to_owned()), delay);
        });
    }

    /// Ends one cut of a link. Others may remain.
    pub fn restore(&self, from: &str, to: &str) {
        self.0.links.send_modify(|links| {
            let link = (from.to_owned(), to.to_owned());
            let left = links.cut.remove(&link).unwrap_or(1) - 1;
            if left > 0 {
                links.cut.insert(link, left);
            }
        });
    }

    /// Removes the extra latency of a link.
    pub fn speed_up(&self, from: &str, to: &str) {
        self.0.links.send_modify(|links| {
            links.slow.remove(&(from.to_owned(), to.to_owned()));
        });
    }

    /// Breaks all connections from and to a machine.
    pub fn reset(&self, machine: &str) {
        self.0.links.send_modify(|links| *links.resets.entry(machine.to_owned()).or_default() += 1);
    }

    fn start_carrying(&self, source: ReadHalf<DuplexStream>, sink: WriteHalf<DuplexStream>, from: &str, to: &str) {
        let Inner { clock, tasks, lines, .. } = &*self.0;
        let link = (from.to_owned(), to.to_owned());
        let source: Box<dyn AsyncRead + Send + Unpin> = match lines.lock().get(&link) {
            Some(line) => Box::new(line.carry(source, clock, tasks)),
            None => Box::new(source),
        };
        tasks.spawn("wire", self.clone().carry(source, sink, link.0, link.1));
    }

    /// Transfers data in one direction of a connection.
    async fn carry(
        self,
        mut source: Box<dyn AsyncRead + Send + Unpin>,
        mut sink: WriteHalf<DuplexStream>,
        from: String,
        to: String,
    ) {
        let mut links = self.0.links.subscribe();
        let resets = links.borrow().resets(&from, &to);
        let mut piece = vec![0; PIECE_BYTES];
        loop {
            let length = tokio::select! {
                biased;
                _ = links.wait_for(|links| links.resets(&from, &to) != resets) => return,
                read = source.read(&mut piece) => read.unwrap_or(0),
            };
            let [least, most] = {
                let links = self.0.links.borrow();
                let extra = links.slow.get(&(from.clone(), to.clone())).copied().unwrap_or_default();
                [links.latency[0], links.latency[1] + extra]
            };
            if !most.is_zero() {
                self.0.clock.sleep(self.0.rng.duration(least, most)).await;
            }
            let open = links.wait_for(|links| !links.is_cut(&from, &to) || links.resets(&from, &to) != resets).await;
            if !open.is_ok_and(|links| links.resets(&from, &to) == resets) {
                return;
            }
            if length == 0 || sink.write_all(&piece[..length]).await.is_err() {
                // The other end may be gone, or will see that this end is closed.
                drop(sink.shutdown().await);
                return;
            }
            if let Some(observer) = self.0.observer.get() {
                observer(&from, &to, length);
            }
        }
    }

    fn next_machine_at(&self, address: &str) -> String {
        let mut balancers = self.0.balancers.lock();
        let Some(machines) = balancers.get_mut(address) else { return address.to_owned() };
        let next = machines[0].clone();
        machines.rotate_left(1);
        next
    }

    async fn connect(&self, from: &str, address: &str) -> io::Result<Io> {
        let to = &self.next_machine_at(address);
        let refused = || io::Error::new(io::ErrorKind::ConnectionRefused, format!("nothing listens at {to}"));
        let mut links = self.0.links.subscribe();
        // A connection attempt to an unreachable machine gets no answer, like any other message.
        drop(links.wait_for(|links| links.can_connect(from, to)).await);
        let listener = self.0.listeners.lock().get(to).cloned().ok_or_else(refused)?;
        let (here, near) = tokio::io::duplex(PIPE_BYTES);
        let (there, far) = tokio::io::duplex(PIPE_BYTES);
        listener.send(Io::new(there)).await.map_err(|_| refused())?;
        let (near_out, near_in) = tokio::io::split(near);
        let (far_out, far_in) = tokio::io::split(far);
        self.start_carrying(near_out, far_in, from, to);
        self.start_carrying(far_out, near_in, to, from);
        Ok(Io::new(here))
    }
}

/// The network as one machine sees it.
struct Plug {
    wires: Wires,
    machine: String,
}

impl Net for Plug {
    fn listen<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        async move {
            let (sender, connections) = mpsc::channel(16);
            let mut listeners = self.wires.0.listeners.lock();
            if listeners.get(address).is_some_and(|taken| !taken.is_closed()) {
                return Err(io::Error::new(io::ErrorKind::AddrInUse, format!("{address} is taken")));
            }
            listeners.insert(address.to_owned(), sender);
            Ok(Box::new(Socket { address: address.to_owned(), connections }) as Box<dyn Listener>)
        }
        .boxed()
    }

    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Io>> {
        self.wires.connect(&self.machine, address).boxed()
    }
}

struct Socket {
    address: String,
    connections: mpsc::Receiver<Io>,
}

impl Listener for Socket {
    fn address(&self) -> io::Result<String> {
        Ok(self.address.clone())
    }

    fn accept(&mut self) -> BoxFuture<'_, io::Result<Io>> {
        let connection = self.connections.recv();
        async { connection.await.ok_or_else(|| io::Error::from(io::ErrorKind::BrokenPipe)) }.boxed()
    }
}

//! Free ports of the loopback interface.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::TcpListener;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::Mutex;

/// Below the ephemeral ports, which an outgoing connection may take before a process binds them.
const FIRST: u32 = 10_000;
const COUNT: u32 = 20_000;
/// A process reserves this many ports at once.
const BLOCK: u16 = 50;
/// Coprime to [`COUNT`], so that processes start at different ports.
const STRIDE: u32 = 1997;

static PORTS: Mutex<Ports> = Mutex::new(Ports { tried: 0, blocks: BTreeMap::new() });

struct Ports {
    /// The number of ports tried, so that each is returned once.
    tried: u32,
    /// A port is unbound until its program starts, and while that restarts. To keep other tests away, this process holds an
    /// abstract socket that is named after the port's block. The kernel releases it when the process ends.
    blocks: BTreeMap<u16, UnixDatagram>,
}

impl Ports {
    fn reserve(&mut self, port: u16) -> bool {
        if let Entry::Vacant(block) = self.blocks.entry(port / BLOCK) {
            let Ok(lock) = lock_block(*block.key()) else { return false };
            block.insert(lock);
        }
        TcpListener::bind(("127.0.0.1", port)).is_ok()
    }
}

fn lock_block(block: u16) -> std::io::Result<UnixDatagram> {
    UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(format!("ringwood-test-ports-{block}"))?)
}

/// Returns `count` different unused ports.
pub fn free_ports(count: usize) -> Vec<u16> {
    std::iter::repeat_with(|| free_range(1)).take(count).collect()
}

/// Returns the first of `length` consecutive unused ports, which no other test gets while this process runs.
///
/// # Panics
/// If there are none.
pub fn free_range(length: u16) -> u16 {
    let start = std::process::id().wrapping_mul(STRIDE) % COUNT;
    let mut ports = PORTS.lock().expect("an earlier search for ports has succeeded");
    for _ in 0..COUNT {
        let first = (FIRST + (start + ports.tried) % COUNT) as u16;
        ports.tried += u32::from(length);
        if (first..first + length).all(|port| ports.reserve(port)) {
            return first;
        }
    }
    panic!("this machine has no {length} consecutive unused ports");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_stay_reserved_while_they_are_unbound() {
        let first = free_range(2 * BLOCK);
        let mut of_another_process = Ports { tried: 0, blocks: BTreeMap::new() };
        assert!(!(first..first + 2 * BLOCK).any(|port| of_another_process.reserve(port)));
    }
}

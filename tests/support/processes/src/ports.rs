//! Free ports of the loopback interface.

use std::net::TcpListener;
use std::sync::atomic::{AtomicU32, Ordering};

/// Below the ephemeral ports, which an outgoing connection may take before a process binds them.
const FIRST: u32 = 10_000;
const COUNT: u32 = 20_000;
/// More ports than a test run uses, and coprime to [`COUNT`].
const STRIDE: u32 = 1997;

/// The number of ports tried. Tests run in parallel, and each port is returned once.
static TRIED: AtomicU32 = AtomicU32::new(0);

/// Returns `count` different unused ports.
pub fn free_ports(count: usize) -> Vec<u16> {
    std::iter::repeat_with(|| free_range(1)).take(count).collect()
}

/// Returns the first of `length` consecutive unused ports.
///
/// # Panics
/// If there are none.
pub fn free_range(length: u16) -> u16 {
    // Concurrent test runs start at different ports, far from each other.
    let start = std::process::id().wrapping_mul(STRIDE) % COUNT;
    let tried = std::iter::repeat_with(|| FIRST + (start + TRIED.fetch_add(length.into(), Ordering::Relaxed)) % COUNT);
    let mut tried = tried.take(COUNT as usize).filter_map(|port| u16::try_from(port).ok());
    let is_free = |first: &u16| (*first..first + length).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok());
    tried.find(is_free).expect("a test machine has unused ports")
}

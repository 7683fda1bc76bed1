//! A line between two networks, with a bandwidth, one queue and a delay.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use stdx::{Clock, Instant, Tasks};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::sync::mpsc;

/// The size of a packet, and how many of one connection may be queued or under way.
const PACKET_BYTES: usize = 4 << 10;
const WINDOW_PACKETS: usize = 256;

/// One direction of a line. Clones share its queue.
#[derive(Clone)]
pub struct Line {
    bytes_per_second: u64,
    delay: Duration,
    /// When the last queued packet has left.
    free_at: Arc<Mutex<Option<Instant>>>,
    carried_bytes: Arc<AtomicU64>,
}

impl Line {
    /// An idle line.
    pub fn new(bytes_per_second: u64, delay: Duration) -> Self {
        Self { bytes_per_second, delay, free_at: Arc::default(), carried_bytes: Arc::default() }
    }

    /// How many bytes have arrived.
    pub fn carried_bytes(&self) -> u64 {
        self.carried_bytes.load(Ordering::Relaxed)
    }

    /// The bytes of `source`, as they arrive at the other end.
    pub(crate) fn carry(
        &self,
        mut source: impl AsyncRead + Send + Unpin + 'static,
        clock: &Clock,
        tasks: &Tasks,
    ) -> DuplexStream {
        let (queue, mut packets) = mpsc::channel::<(Instant, Vec<u8>)>(WINDOW_PACKETS);
        let (mut sink, arrived) = tokio::io::duplex(PACKET_BYTES * WINDOW_PACKETS);
        let (line, sending_clock) = (self.clone(), clock.clone());
        tasks.spawn("line-in", async move {
            let mut packet = vec![0; PACKET_BYTES];
            while let Ok(place) = queue.reserve().await
                && let Ok(length @ 1..) = source.read(&mut packet).await
            {
                place.send((line.arrival_of(length, sending_clock.now()), packet[..length].to_vec()));
            }
        });
        let (line, clock) = (self.clone(), clock.clone());
        tasks.spawn("line-out", async move {
            while let Some((arrival, packet)) = packets.recv().await {
                clock.sleep_until(arrival).await;
                if sink.write_all(&packet).await.is_err() {
                    return;
                }
                line.carried_bytes.fetch_add(packet.len() as u64, Ordering::Relaxed);
            }
        });
        arrived
    }

    fn arrival_of(&self, bytes: usize, now: Instant) -> Instant {
        let mut free_at = self.free_at.lock();
        let start = free_at.map_or(now, |free| free.max(now));
        *free_at.insert(start + Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64)) + self.delay
    }
}

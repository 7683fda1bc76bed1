//! A line between two networks, with a bandwidth, one queue and a delay.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use stdx::{Clock, Instant, Rng, Tasks};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::sync::mpsc;

/// The size of a packet, and how many of one connection may be queued or under way.
const PACKET_BYTES: usize = 4 << 10;
const WINDOW_PACKETS: usize = 256;
/// The most bytes that pass a line with a wrong MTU at once.
const SMALL_BYTES: usize = 1200;
/// After this long, TCP repeats a lost packet for the first time. The time doubles with each further loss.
const RETRANSMISSION: Duration = Duration::from_millis(200);

/// The packets that a line loses.
#[derive(Clone)]
pub(crate) enum Loss {
    /// One in ten. TCP repeats them, and later ones wait.
    Tenth(Rng),
    /// All large ones. Nothing arrives on their connection any more.
    Large,
}

/// One direction of a line. Clones share its queue.
#[derive(Clone)]
pub struct Line {
    bytes_per_second: u64,
    delay: Arc<Mutex<Duration>>,
    loss: Arc<Mutex<Option<Loss>>>,
    /// When the last queued packet has left.
    free_at: Arc<Mutex<Option<Instant>>>,
    carried_bytes: Arc<AtomicU64>,
}

impl Line {
    /// An idle line.
    pub fn new(bytes_per_second: u64, delay: Duration) -> Self {
        Self {
            bytes_per_second,
            delay: Arc::new(Mutex::new(delay)),
            loss: Arc::default(),
            free_at: Arc::default(),
            carried_bytes: Arc::default(),
        }
    }

    /// Changes the delay of further packets. They do not overtake earlier ones.
    pub(crate) fn set_delay(&self, delay: Duration) {
        *self.delay.lock() = delay;
    }

    pub(crate) fn set_loss(&self, loss: Loss) {
        *self.loss.lock() = Some(loss);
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
                let Some(lost_for) = line.lost_for(length) else { return std::future::pending().await };
                place.send((line.arrival_of(length, sending_clock.now()) + lost_for, packet[..length].to_vec()));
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

    /// How much later a packet arrives because of losses; `None`: never.
    fn lost_for(&self, bytes: usize) -> Option<Duration> {
        match &*self.loss.lock() {
            Some(Loss::Tenth(rng)) => {
                Some((0..).take_while(|_| rng.below(10) == 0).map(|losses| RETRANSMISSION * 2_u32.pow(losses)).sum())
            }
            Some(Loss::Large) if bytes > SMALL_BYTES => None,
            _ => Some(Duration::ZERO),
        }
    }

    fn arrival_of(&self, bytes: usize, now: Instant) -> Instant {
        let mut free_at = self.free_at.lock();
        let start = free_at.map_or(now, |free| free.max(now));
        *free_at.insert(start + Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64))
            + *self.delay.lock()
    }
}

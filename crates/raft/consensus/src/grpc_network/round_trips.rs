//! Tells an impaired link from one that is only long.

use std::time::Duration;

use parking_lot::Mutex;

/// The longest round trip of a healthy link between ingesters.
const LONGEST: Duration = Duration::from_millis(250);
/// Less than the 200 ms after which TCP repeats a lost packet.
const TOLERANCE: Duration = Duration::from_millis(150);

/// The shortest round trip of a heartbeat to one node.
#[derive(Default)]
pub(super) struct RoundTrips(Mutex<Option<Duration>>);

impl RoundTrips {
    /// Records a round trip. Returns whether it took far longer than the link needs.
    pub(super) fn is_late(&self, round_trip: Duration) -> bool {
        let mut known = self.0.lock();
        let shortest = known.unwrap_or(LONGEST).min(round_trip);
        *known = Some(shortest);
        round_trip > shortest + TOLERANCE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_is_late_after_a_lost_packet_or_on_a_link_that_is_too_long() {
        let late = |round_trips_ms: [u64; 3]| {
            let link = RoundTrips::default();
            round_trips_ms.map(|ms| link.is_late(Duration::from_millis(ms)))
        };
        assert_eq!(late([1, 201, 100]), [false, true, false]);
        assert_eq!(late([200, 400, 300]), [false, true, false]);
        assert_eq!(late([500; 3]), [true; 3]);
    }
}

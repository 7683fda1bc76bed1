//! Backoff between retries.

use std::time::Duration;

use crate::Rng;

/// Growing pauses between retries.
#[derive(Clone, Debug)]
pub struct Backoff {
    shortest: Duration,
    longest: Duration,
    last: Duration,
    rng: Option<Rng>,
}

impl Backoff {
    /// Pauses from `shortest` up to `longest`, for many clients of one server.
    ///
    /// Uses decorrelated jitter: each pause is random between the shortest one and three times the last, so that clients that
    /// failed at the same time do not retry at the same time.
    pub fn new(shortest: Duration, longest: Duration, rng: Rng) -> Self {
        Self { shortest, longest, last: Duration::ZERO, rng: Some(rng) }
    }

    /// Pauses from `shortest` up to `longest`, each 1.5 times as long as the last.
    pub fn without_jitter(shortest: Duration, longest: Duration) -> Self {
        Self { shortest, longest, last: Duration::ZERO, rng: None }
    }

    /// Pauses without jitter that begin at half of `longest`.
    pub fn up_to(longest: Duration) -> Self {
        Self::without_jitter(longest / 2, longest)
    }

    /// The next pause, in `[shortest, longest]`.
    pub fn next_pause(&mut self) -> Duration {
        let pause = match &self.rng {
            Some(rng) => rng.duration(self.shortest, self.last.max(self.shortest) * 3),
            None => (self.last * 3 / 2).max(self.shortest),
        };
        self.last = pause.min(self.longest);
        self.last
    }

    /// Starts again from the shortest pause: call it after a success.
    pub fn reset(&mut self) {
        self.last = Duration::ZERO;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_are_bounded_grow_and_can_be_reset() {
        let shortest = Duration::from_millis(10);
        let longest = Duration::from_secs(1);
        let mut backoff = Backoff::new(shortest, longest, Rng::from_seed(7));
        let pauses: Vec<_> = (0..200).map(|_| backoff.next_pause()).collect();
        assert!(pauses.iter().all(|pause| (shortest..=longest).contains(pause)));
        assert!(pauses.iter().any(|pause| *pause > longest / 2));
        backoff.reset();
        assert!(backoff.next_pause() <= shortest * 3);
    }

    #[test]
    fn pauses_without_jitter_grow_by_half_up_to_the_longest() {
        let mut backoff = Backoff::up_to(Duration::from_secs(2));
        assert_eq!([(); 4].map(|()| backoff.next_pause().as_millis()), [1000, 1500, 2000, 2000]);
        backoff.reset();
        assert_eq!(backoff.next_pause(), Duration::from_secs(1));
    }
}

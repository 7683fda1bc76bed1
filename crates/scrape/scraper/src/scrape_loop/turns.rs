//! Tells which scrapes of a target this scraper adds to sums.
//!
//! While a target moves, both owners scrape it. Shards store each tick of the target once, but they can't tell which targets are in
//! the sums of a scraper. So both owners switch at one time, which meta names. For example, that time is 17 s, and the target has ticks
//! at 15, 30 and 45 s. The former owner counts the increase up to the tick at 30 s. That tick is the baseline of the new owner.

use std::ops::Range;

use super::{Order, Work};

/// The times in ms at which another scraper has the target, in ascending order. The last may be open, and then ends at `i64::MAX`.
#[derive(Debug, Default)]
pub(super) struct Turns(Vec<Range<i64>>);

impl Turns {
    /// Only the turns around the present matter, so older ones are forgotten.
    const KEPT: usize = 4;

    pub(super) fn follow(&mut self, order: &Order) {
        let is_of_other = order.is_shared || order.work == Work::Stop;
        match self.0.last_mut().filter(|turn| turn.end == i64::MAX) {
            Some(open) if !is_of_other => open.end = order.handover_ms,
            None if is_of_other => {
                self.0.drain(..self.0.len().saturating_sub(Self::KEPT));
                self.0.push(if order.work == Work::Stop { order.handover_ms } else { i64::MIN }..i64::MAX);
            }
            _ => {}
        }
    }

    /// Whether this scraper counts the increase that follows a tick in ms.
    pub(super) fn has(&self, tick_ms: i64) -> bool {
        !self.0.iter().any(|turn| turn.contains(&tick_ms))
    }

    /// Whether a tick in ms precedes the time from which the target is another scraper's for good.
    pub(super) fn is_before_end(&self, tick_ms: i64) -> bool {
        self.0.last().is_none_or(|turn| turn.end < i64::MAX || tick_ms < turn.start)
    }
}

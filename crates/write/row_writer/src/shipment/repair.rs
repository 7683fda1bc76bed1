//! Repairs of a record that the distributor makes, so that the record keeps its place in the queue.

use distributor::Repair;
use parking_lot::Mutex;
use proto::entry::{Outcome, Scrape};

use crate::handshake::Exchange;

/// How often a record is resent with data that its shard lacked: the layout, the reference, each once more.
pub(super) const REPAIRS: usize = 4;

/// The distributor's copy of an exchange, and the outcomes after which it has repaired the record.
#[derive(Debug)]
pub(super) struct QueuedExchange(Mutex<(Exchange, Vec<Outcome>)>);

impl QueuedExchange {
    pub(super) fn new(exchange: Exchange) -> Self {
        Self(Mutex::new((exchange, Vec::new())))
    }

    /// Makes the same repairs to the original exchange and its record. Returns their number.
    pub(super) fn replay(&self, exchange: &mut Exchange, scrape: &mut Scrape) -> usize {
        let outcomes = &self.0.lock().1;
        for outcome in outcomes {
            exchange.on_outcome(*outcome, scrape);
        }
        outcomes.len()
    }
}

impl Repair for QueuedExchange {
    fn repair(&self, outcome: Outcome, scrape: &mut Scrape) -> bool {
        let (exchange, outcomes) = &mut *self.0.lock();
        let is_repaired = outcomes.len() < REPAIRS && exchange.on_outcome(outcome, scrape);
        outcomes.extend(is_repaired.then_some(outcome));
        is_repaired
    }
}

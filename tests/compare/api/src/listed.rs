//! Sends a list of requests.

use std::collections::BTreeMap;
use std::fmt;

use crate::compare::difference;
use crate::known::reason;
use crate::{Pair, Request};

/// The results of a comparison.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// The number of requests.
    pub asked: usize,
    /// The number of equal responses.
    pub alike: usize,
    /// The number of intended differences, by reason.
    pub known: BTreeMap<&'static str, usize>,
    /// The requests with other differences, and both responses.
    pub differences: Vec<String>,
}

/// Sends all requests to both servers.
pub fn compare_all(pair: &Pair, requests: &[Request]) -> Tally {
    let mut tally = Tally::default();
    for request in requests {
        tally.ask(pair, request);
    }
    tally
}

impl Tally {
    /// Sends another request.
    pub(crate) fn ask(&mut self, pair: &Pair, request: &Request) {
        let (expected, got) = pair.ask(request);
        self.asked += 1;
        match (difference(request, &expected, &got), reason(request, &expected, &got)) {
            (None, _) => self.alike += 1,
            (Some(_), Some(reason)) => *self.known.entry(reason).or_default() += 1,
            (Some(difference), None) => self.differences.push(format!("## {request}\n  {difference}")),
        }
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { asked, alike, known, differences } = self;
        let meant: usize = known.values().sum();
        writeln!(f, "{asked} requests: {alike} alike, {meant} different as is meant, {} different", differences.len())?;
        known.iter().try_for_each(|(reason, count)| writeln!(f, "{count:6} {reason}"))
    }
}

//! Which metrics are queried, to find those that are not used.

use std::collections::{BTreeMap, HashMap};

use model::Timestamp;
use parking_lot::Mutex;
use promql::{Descend, Expr};

use crate::caller::{Caller, Owner};
use crate::json::{Json, ToJson};

/// The maximum number of metrics. Beyond it, those that were not queried for the longest time are forgotten.
const MAX_METRICS: usize = 100_000;
/// No metric has a longer name.
const MAX_NAME_BYTES: usize = 1 << 10;

/// The use of each metric since the process started.
pub(crate) struct Usage {
    since: Timestamp,
    metrics: Mutex<HashMap<(Owner, Box<str>), Used>>,
}

#[derive(Clone, Copy, Debug)]
struct Used {
    queries: u64,
    last: Timestamp,
}

impl Usage {
    pub(crate) fn new(since: Timestamp) -> Self {
        Self { since, metrics: Mutex::default() }
    }

    /// Counts a query for each metric that it names.
    pub(crate) fn count(&self, expr: &Expr, owner: &Owner, now: Timestamp) {
        let mut names: Vec<&str> = Vec::new();
        expr.walk(&mut |node, _| {
            let name = match node {
                Expr::Vector(selector) => selector.name(),
                Expr::Matrix(matrix) => matrix.selector.name(),
                _ => "",
            };
            if !name.is_empty() && name.len() <= MAX_NAME_BYTES && !names.contains(&name) {
                names.push(name);
            }
            Descend::Into
        });
        let mut metrics = self.metrics.lock();
        for name in names {
            let used = metrics.entry((owner.clone(), name.into())).or_insert(Used { queries: 0, last: now });
            used.queries += 1;
            used.last = now;
        }
        if metrics.len() > MAX_METRICS {
            let mut times: Vec<Timestamp> = metrics.values().map(|used| used.last).collect();
            let (_, median, _) = times.select_nth_unstable(MAX_METRICS / 2);
            let median = *median;
            metrics.retain(|_, used| used.last > median);
        }
    }

    /// The metrics of the queries that the caller may see.
    pub(crate) fn of(&self, caller: &Caller) -> impl ToJson + use<> {
        let sees = caller.sees();
        let mut rows = BTreeMap::new();
        for ((_, name), used) in self.metrics.lock().iter().filter(|((owner, _), _)| sees(owner)) {
            let all = rows.entry(name.clone()).or_insert(Used { queries: 0, ..*used });
            *all = Used { queries: all.queries + used.queries, last: all.last.max(used.last) };
        }
        List { since: self.since, rows }
    }
}

struct List {
    since: Timestamp,
    rows: BTreeMap<Box<str>, Used>,
}

impl ToJson for List {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.key("since").short_time(self.since);
            json.key("metrics").open_array();
            for (name, used) in &self.rows {
                json.object(|json| {
                    json.member("name", &**name);
                    json.member("queries", used.queries);
                    json.key("lastQuery").short_time(used.last);
                });
            }
            json.close_array();
        });
    }
}

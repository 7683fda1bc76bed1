//! The series that rules read.

use std::future::ready;
use std::sync::Arc;

use querier::Querier;
use ruler::SeriesOf;
use series::{Budget, QueryError, QueryFuture, Queryable, Select, SeriesSource, SeriesStream};
use tokio::sync::watch;

/// The series of a querier. They are unavailable while the process refuses samples.
///
/// Without the newest samples, firing alerts would resolve, `absent` would fire, and wrong results would be recorded. During an outage of
/// storage, the ruler instead keeps sending the alerts that fire, alerts about the outage, and evaluates the missed ticks later.
pub(super) fn of_rules(querier: Querier, refusal_of_samples: watch::Receiver<Option<String>>) -> SeriesOf {
    Arc::new(move |tenant, consistency, batch| -> Arc<dyn Queryable> {
        if let Some(why) = refusal_of_samples.borrow().clone() {
            return Arc::new(Unavailable { why });
        }
        match batch {
            Some(metrics) => querier.storage_for(tenant, consistency, metrics),
            None => querier.storage(tenant, consistency),
        }
    })
}

struct Unavailable {
    why: String,
}

impl SeriesSource for Unavailable {
    fn series(&self, _: Select, _: &Budget) -> QueryFuture<'_, SeriesStream> {
        Box::pin(ready(Err(QueryError::Unavailable(self.why.clone()))))
    }
}

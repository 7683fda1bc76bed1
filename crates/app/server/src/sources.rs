//! The storage of a process without the role `querier`.

use std::sync::Arc;

use futures::FutureExt;
use series::{Budget, QueryError, QueryFuture, Queryable, Select, SeriesSource, SeriesStream};

/// Fails every query with an error that names the missing role.
pub(crate) struct NoStorage;

/// The storage of a process without the role `querier`.
pub(crate) fn no_storage() -> Arc<dyn Queryable> {
    Arc::new(NoStorage)
}

pub(crate) fn not_a_querier() -> QueryError {
    QueryError::Unavailable("this process does not have the role querier".to_owned())
}

impl SeriesSource for NoStorage {
    fn series(&self, _: Select, _: &Budget) -> QueryFuture<'_, SeriesStream> {
        async { Err(not_a_querier()) }.boxed()
    }
}

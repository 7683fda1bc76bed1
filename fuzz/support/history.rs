//! Series in memory that count as the history of a tenant, so that queries of them are sliced and divided.

use std::sync::Arc;

use model::{Labels, TenantId, TimeRange};
use promqltest::MemoryStorage;
use series::{
    Aggregated, Budget, Consistency, DivideRequest, Division, ExemplarQuery, History, HistoryEnd, KeyRange, KeySample,
    LabelQuery, QueryFuture, Queryable, Samples, Select, SeriesExemplars, SeriesStream, ShardResult, ShardWork, Texts,
    unsupported,
};

pub(crate) const HOUR_MS: i64 = 3_600_000;

/// Two series `up`, with a sample in each of the first 96 hours.
#[derive(Clone)]
pub(crate) struct Stored {
    series: Arc<MemoryStorage>,
    tenant: TenantId,
}

fn all_labels() -> [Labels; 2] {
    ["a", "b"].map(|job| Labels::from_pairs([("__name__", "up"), ("job", job)]))
}

impl Default for Stored {
    fn default() -> Self {
        let mut series = MemoryStorage::default();
        for labels in all_labels() {
            let float_times = (0..96).map(|hour| hour * HOUR_MS).collect();
            series.add(labels, Samples { float_times, floats: (0..96).map(f64::from).collect(), ..Samples::default() });
        }
        Self { series: Arc::new(series), tenant: TenantId::default() }
    }
}

impl Queryable for Stored {
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        self.series.select(select, budget)
    }

    fn divide(&self, _: DivideRequest, _: &Budget) -> QueryFuture<'_, Option<Division>> {
        let division = Division {
            ranges: KeyRange::divide(all_labels().map(|labels| KeySample { labels, sample_count: 96 }).into(), 2),
            cluster_id: 1,
            tenant: self.tenant.clone(),
            restriction: Vec::new(),
            consistency: Consistency::Strong,
        };
        Box::pin(async { Ok(Some(division)) })
    }

    fn history(&self, _: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        Box::pin(async { Ok(Some(Arc::new(self.clone()) as _)) })
    }

    fn labels(&self, name: Option<&str>, query: LabelQuery) -> QueryFuture<'_, Texts> {
        self.series.labels(name, query)
    }

    fn exemplars(&self, _: ExemplarQuery, _: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
        unsupported()
    }

    fn shard_work(&self, _: Select, _: ShardWork, _: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        unsupported()
    }

    fn aggregated(&self, _: TimeRange) -> Aggregated {
        Aggregated::No
    }
}

impl History for Stored {
    fn owner(&self) -> (u128, &TenantId) {
        (1, &self.tenant)
    }

    fn end(&self) -> HistoryEnd {
        HistoryEnd { time_ms: 100 * HOUR_MS, catalog_version: 1 }
    }

    fn storage(&self) -> Arc<dyn Queryable> {
        Arc::new(self.clone())
    }

    fn changes<'a>(&'a self, _: &'a series::DataVersion) -> QueryFuture<'a, Option<series::Changes>> {
        series::unsupported()
    }

    fn fingerprint(&self, _: TimeRange) -> QueryFuture<'_, u128> {
        Box::pin(async { Ok(0) })
    }
}

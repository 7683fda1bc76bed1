//! Queries of users with matchers, in the caches and at the queriers that all users share.

use std::sync::Arc;

use engine::QueryRequest;
use frontend::FrontendConfig;
use model::Matcher;
use series::{Queryable, Restricted, Work};

use crate::answers::SERIES;
use crate::setup::{DAY, HOUR, Setup, Storage, answer, options};
use crate::sharing::cluster_with;

/// Checks that a user who has a job, or all jobs, gets the answer of the query with this matcher.
async fn compare(own: &Setup, storage: &Storage, request: QueryRequest, job: Option<&str>) -> Work {
    let selector = job.map_or("x".to_owned(), |job| format!("x{{job={job:?}}}"));
    let written = QueryRequest { text: request.text.replace('x', &selector), ..request.clone() };
    let expected = own.engine.run(own.engine.prepare(written).unwrap(), storage.series.clone()).await.unwrap();
    let mut storage: Arc<dyn Queryable> = Arc::new(storage.clone());
    if let Some(job) = job {
        storage = Arc::new(Restricted::new(storage, [Matcher::equal("job", job)].into()));
    }
    let trace = request.budget.trace().clone();
    assert_eq!(
        answer(&own.frontend.run(own.engine.prepare(request).unwrap(), storage).await.unwrap()),
        answer(&expected),
        "{job:?}"
    );
    trace.work()
}

#[tokio::test]
async fn slices_are_shared_and_cached_with_their_matchers() {
    let config = FrontendConfig { slice: std::time::Duration::from_secs(6 * 3600), ..FrontendConfig::default() };
    let (own, others) = cluster_with(config, options(), Storage::of(SERIES).await.with_history(4 * DAY - 6 * HOUR));
    for cached_slices in [0, 15] {
        for job in [Some("a"), None, Some("b")] {
            let work = compare(&own, &others.storage, QueryRequest::range("x", 0, 4 * DAY - HOUR, HOUR), job).await;
            assert!(work.shared_slices > 0 && work.cached_slices == cached_slices, "{job:?}: {work:?}");
        }
    }
}

#[tokio::test]
async fn key_ranges_are_shared_with_their_matchers() {
    let series = (0..12).map(|number| format!("  x{{i=\"{number}\", job=\"{}\"}} 0+{number}x95\n", number % 2));
    let storage = Storage::of(&format!("load 1h\n{}", series.collect::<String>())).await.with_history(4 * DAY);
    let (own, others) =
        cluster_with(FrontendConfig { key_range_samples: 1, ..FrontendConfig::default() }, options(), storage);
    let request = QueryRequest::instant("sum(sum_over_time(x[3d]))", 4 * DAY - HOUR);
    assert_eq!(compare(&own, &others.storage, request, Some("1")).await.shared_key_ranges, 3);
}

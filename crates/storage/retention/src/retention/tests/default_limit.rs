//! The default size limit. Each block of the first ten hours has six bytes.

use cluster_state::DEFAULT_SIZE_LIMIT;
use runs::RunKeys;

use super::*;
use crate::default_limit::{default_limit, is_near};

fn total(bytes: u64) -> Option<Limits> {
    Some(Limits { total: Some(ByteSize(bytes)), ..Limits::default() })
}

impl Fixture {
    /// A cluster without history at some feature level, whose leader has measured a limit.
    async fn formed_at(level: u32, limit_bytes: u64) -> Self {
        let mut fixture = Self::new(0).await;
        fixture.catalog.0.lock().cluster_id = CLUSTER;
        fixture.catalog.0.lock().feature_level = level;
        fixture.limits.send_replace(total(limit_bytes));
        fixture.check(0).await;
        fixture
    }

    async fn ship(&self, blocks: &[(&str, i64)]) {
        for (tenant, hour) in blocks {
            let (meta, parts) = block(tenant, *hour);
            let uploaded = upload_block(&self.bucket, meta.id, &meta.origin, meta.summary, &parts).await;
            let (id, block) = entry(uploaded.unwrap());
            self.catalog.0.lock().apply(1, [Change::Block(id, Arc::new(block))]);
        }
    }

    fn kept_hours(&self) -> Vec<i64> {
        self.catalog.0.lock().blocks.values().map(|block| block.range.start().as_ms() / HOUR_MS).collect()
    }

    fn limit_bytes(&self) -> Option<u64> {
        self.stored().configured.limits.total.map(ByteSize::bytes)
    }
}

const FIVE_BLOCKS: [(&str, i64); 5] = [("a", 0), ("b", 1), ("a", 2), ("a", 3), ("b", 4)];

#[test]
fn the_limit_is_four_fifths_of_a_volume_that_has_a_real_size() {
    assert_eq!(default_limit(ByteSize::gib(50)), Some(ByteSize::gib(40)));
    assert_eq!([0, 1 << 63, u64::MAX].map(|bytes| default_limit(ByteSize(bytes))), [None; 3]);
}

#[tokio::test]
async fn the_oldest_history_of_all_tenants_goes_first_and_its_files_follow_after_the_deletion_delay() {
    let mut fixture = Fixture::formed_at(DEFAULT_SIZE_LIMIT, 18).await;
    fixture.ship(&FIVE_BLOCKS).await;
    assert_eq!(fixture.settle(5 * HOUR_MS).await, (3, 5));
    assert_eq!(fixture.kept_hours(), [2, 3, 4]);
    assert_eq!(fixture.retention.metrics.removed_bytes.get(), 12, "an undo is still possible");
    assert_eq!(fixture.settle(6 * HOUR_MS).await, (3, 3));
}

#[tokio::test]
async fn an_existing_cluster_never_gets_the_limit() {
    let mut upgraded = Fixture::formed_at(DEFAULT_SIZE_LIMIT - 1, 18).await;
    upgraded.catalog.0.lock().feature_level = DEFAULT_SIZE_LIMIT;
    upgraded.ship(&FIVE_BLOCKS).await;
    assert_eq!((upgraded.settle(5 * HOUR_MS).await, upgraded.limit_bytes()), ((5, 5), None));

    let mut with_history = Fixture::new(1).await;
    with_history.catalog.0.lock().feature_level = DEFAULT_SIZE_LIMIT;
    with_history.limits.send_replace(total(18));
    with_history.check(HOUR_MS).await;
    assert_eq!(with_history.limit_bytes(), None);
}

#[tokio::test]
async fn a_policy_that_keeps_everything_turns_the_limit_off_for_good() {
    let mut fixture = Fixture::formed_at(DEFAULT_SIZE_LIMIT, 18).await;
    fixture.ship(&FIVE_BLOCKS).await;
    for policies in [[(TenantId::new("c"), Arc::new(Policy::default()))].into(), Policies::new()] {
        fixture.policies.send_replace(Some(policies));
        assert_eq!((fixture.settle(5 * HOUR_MS).await, fixture.limit_bytes()), ((5, 5), None));
    }
}

#[tokio::test]
async fn a_smaller_volume_needs_a_confirmation_and_a_larger_one_does_not() {
    let mut fixture = Fixture::formed_at(DEFAULT_SIZE_LIMIT, 18).await;
    fixture.ship(&FIVE_BLOCKS).await;
    for (measured_bytes, limit_bytes) in [(1000, 1000), (995, 1000), (12, 1000)] {
        fixture.limits.send_replace(total(measured_bytes));
        assert_eq!((fixture.settle(5 * HOUR_MS).await, fixture.limit_bytes()), ((5, 5), Some(limit_bytes)));
    }
    assert_eq!(fixture.retention.metrics.needs_confirmation.get(), 1);
    fixture.confirm(5 * HOUR_MS).await;
    assert_eq!(fixture.kept_hours(), [3, 4]);
}

#[tokio::test]
async fn an_import_or_a_recovery_holds_the_limit_until_a_confirmation() {
    for (key, hold) in [(RunKeys(CLUSTER).import_hold(), Hold::Import), (RunKeys(CLUSTER).hold(), Hold::Recovery)] {
        let mut fixture = Fixture::formed_at(DEFAULT_SIZE_LIMIT, 18).await;
        fixture.bucket.create(&key, Bytes::new()).await.unwrap();
        fixture.ship(&FIVE_BLOCKS).await;
        assert_eq!((fixture.settle(5 * HOUR_MS).await, fixture.stored().holds), ((5, 5), [hold].into()));
        assert_eq!(fixture.retention.metrics.unconfirmed_blocks.get(), 2);
        crate::confirm(&fixture.bucket, CLUSTER).await.unwrap();
        assert_eq!(fixture.settle(5 * HOUR_MS).await, (3, 5));
    }
}

#[tokio::test]
async fn the_warning_comes_a_week_ahead_and_ends_with_the_first_removal() {
    let mut fixture = Fixture::formed_at(DEFAULT_SIZE_LIMIT, 24).await;
    fixture.ship(&FIVE_BLOCKS[..4]).await;
    let state = fixture.catalog.0.lock().clone();
    // The history has 24 bytes, all of which are from the last day.
    assert_eq!([191, 192].map(|bytes| is_near(&state, ByteSize(bytes), 4 * HOUR_MS)), [true, false]);
    fixture.settle(4 * HOUR_MS).await;
    assert_eq!(fixture.retention.metrics.default_limit_near.get(), 1);

    fixture.ship(&FIVE_BLOCKS[4..]).await;
    assert_eq!(fixture.settle(5 * HOUR_MS).await, (4, 5));
    fixture.retention.term = Term::default();
    fixture.settle(6 * HOUR_MS).await;
    assert_eq!(fixture.retention.metrics.default_limit_near.get(), 0, "the next leader knows of the removal");

    fixture.limits.send_replace(total(48));
    fixture.settle(6 * HOUR_MS).await;
    assert_eq!(fixture.retention.metrics.default_limit_near.get(), 1, "the enlarged volume will be full too");
}

//! Confirmations, holds and the undo.

use super::*;
use crate::{LossKind, Planner};

impl Fixture {
    /// Makes this a cluster that was below feature level 6 until now, with limits that were in effect.
    async fn upgrade_with_confirmed_limits(&self) {
        let shards = [0, 1].map(|id| (ShardId(id), ring::Shard::initial(vec![model::NodeId(1)])));
        self.catalog.0.lock().shard_map = Some(Arc::new(ring::ShardMap::initial(shards.into())));
        records::confirm_limits(&self.bucket, CLUSTER).await.unwrap();
    }

    pub(super) fn stored(&self) -> RetentionState {
        self.catalog.0.lock().lifecycle.retention.clone().unwrap()
    }

    pub(super) async fn confirm(&mut self, now_ms: i64) {
        let change = LifecycleChange::SetRetention { new: self.stored().confirmed(), policies: Policies::new() };
        self.catalog.change_lifecycle(change).await.unwrap();
        self.check(now_ms).await;
    }

    /// Four blocks, of which a limit of three hours has removed two at five o'clock.
    async fn with_removed() -> Self {
        let mut fixture = Self::new(4).await;

        fixture.limits.send_replace(Some(hours(3)));
        fixture.check(2 * HOUR_MS).await;
        fixture.check(5 * HOUR_MS).await;
        fixture.limits.send_replace(Some(hours(10_000)));
        assert_eq!(fixture.settle(7 * HOUR_MS).await, (2, 4));
        fixture
    }
}

fn raw(days: i64) -> Arc<Policy> {
    Arc::new(Policy { raw_ms: days * DAY_MS, ..Policy::default() })
}

#[tokio::test]
async fn only_the_settings_wait_that_would_remove_existing_samples() {
    let mut fixture = Fixture::new(4).await;

    fixture.limits.send_replace(Some(hours(24 * 30)));
    let other = TenantId::new("other");
    fixture.policies.send_replace(Some([(None, raw(2)), (other.clone(), raw(1))].into()));
    assert_eq!(fixture.settle(10 * DAY_MS).await, (4, 4));
    assert_eq!(fixture.stored().configured, Configured { limits: hours(24 * 30), policies: [(other, raw(1))].into() });
    let metrics = fixture.retention.metrics.clone();
    assert_eq!((metrics.needs_confirmation.get(), metrics.unconfirmed_blocks.get()), (1, 4));

    fixture.confirm(10 * DAY_MS).await;
    assert_eq!((fixture.blocks().await, metrics.needs_confirmation.get()), ((0, 4), 0));
}

#[tokio::test]
async fn a_policy_outlasts_the_limit_unless_it_is_from_before_the_upgrade() {
    for is_from_before in [false, true] {
        let mut fixture = Fixture::new(4).await;
        let set_policy =
            |fixture: &Fixture| Arc::make_mut(&mut fixture.catalog.0.lock().lifecycle).policies.insert(None, raw(30));
        fixture.limits.send_replace(Some(hours(24 * 15)));
        if is_from_before {
            set_policy(&fixture);
        }
        fixture.upgrade_with_confirmed_limits().await;
        assert_eq!(fixture.settle(14 * DAY_MS).await, (4, 4));
        if !is_from_before {
            set_policy(&fixture);
        }
        assert_eq!(fixture.settle(17 * DAY_MS).await.0, if is_from_before { 0 } else { 4 });
        assert_eq!(fixture.stored().before_upgrade.get(&None), is_from_before.then(|| raw(30)).as_ref());
    }
}

#[tokio::test]
async fn a_limit_that_was_never_confirmed_still_waits_after_the_upgrade() {
    let mut fixture = Fixture::new(4).await;
    fixture.limits.send_replace(Some(hours(3)));
    assert_eq!(fixture.settle(5 * HOUR_MS).await, (4, 4));
    assert!(fixture.stored().waiting.is_some());
}

#[tokio::test]
async fn removed_blocks_stay_for_the_undo_period_and_a_wrong_clock_does_not_end_it() {
    let mut fixture = Fixture::with_removed().await;
    for is_restarted in [false, true] {
        if is_restarted {
            fixture.retention.term = Term::default();
        }
        for _ in 0..3 {
            fixture.check_unconfirmed(500 * DAY_MS).await;
        }
        assert_eq!((fixture.blocks().await, fixture.stored().holds), ((2, 4), [Hold::Clock].into()));
        fixture.check_unconfirmed(7 * HOUR_MS).await;
        assert!(fixture.stored().holds.is_empty(), "the clock is right again");
    }
    assert_eq!(fixture.settle(76 * HOUR_MS).await, (2, 4));
    assert_eq!(fixture.settle(77 * HOUR_MS).await, (2, 2));
}

#[tokio::test]
async fn a_record_that_was_rewritten_during_a_slow_check_gets_the_whole_deletion_delay() {
    let Fixture { mut retention, bucket, catalog, .. } = Fixture::with_removed().await;
    let state = catalog.0.lock().clone();
    let record = retention.removals.removed.iter().next().unwrap();
    assert!(retention.editor.edit_record(CLUSTER, record, &runs::Edit::default(), 78 * HOUR_MS).await.unwrap());
    retention.removals.update(&bucket, &state).await.unwrap();

    retention.end_undo(&state, 77 * HOUR_MS, Duration::from_secs(2 * 3600)).await.unwrap();
    let removals = runs::Removal::list(&bucket, CLUSTER).await.unwrap();
    assert_eq!(removals.into_iter().map(|(_, at_ms)| at_ms / HOUR_MS).collect::<Vec<_>>(), [78, 78]);
}

#[tokio::test]
async fn a_wrong_clock_removes_nothing_at_the_first_start_after_an_upgrade() {
    let mut fixture = Fixture::new(4).await;
    fixture.limits.send_replace(Some(hours(100)));
    fixture.upgrade_with_confirmed_limits().await;
    fixture.check_unconfirmed(400 * DAY_MS).await;
    assert_eq!(fixture.blocks().await, (4, 4));
    fixture.check(400 * DAY_MS).await;
    assert_eq!(fixture.blocks().await.0, 0, "an operator has confirmed the time");
}

#[tokio::test]
async fn a_cut_by_a_wrong_clock_does_not_confirm_that_clock_after_an_upgrade() {
    let folder = tempfile::tempdir().unwrap();
    let mut fixture = Fixture::in_bucket(&format!("file://{}", folder.path().display()), 0).await;
    fixture.catalog.0.lock().cluster_id = CLUSTER;
    fixture.limits.send_replace(Some(hours(15 * 24)));
    fixture.upgrade_with_confirmed_limits().await;
    // The host's clock stands for one that is 400 days ahead.
    let now_ms = Clock::system().wall_ms();
    let (meta, parts) = block(TenantId::DEFAULT, now_ms / HOUR_MS - 400 * 24);
    let id = meta.origin.block_id(now_ms - HOUR_MS);
    let (id, block) = entry(upload_block(&fixture.bucket, id, &meta.origin, meta.summary, &parts).await.unwrap());
    fixture.catalog.0.lock().apply(1, [Change::Block(id, Arc::new(block))]);

    fixture.check_unconfirmed(now_ms).await;
    assert_eq!(fixture.blocks().await.0, 1);
}

#[tokio::test]
async fn a_jump_of_the_clock_is_reported_while_a_limit_waits_for_its_confirmation() {
    let mut fixture = Fixture::new(4).await;
    fixture.limits.send_replace(Some(hours(100)));
    for _ in 0..3 {
        fixture.check_unconfirmed(400 * DAY_MS).await;
    }
    assert!(fixture.stored().waiting.is_some());
    assert_eq!(fixture.stored().holds, [Hold::Clock].into());
}

#[tokio::test]
async fn old_samples_in_the_last_cut_are_no_jump_of_the_clock() {
    // A folder has no clock of its own that could confirm the time.
    let folder = tempfile::tempdir().unwrap();
    let mut fixture = Fixture::in_bucket(&format!("file://{}", folder.path().display()), 0).await;
    fixture.catalog.0.lock().cluster_id = CLUSTER;
    fixture.limits.send_replace(Some(hours(100)));
    let now_ms = Clock::system().wall_ms();
    let (meta, parts) = block(TenantId::DEFAULT, now_ms / HOUR_MS - 72);
    let id = meta.origin.block_id(now_ms - HOUR_MS);
    let (id, block) = entry(upload_block(&fixture.bucket, id, &meta.origin, meta.summary, &parts).await.unwrap());
    fixture.catalog.0.lock().apply(1, [Change::Block(id, Arc::new(block))]);

    let state = fixture.catalog.0.lock().clone();
    fixture.retention.check(&state, now_ms).await.unwrap();
    assert_eq!(fixture.stored().holds, [].into());
}

#[tokio::test]
async fn a_downtime_is_believed_if_the_store_agrees_or_after_an_hour_for_each_day() {
    let folder = tempfile::tempdir().unwrap();
    let now_ms = Clock::system().wall_ms();
    let url = |name: &str| format!("file://{}/{name}", folder.path().display());
    for (url, waited_hours, left) in [("memory://".to_owned(), 0, 0), (url("a"), 1, 1), (url("b"), 3, 0)] {
        let mut fixture = Fixture::in_bucket(&url, 1).await;

        fixture.limits.send_replace(Some(hours(3)));
        fixture.upgrade_with_confirmed_limits().await;
        records::note_time(&fixture.bucket, CLUSTER, now_ms - 3 * DAY_MS, waited_hours * 3_600_000, 0).await.unwrap();
        fixture.check_unconfirmed(now_ms).await;
        assert_eq!(fixture.blocks().await, (left, 1), "{url}");
    }
}

#[tokio::test]
async fn removed_data_give_way_to_a_lowered_size_only_after_a_confirmation() {
    let mut fixture = Fixture::with_removed().await;
    // Each block has six bytes.
    fixture.limits.send_replace(Some(Limits { size: Some(ByteSize(20)), ..hours(10_000) }));
    assert_eq!(fixture.settle(7 * HOUR_MS).await, (2, 4));
    let state = fixture.catalog.0.lock().clone();
    let lifecycle = Lifecycle { retention: Some(fixture.stored().confirmed()), ..Lifecycle::default() };
    let planner = Planner { lifecycle: &lifecycle, ..fixture.retention.planner(&state, 7 * HOUR_MS) };
    assert_eq!(Vec::from_iter(planner.plan(&TenantId::default()).await.unwrap().losses.into_keys()), [LossKind::Undo]);

    fixture.confirm(7 * HOUR_MS).await;
    assert_eq!(fixture.settle(7 * HOUR_MS).await, (2, 2));
}

#[tokio::test]
async fn removed_data_give_way_to_a_full_disk() {
    let mut fixture = Fixture::with_removed().await;
    let state = fixture.catalog.0.lock().clone();
    for (lacking_bytes, files) in [(0, 4), (1, 2)] {
        fixture.retention.give_way(&state, lacking_bytes, 7 * HOUR_MS).await.unwrap();
        assert_eq!(fixture.settle(7 * HOUR_MS).await, (2, files));
    }
}

#[tokio::test]
async fn the_oldest_blocks_of_a_tenant_are_beyond_its_size() {
    let mut fixture = Fixture::new(0).await;
    fixture.catalog.0.lock().cluster_id = CLUSTER;

    fixture.limits.send_replace(Some(Limits { size: Some(ByteSize(15)), ..Limits::default() }));
    fixture.check(HOUR_MS).await;
    for (tenant, hour) in [("a", 0), ("a", 1), ("a", 2), ("b", 0), ("b", 1)] {
        let (meta, parts) = block(tenant, hour);
        let (id, block) =
            entry(upload_block(&fixture.bucket, meta.id, &meta.origin, meta.summary, &parts).await.unwrap());
        fixture.catalog.0.lock().apply(1, [Change::Block(id, Arc::new(block))]);
    }
    assert_eq!(fixture.settle(5 * HOUR_MS).await, (4, 5));
    assert!(fixture.catalog.0.lock().blocks.values().all(|block| block.tenant.as_str() == "b" || block.cut > 0));
    assert_eq!(fixture.settle(6 * HOUR_MS).await, (4, 4), "the undo has no room");
}

#[tokio::test]
async fn an_upgrade_keeps_the_aggregates_that_the_limit_has_kept() {
    for (first_day, hourly_days) in [(0, 47), (20, 15)] {
        let mut fixture = Fixture::new(1).await;
        let file = runs::RunFile {
            key: "runs/aggregates".to_owned(),
            range: cluster_state::day_range(25),
            size_bytes: 1,
            hash: 0,
            series_count: 1,
            sample_count: 1,
            first_metric: String::new(),
            last_metric: String::new(),
            edges: runs::Edges::default(),
        };
        let day = runs::AggregatedDay { raw_is_gone: true, ..Default::default() };
        let days = [(first_day, day.clone()), (25, day)].into();
        let files = vec![Arc::new(file)];
        let aggregates = runs::Aggregates { id: BlockId(1), files, days, histogram_metrics: Default::default() };
        let manifest = runs::Manifest { aggregates: Some(Arc::new(aggregates)), ..Default::default() };
        fixture.bucket.create("runs/manifest", manifest.encode()).await.unwrap();
        let mut reference = runs::Removed { manifest, ..Default::default() }.reference().unwrap();
        reference.key = "runs/manifest".to_owned();
        let policy = Policy { raw_ms: 2 * DAY_MS, hourly_ms: Some(1000 * DAY_MS), ..Policy::default() };
        let lifecycle = Lifecycle { policies: [(None, Arc::new(policy))].into(), ..Lifecycle::default() };
        let changes = [Change::Manifest(Arc::new(reference)), Change::Lifecycle(Arc::new(lifecycle))];
        fixture.catalog.0.lock().apply(2, changes);
        fixture.upgrade_with_confirmed_limits().await;
        fixture.limits.send_replace(Some(hours(24 * 15)));

        fixture.check(30 * DAY_MS).await;
        let stored = fixture.catalog.0.lock().lifecycle.policies[&None].clone();
        assert_eq!((stored.raw_ms, stored.hourly_ms), (2 * DAY_MS, Some(hourly_days * DAY_MS)));
    }
}

/// A store without room.
struct Full;

impl bucket::Faults for Full {
    fn next(&self, operation: Operation, _: &str) -> bucket::Fault {
        if operation == Operation::Create { bucket::Fault::Full } else { bucket::Fault::None }
    }
}

impl Fixture {
    /// Starts a new leader, whose store is full.
    fn fill_store(&mut self) {
        let editor = Editor::new(Manifests::new(self.bucket.with_faults(Arc::new(Full))), Rng::from_seed(2));
        let settings = self.retention.settings.clone();
        self.retention = Retention::new(self.catalog.clone(), editor, settings, Clock::system(), &Registry::new());
    }

    async fn check_full(&mut self, now_ms: i64) -> (usize, usize) {
        crate::confirm_time(&self.bucket, CLUSTER, now_ms).await.unwrap();
        for _ in 0..3 {
            let state = self.catalog.0.lock().clone();
            assert!(self.retention.check(&state, now_ms).await.unwrap_err().is_full_store());
        }
        self.blocks().await
    }

    /// Four blocks in a full store, of which a new policy has ended two. Its change of the catalog can't be saved.
    async fn full_with_new_policy() -> Self {
        let mut fixture = Self::new(0).await;
        for hour in [0, 1, 200, 201] {
            let (id, block) = upload(&fixture.bucket, hour).await;
            fixture.catalog.0.lock().apply(1, [Change::Block(id, Arc::new(block))]);
        }
        fixture.catalog.0.lock().cluster_id = CLUSTER;

        fixture.check(202 * HOUR_MS).await;
        fixture.fill_store();
        fixture.set_policy(raw(7));
        assert_eq!(fixture.check_full(202 * HOUR_MS).await, (4, 4));
        fixture
    }

    fn set_policy(&self, policy: Arc<Policy>) {
        let mut state = self.catalog.0.lock();
        Arc::make_mut(&mut state.lifecycle).policies.insert(None, policy);
        Arc::make_mut(&mut state.runs.history).sequence += 1;
    }
}

async fn pass_hours(count: u64) {
    Clock::system().sleep(Duration::from_secs(count * 3600)).await;
}

#[tokio::test(start_paused = true)]
async fn a_full_store_loses_what_has_been_due_for_the_undo_period() {
    let mut fixture = Fixture::full_with_new_policy().await;
    pass_hours(71).await;
    assert_eq!(fixture.check_full(273 * HOUR_MS).await, (4, 4));
    // What a shorter policy ends has an undo period of its own.
    fixture.set_policy(raw(1));
    pass_hours(1).await;
    assert_eq!(fixture.check_full(274 * HOUR_MS).await, (2, 2));
}

#[tokio::test(start_paused = true)]
async fn a_full_store_loses_nothing_during_a_hold_or_under_a_longer_policy() {
    for is_held in [false, true] {
        let mut fixture = Fixture::full_with_new_policy().await;
        pass_hours(72).await;
        match is_held {
            true => crate::withdraw_confirmation(&fixture.bucket, CLUSTER).await.unwrap(),
            false => fixture.set_policy(raw(30)),
        }
        assert_eq!(fixture.check_full(274 * HOUR_MS).await, (4, 4));
    }
}

#[tokio::test(start_paused = true)]
async fn a_plan_is_not_discarded_after_the_retention_has_changed() {
    let fixture = Fixture::full_with_new_policy().await;
    let (state, tenant) = (fixture.catalog.0.lock().clone(), TenantId::default());
    let plan = fixture.retention.planner(&state, 202 * HOUR_MS).plan(&tenant).await.unwrap();
    let catalog = &*fixture.catalog;
    let discarder =
        crate::Discarder { editor: &fixture.retention.editor, catalog, remove_blocks: &|ids| catalog.remove(ids) };
    fixture.set_policy(raw(30));
    assert!(matches!(discarder.due(&state, &tenant, &plan).await, Err(RetentionError::Changed)));
    assert_eq!(fixture.blocks().await, (4, 4));
    fixture.set_policy(raw(7));
    discarder.due(&state, &tenant, &plan).await.unwrap();
    assert_eq!(fixture.blocks().await, (2, 2));
}

#[tokio::test(start_paused = true)]
async fn removed_data_whose_undo_is_over_leave_a_store_that_takes_no_objects() {
    let mut fixture = Fixture::with_removed().await;
    fixture.fill_store();
    let state = fixture.catalog.0.lock().clone();
    let files = async |bucket: &Bucket| bucket::list_blocks(bucket).await.unwrap().len();
    for (hour, expected) in [(8, 4), (100, 2)] {
        crate::confirm_time(&fixture.bucket, CLUSTER, hour * HOUR_MS).await.unwrap();
        fixture.retention.check(&state, hour * HOUR_MS).await.unwrap_err();
        assert_eq!(files(&fixture.bucket).await, expected, "after {hour} hours");
    }
}

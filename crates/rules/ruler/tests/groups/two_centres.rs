//! A centre without present samples does not revive the alerts that another centre has resolved.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::World;
use crate::site::{Link, Site};

/// The first alert waits for a late site. The second one is on time, because the silence of the site can start it.
const RULES: &str = "{alert: Waits, expr: up}, {alert: OnTime, expr: 'rate(requests[1m]) < 5'}";

/// Which of these alerts are sent within some minutes.
async fn sent_within(world: &World, minutes: u64) -> BTreeSet<String> {
    world.alertmanager.take();
    world.sleep(minutes).await;
    let names = world.alertmanager.take().into_iter().map(|it| it["labels"]["alertname"].as_str().unwrap().to_owned());
    names.filter(|name| RULES.contains(name.as_str())).collect()
}

#[tokio::test(start_paused = true)]
async fn kept_alerts_stay_resolved_until_samples_confirm_them() {
    let both = BTreeSet::from(["OnTime", "Waits"].map(str::to_owned));
    for is_storage_away in [false, true] {
        let world = World::new();
        let site = Site::start(&world, "east", Link::Up);
        let _running = world.start(RULES, Duration::from_secs(3600));
        world.sleep(3).await;
        site.set_link(Link::Cut);
        world.storage.set_away(is_storage_away);
        world.sleep(1).await;
        assert_eq!(sent_within(&world, 2).await, both);
        world.alertmanager.resolve_all();
        assert_eq!(sent_within(&world, 10).await, BTreeSet::new());
        world.storage.set_away(false);
        site.set_link(Link::Up);
        assert_eq!(sent_within(&world, 4).await, both);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_ruler_sends_kept_alerts_that_are_lost_or_have_expired_but_not_resolved_ones() {
    #[derive(Clone, Copy, Debug, PartialEq)]
    enum Cause {
        Resolved,
        Restarted,
        Expired,
    }
    // The kill comes at each phase of the sending and the saving.
    for (cause, seconds) in [Cause::Resolved, Cause::Restarted, Cause::Expired]
        .into_iter()
        .flat_map(|cause| (0..150).step_by(13).map(move |seconds| (cause, seconds)))
    {
        let world = World::new();
        let site = Site::start(&world, "east", Link::Up);
        let mut running = world.start(RULES, Duration::from_secs(3600));
        world.sleep(3).await;
        site.set_link(Link::Cut);
        world.clock.sleep(Duration::from_secs(60 + seconds)).await;
        for successor in 0..2 {
            running.kill().await;
            match cause {
                Cause::Resolved => world.alertmanager.resolve_all(),
                Cause::Restarted => world.alertmanager.restart(),
                Cause::Expired => world.sleep(5).await,
            }
            running = world.start(RULES, Duration::from_secs(3600));
            world.sleep(5).await;
            let expected = if cause == Cause::Resolved { &[][..] } else { &["OnTime", "Waits"] };
            assert_eq!(world.alertmanager.firing(), expected, "{cause:?} after {seconds} s, successor {successor}");
        }
    }
}

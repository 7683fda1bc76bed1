//! A centre without present samples does not undo what another centre has told their Alertmanager.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::site::{Link, Site};
use crate::{Running, World};

/// The first alert waits for a late site. The second one is on time, because it asks whether samples arrive.
const RULES: &str = "{alert: Waits, expr: up}, {alert: OnTime, expr: 'count_over_time(requests[1m]) < 99'}";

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

#[tokio::test(start_paused = true)]
async fn a_new_ruler_sends_the_kept_alerts_that_the_former_one_could_not_deliver() {
    for seconds in (300..450).step_by(29) {
        let world = World::new();
        let site = Site::start(&world, "east", Link::Up);
        let running = world.start(RULES, Duration::from_secs(3600));
        world.sleep(3).await;
        site.set_link(Link::Cut);
        world.alertmanager.set_unreachable(true);
        world.clock.sleep(Duration::from_secs(seconds)).await;
        assert_eq!(world.alertmanager.firing(), [""; 0]);
        running.kill().await;
        world.alertmanager.set_unreachable(false);
        let _running = world.start(RULES, Duration::from_secs(3600));
        world.sleep(2).await;
        assert_eq!(world.alertmanager.firing(), ["OnTime", "Waits"], "after {seconds} s");
    }
}

#[tokio::test(start_paused = true)]
async fn an_undivided_alert_that_the_other_centre_has_resolved_is_not_revived_from_the_last_samples() {
    let world = World::new();
    let site = Site::start(&world, "east", Link::Up);
    let _running = world.start("{alert: Sum, expr: 'sum(up)'}", Duration::from_secs(3600));
    world.sleep(3).await;
    site.set_link(Link::Cut);
    world.sleep(1).await;
    assert_eq!(world.alertmanager.take_starts(), ["Sum"]);
    world.alertmanager.resolve_all();
    world.sleep(10).await;
    assert_eq!(world.alertmanager.take_starts(), [""; 0]);
    site.set_link(Link::Up);
    world.sleep(1).await;
    assert_eq!(world.alertmanager.firing(), ["Sum"]);
}

#[tokio::test(start_paused = true)]
async fn an_undivided_alert_that_reads_no_late_site_is_resolved_at_once() {
    let rules = "{alert: OfEast, expr: 'sum(up{cluster=`east`}) and on () vector(time()) < 1700000300'}, \
                 {alert: OfWest, expr: 'sum(up{cluster=`west`}) and on () vector(time()) < 1700000300'}";
    let world = World::new();
    let [east, _west] = ["east", "west"].map(|name| Site::start(&world, name, Link::Up));
    let _running = world.start(rules, Duration::from_secs(3600));
    world.sleep(3).await;
    east.set_link(Link::Cut);
    world.sleep(1).await;
    assert_eq!(world.alertmanager.firing(), ["OfEast", "OfWest"]);
    world.clock.sleep(Duration::from_secs(90)).await;
    assert_eq!(world.alertmanager.firing(), ["OfEast"]);
}

/// One of two centres that have the same sites, rules and Alertmanager.
struct Centre {
    world: World,
    sites: [Site; 2],
    _ruler: Running,
}

/// Starts two centres. The second ruler starts an interval later, so the two repeat their alerts at different times.
async fn two_centres(rules: &str) -> [Centre; 2] {
    let first = World::new();
    let second = World { alertmanager: first.alertmanager.clone(), ..World::new() };
    let start = async |world: World| {
        let sites = ["east", "west"].map(|name| Site::start(&world, name, Link::Up));
        world.clock.sleep(crate::INTERVAL).await;
        Centre { _ruler: world.start(rules, Duration::from_secs(3600)), sites, world }
    };
    [start(first).await, start(second).await]
}

#[tokio::test(start_paused = true)]
async fn a_centre_without_samples_resolves_no_alert_that_the_other_one_finds() {
    let rules = "{alert: Divided, expr: 'up{cluster=`east`}'}, {alert: Sum, expr: 'sum(up) > 1'}";
    for cut_sites in [1, 2] {
        let [healthy, blind] = two_centres(rules).await;
        let alertmanager = &healthy.world.alertmanager;
        healthy.world.sleep(3).await;
        assert_eq!(alertmanager.take_starts(), ["Divided", "Sum"]);
        blind.sites[..cut_sites].iter().for_each(|site| site.set_link(Link::Cut));
        // After an hour, the divided rule runs without its samples too.
        healthy.world.sleep(70).await;
        blind.sites.iter().for_each(|site| site.set_link(Link::Up));
        healthy.world.sleep(5).await;
        assert_eq!(alertmanager.take_starts(), [""; 0], "{cut_sites} sites");
        assert_eq!(alertmanager.firing(), ["Divided", "Sum"]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_alert_about_silence_fires_steadily_although_the_other_centre_has_just_resolved_it() {
    let rules = "{alert: Absent, expr: 'absent_over_time(up{cluster=`east`}[1m])'}";
    // The site returns to one centre. It has either been cut off from both, or loses the other centre afterwards.
    for (is_cut_off_from_both, most_starts) in [(true, 2), (false, 1)] {
        let [healthy, blind] = two_centres(rules).await;
        let alertmanager = &healthy.world.alertmanager;
        healthy.world.sleep(2).await;
        healthy.sites[0].set_link(Link::Cut);
        blind.sites[0].set_link(if is_cut_off_from_both { Link::Cut } else { Link::Up });
        healthy.world.sleep(3).await;
        assert_eq!(alertmanager.take_starts(), ["Absent"]);
        healthy.sites[0].set_link(Link::Up);
        blind.sites[0].set_link(Link::Cut);
        healthy.world.sleep(4).await;
        assert!((1..=most_starts).contains(&alertmanager.take_starts().len()));
        healthy.world.sleep(15).await;
        assert_eq!(alertmanager.take_starts(), [""; 0]);
        assert_eq!(alertmanager.firing(), ["Absent"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_single_centre_reports_its_only_site_as_silent_and_lets_alerts_without_samples_expire() {
    let rules = "{alert: Absent, expr: 'absent_over_time(up[1m])'}, {alert: Sum, expr: 'sum(count_over_time(up[1m]))'}, \
                 {alert: Brief, expr: 'vector(time()) > 1700000300 < 1700000530'}";
    let world = World::new();
    let site = Site::start(&world, "east", Link::Up);
    let _ruler = world.start(rules, Duration::from_secs(3600));
    world.sleep(3).await;
    site.set_link(Link::Cut);
    world.sleep(3).await;
    assert_eq!(world.alertmanager.firing(), ["Absent", "Brief", "Sum"]);
    // An alert that has begun during the outage is resolved at once.
    world.clock.sleep(Duration::from_secs(200)).await;
    assert_eq!(world.alertmanager.firing(), ["Absent"]);
    site.set_link(Link::Up);
    world.sleep(1).await;
    assert_eq!(world.alertmanager.firing(), ["Sum"]);
}

//! All times are seconds from the start of a test.

use super::*;

const START: i64 = 1_000_000;
const HOUR: Duration = Duration::from_secs(3600);
const NEVER: i64 = i64::MAX;

/// A sample of `up`: its target, its timestamp, when it arrives, and whether it is a staleness marker.
type Push = (u64, i64, i64, bool);

fn at(seconds: i64) -> Timestamp {
    Timestamp((START + seconds) * 1000)
}

/// The scrapes of a target until second 1000, each with the arrival that `arrival` gives for its timestamp.
fn scrapes(target: u64, first: i64, interval: usize, arrival: impl Fn(i64) -> i64) -> Vec<Push> {
    (first..1000).step_by(interval).map(|time| (target, time, arrival(time), false)).collect()
}

/// The arrivals through a link that is cut at second 300.
fn cut_until(back: i64) -> impl Fn(i64) -> i64 {
    move |time| if time >= 300 { time.max(back) } else { time }
}

fn vanishing_at(end: i64) -> impl Fn(i64) -> i64 {
    move |time| if time < end { time } else { NEVER }
}

/// Reads a site whenever it is due. Returns each change of its state.
fn changes_of(mut site: Site, seconds: std::ops::Range<i64>, targets: &[Vec<Push>]) -> Vec<String> {
    let (mut changes, mut last) = (Vec::new(), "on time".to_owned());
    for second in seconds {
        let now = at(second);
        while site.due() <= now {
            let from = site.read_from(now);
            for pushes in targets {
                let stored = pushes.iter().filter(|(_, time, arrival, _)| at(*time) >= from && *arrival <= second);
                let scrapes = stored.map(|&(_, time, _, is_stale)| Scrape { time: at(time), is_stale });
                site.add(SeriesHash(pushes[0].0), &Vec::from_iter(scrapes), now);
            }
            site.conclude(now, HOUR);
        }
        let state = match site.outage(now) {
            Some(PushOutage::Late { delivered_ms, is_silent, .. }) => {
                format!("{} at {}", if is_silent { "silent" } else { "delivering" }, delivered_ms / 1000 - START)
            }
            _ => "on time".to_owned(),
        };
        if state != last {
            changes.push(format!("{second}: {state}"));
            last = state;
        }
    }
    changes
}

fn changes(targets: &[Vec<Push>]) -> Vec<String> {
    changes_of(Site::new(), 0..700, targets)
}

#[test]
fn a_site_is_late_after_its_shortest_interval_and_ten_seconds() {
    let targets = [scrapes(1, 0, 15, cut_until(400)), scrapes(2, 7, 60, cut_until(400))];
    assert_eq!(changes(&targets), ["310: silent at 295", "400: on time"]);
}

#[test]
fn a_site_is_waited_for_once_ten_regular_scrapes_have_been_seen_to_arrive() {
    assert_eq!(changes(&[scrapes(1, 0, 15, vanishing_at(130))]), [""; 0], "nine scrapes");
    assert_eq!(changes(&[scrapes(1, 0, 15, vanishing_at(140))]), ["160: silent at 145"]);
    assert_eq!(changes_of(Site::new(), 300..700, &[scrapes(1, 0, 15, vanishing_at(300))]), [""; 0], "one push");
    let irregular = (1..25).map(|it: i64| (1, it * 20 + it % 2 * 12, it * 20 + 12, false)).collect();
    assert_eq!(changes(&[irregular]), [""; 0]);
}

#[test]
fn a_site_has_delivered_up_to_the_earliest_hole() {
    let with_paused_queue = |time| if time == 335 { 455 } else { cut_until(400)(time) };
    let targets = [scrapes(1, 0, 15, cut_until(400)), scrapes(2, 5, 15, with_paused_queue)];
    assert_eq!(changes(&targets), ["315: silent at 295", "400: delivering at 320", "455: on time"]);
}

#[test]
fn a_hole_that_stays_is_given_up_after_70_seconds() {
    let restarted = |time| if (300..400).contains(&time) { NEVER } else { time };
    assert_eq!(
        changes(&[scrapes(1, 0, 10, restarted)]),
        ["310: silent at 295", "400: delivering at 290", "470: on time"]
    );
}

#[test]
fn a_longer_interval_is_learned_from_two_scrapes() {
    let mut slower = scrapes(1, 0, 15, |time| time);
    slower.retain(|(_, time, ..)| *time < 300 || time % 60 == 0);
    let found = changes_of(Site::new(), 0..990, &[slower]);
    assert_eq!(found.last().unwrap(), "420: on time");
}

#[test]
fn a_target_that_vanishes_neither_makes_its_site_late_nor_prolongs_a_later_outage() {
    let targets = [scrapes(1, 0, 15, cut_until(400)), scrapes(2, 5, 15, vanishing_at(250))];
    assert_eq!(changes(&targets), ["310: silent at 295", "400: on time"]);
}

#[test]
fn the_next_scrape_of_a_slow_target_shows_that_a_quick_one_has_only_vanished() {
    let targets = [scrapes(1, 0, 5, vanishing_at(305)), scrapes(2, 0, 60, |time| time)];
    assert_eq!(changes(&targets), ["315: silent at 300", "360: on time"]);
}

#[test]
fn a_target_that_ends_during_the_outage_leaves_no_hole() {
    let mut ending = scrapes(2, 5, 15, cut_until(400));
    ending.retain(|(_, time, ..)| *time < 350);
    ending.push((2, 350, 400, true));
    assert_eq!(changes(&[scrapes(1, 0, 15, cut_until(400)), ending]), ["315: silent at 295", "400: on time"]);
}

#[test]
fn a_site_whose_targets_have_all_ended_is_not_late() {
    let mut ending = scrapes(1, 0, 15, vanishing_at(300));
    ending.retain(|(_, time, ..)| *time < 300);
    ending.push((1, 300, 302, true));
    assert_eq!(changes(&[ending]), [""; 0]);
}

#[test]
fn the_failover_of_a_pair_leaves_no_hole() {
    let mut pair = scrapes(1, 0, 15, |time| time);
    pair.retain(|(_, time, ..)| *time < 300);
    pair.extend(scrapes(1, 314, 15, cut_until(400)));
    assert_eq!(changes(&[pair]), ["310: silent at 295", "400: on time"]);
}

#[test]
fn a_clock_that_is_ahead_does_not_hide_the_outage_of_another_sender() {
    let ahead = scrapes(2, 200, 15, |time| cut_until(400)(time - 200));
    assert_eq!(changes(&[scrapes(1, 0, 15, cut_until(400)), ahead]), ["312: silent at 295", "400: on time"]);
}

#[test]
fn a_site_whose_clock_is_behind_trails_and_gets_past_a_vanished_target() {
    let behind = |time| time + 100;
    let vanishing = |time| if time < 400 { time + 100 } else { NEVER };
    let found = changes(&[scrapes(1, 0, 10, behind), scrapes(2, 0, 10, vanishing)]);
    assert_eq!(found.last().unwrap(), "690: delivering at 590");
    assert_eq!(found.iter().filter(|change| !change.contains("delivering")).count(), 1, "{found:?}");
}

#[test]
fn a_new_ruler_continues_an_outage_with_its_holes() {
    let with_paused_queue = |time| if time == 330 { 455 } else { cut_until(400)(time) };
    let outage = PushOutage::Late { since_ms: at(300).0, delivered_ms: at(315).0, is_silent: false };
    let site = Site::restored(Some(outage), at(420));
    assert_eq!(
        changes_of(site, 420..700, &[scrapes(1, 0, 15, with_paused_queue)]),
        ["420: delivering at 315", "455: on time"]
    );
}

#[test]
fn a_new_ruler_finds_an_outage_that_began_hours_before() {
    let site = Site::restored(None, at(20_000));
    assert_eq!(changes_of(site, 20_000..20_005, &[scrapes(1, 0, 15, vanishing_at(300))]), ["20000: silent at 295"]);
}

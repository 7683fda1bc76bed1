//! Many small rings with short-lived certificates, and an outage of the centre. `make many-clusters` runs 100 of them.

use stdx::Clock;

use super::centre::{Centre, succeeded};
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::get;
use crate::pages::Pages;

const SERIES: usize = 20;

fn setting(name: &str, default: i64) -> i64 {
    std::env::var(name).map_or(default, |text| text.parse().unwrap())
}

fn now_ms() -> i64 {
    Clock::system().wall_ms()
}

fn metric(port: u16, name: &str) -> f64 {
    let (_, page) = wait_until("the scraper answers", TIMEOUT, || get(port, "/metrics"));
    page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok()).unwrap()
}

#[test]
fn rings_stay_through_renewals_and_an_outage_that_outlasts_their_certificates() {
    let count = setting("JOIN_RINGS", 3) as usize;
    let lifetime_s = setting("JOIN_LIFETIME_SECONDS", 6);
    let interval_s = (lifetime_s / 6).max(1);
    let pages = Pages::start(1, SERIES);
    let mut centre = Centre::start(lifetime_s);
    let job = format!("job_name: app, metrics_path: /0, static_configs: [{{targets: ['127.0.0.1:{}']}}]", pages.port);
    centre.write("scrape.yml", &format!("scrape_configs: [{{scrape_interval: {interval_s}s, {job}}}]"));
    let wait_for_scrapes = |centre: &Centre, after_ms: i64| {
        let scraped = format!("count(timestamp(up) > {})", after_ms / 1000 + 1);
        wait_until("all rings have delivered a scrape", 3 * TIMEOUT, || {
            (centre.value(&scraped)? == count as f64).then_some(())
        });
    };

    let began_ms = now_ms();
    let token = centre.invite(&format!("edge-* --ring-limit={count}"));
    let rings: Vec<String> = (0..count).map(|number| format!("edge-{number}")).collect();
    let _renewals: Vec<_> = rings.iter().map(|ring| centre.keep_joined(ring, &token)).collect();
    let scrapers: Vec<_> = rings.iter().map(|ring| centre.scraper(ring, "a", "")).collect();
    wait_for_scrapes(&centre, began_ms);
    let joined_ms = now_ms();
    succeeded(centre.clusters(&format!("remove --join-token={token}")));
    wait_for_scrapes(&centre, joined_ms + 2000 * lifetime_s);

    centre.kill();
    let killed_ms = now_ms();
    wait_until("all certificates have expired", 3 * TIMEOUT, || {
        (now_ms() > killed_ms + 1000 * (lifetime_s + 2)).then_some(())
    });
    centre.resume();
    let resumed_ms = now_ms();
    wait_for_scrapes(&centre, resumed_ms);
    let delivered_ms = now_ms();

    let mut all_missed = 0.0;
    // The range has whole intervals, and so a known number of scrapes.
    let due = (resumed_ms - joined_ms) / 1000 / interval_s;
    for (ring, (_, port)) in rings.iter().zip(&scrapers) {
        // A busy machine skips a scrape from time to time.
        let missed = metric(*port, "ringwood_scraper_missed_scrapes_total");
        let stored_until = |end_ms: i64| {
            let range = format!("[{}s] @ {}", due * interval_s, end_ms as f64 / 1000.0);
            centre.value(&format!("count_over_time(up{{cluster='{ring}'}}{range})")).unwrap()
        };
        // A late scrape at the end of one range is within the other.
        let stored = stored_until(resumed_ms).max(stored_until(resumed_ms - 500 * interval_s));
        assert!(
            stored + missed >= due as f64 && missed < due as f64 / 4.0,
            "{ring}: {stored} of {due} are stored, {missed} missed"
        );
        assert!(centre.read(&format!("{ring}/log")).matches("has a new certificate").count() >= 4, "{ring}");
        all_missed += missed;
    }
    wait_until("the list has all rings", TIMEOUT, || {
        let reports = centre.rings().into_iter().map(|ring| ring["lastReport"].clone());
        let current = reports.filter(|it| {
            let is_renewed =
                it["certificateExpiresMs"].as_i64() > Some(resumed_ms) && it["contactMs"].as_i64() > Some(resumed_ms);
            is_renewed && it["series"] == SERIES && it["targets"] == 1 && it["hasBacklog"] == false
        });
        (current.count() == count).then_some(())
    });
    println!("{}", succeeded(centre.clusters("list")));
    println!(
        "{count} rings joined and sent samples in {} ms, and caught up {} ms after an outage of {} ms; {all_missed} of {} scrapes missed",
        joined_ms - began_ms,
        delivered_ms - resumed_ms,
        resumed_ms - killed_ms,
        due * count as i64
    );
}

//! Notes when each site has pushed, so that the doctor can miss one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::{METRIC_NAME, TenantId};
use parking_lot::Mutex;
use proto::health::{Activity, ActivityKind, ActivityState};
use record::{PushedBatch, PushedRef};
use ring::SiteLabel;
use stdx::{Instant, event};

/// The pauses of a silent site are kept for this long.
const KEPT_FOR: Duration = Duration::from_secs(3600);
/// A request is in several reports, because one may be lost.
const REPORTED_FOR: Duration = Duration::from_secs(30);
/// A site is missed after this many of its usual pauses, and at least after this time.
const TIMEOUT_PAUSES: u32 = 4;
const LEAST_TIMEOUT: Duration = Duration::from_secs(50);
/// A shorter time between two requests is no pause: senders divide their samples.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// A site pushes regularly after this many pauses.
const REGULAR_PAUSES: u32 = 3;
/// Each report has all sites, so further ones and longer names are not followed.
const MOST_SITES: usize = 2000;
const NAME_BYTES: usize = 128;

/// The sites that have pushed to this process. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct PushingSites(Arc<Mutex<Sites>>);

#[derive(Default)]
struct Sites {
    by_name: BTreeMap<(TenantId, String), Pushes>,
    /// When it was last logged that a site is not followed.
    warned_at: Option<Instant>,
}

struct Pushes {
    last: Instant,
    /// The longest pause, which counts less with each later one.
    pause: Duration,
    pause_count: u32,
    origin: Origin,
}

/// Who has set a value of the label `cluster`. A sender adds its own only to series without one, such as `up`, which no exporter
/// labels. A later variant overrides an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    /// Its requests have no `up`, as those of OTLP. It counts as a site.
    Unknown,
    /// It came beside an `up` with another value.
    Exporter,
    /// An `up` had it.
    Sender,
}

impl PushingSites {
    /// Notes a request for the sites of its series `up`, and for that of its first series.
    pub(crate) fn note_request(&self, tenant: &TenantId, series: &PushedBatch, label: &SiteLabel, now: Instant) {
        let mut senders = BTreeSet::new();
        for site in
            series.iter().filter(|it| it.labels.get(METRIC_NAME) == Some("up")).map(|series| site_of(series, label))
        {
            if senders.insert(site) {
                self.note(tenant, site, Origin::Sender, now);
            }
        }
        if let Some(first) =
            series.iter().next().map(|series| site_of(series, label)).filter(|site| !senders.contains(site))
        {
            self.note(tenant, first, if senders.is_empty() { Origin::Unknown } else { Origin::Exporter }, now);
        }
    }

    fn note(&self, tenant: &TenantId, site: &str, origin: Origin, now: Instant) {
        let key = (tenant.clone(), site.to_owned());
        let mut sites = self.0.lock();
        let is_shown = site.len() <= NAME_BYTES && !site.contains(char::is_control);
        if !is_shown || sites.by_name.len() >= MOST_SITES && !sites.by_name.contains_key(&key) {
            return sites.warn_of(tenant, site, now);
        }
        let pushes =
            sites.by_name.entry(key).or_insert(Pushes { last: now, pause: Duration::ZERO, pause_count: 0, origin });
        pushes.origin = pushes.origin.max(origin);
        let pause = now.saturating_duration_since(pushes.last);
        if pause >= SHORTEST_PAUSE {
            *pushes = Pushes {
                last: now,
                pause: pause.max(pushes.pause.mul_f64(0.99)),
                pause_count: pushes.pause_count.saturating_add(1),
                origin: pushes.origin,
            };
        }
    }

    /// The sites that have pushed lately. A sender may move from one receiver to another, so only meta can miss one.
    pub(crate) fn activities(&self, now: Instant) -> Vec<Activity> {
        let sites = &mut self.0.lock().by_name;
        sites.retain(|_, pushes| now.saturating_duration_since(pushes.last) < KEPT_FOR);
        let activity = |((tenant, name), pushes): (&(TenantId, String), &Pushes)| {
            let idle = now.saturating_duration_since(pushes.last);
            let works =
                pushes.origin != Origin::Exporter && pushes.pause_count >= REGULAR_PAUSES && idle < REPORTED_FOR / 2;
            (idle < REPORTED_FOR).then(|| Activity {
                kind: ActivityKind::Site.into(),
                scope: tenant.as_str().to_owned(),
                name: name.clone(),
                state: if works { ActivityState::Working } else { ActivityState::Pending }.into(),
                idle_seconds: idle.as_secs(),
                timeout_seconds: LEAST_TIMEOUT.max(TIMEOUT_PAUSES * pushes.pause).as_secs(),
                error: String::new(),
            })
        };
        sites.iter().filter_map(activity).collect()
    }
}

fn site_of<'a>(series: PushedRef<'a>, label: &SiteLabel) -> &'a str {
    series.labels.get(label.as_str()).unwrap_or("")
}

impl Sites {
    fn warn_of(&mut self, tenant: &TenantId, site: &str, now: Instant) {
        if self.warned_at.is_some_and(|at| now < at + KEPT_FOR) {
            return;
        }
        self.warned_at = Some(now);
        let site: String = site.escape_debug().take(NAME_BYTES).collect();
        tracing::warn!(
            name: event::LIMIT,
            %tenant,
            site,
            "the doctor will not notice if this site stops pushing: a receiver follows {MOST_SITES} sites with printable names of \
             up to {NAME_BYTES} bytes"
        );
    }
}

#[cfg(test)]
mod tests {
    use model::Labels;

    use super::*;

    #[test]
    fn a_site_works_once_it_has_pushed_regularly() {
        let start = stdx::Clock::system().now();
        let at = |ms| start + Duration::from_millis(ms);
        let sites = PushingSites::default();
        let seen = |ms| {
            Vec::from_iter(sites.activities(at(ms)).iter().map(|it| (it.state(), it.idle_seconds, it.timeout_seconds)))
        };
        for ms in [0, 10, 20, 30, 5000, 35_000] {
            sites.note(&TenantId::default(), "east", Origin::Unknown, at(ms));
        }
        assert_eq!(seen(36_000), [(ActivityState::Pending, 1, 120)]);
        sites.note(&TenantId::default(), "east", Origin::Unknown, at(65_000));
        assert_eq!(seen(67_000), [(ActivityState::Working, 2, 120)]);
        assert_eq!(seen(85_000), [(ActivityState::Pending, 20, 120)]);
        assert_eq!(seen(125_000), []);
    }

    #[test]
    fn a_site_beyond_the_limit_is_logged_once_an_hour() {
        let start = stdx::Clock::system().now();
        let sites = PushingSites::default();
        let warned_after = |site: &str, now| {
            sites.note(&TenantId::default(), site, Origin::Unknown, now);
            sites.0.lock().warned_at
        };
        for number in (0..MOST_SITES).chain([0]) {
            assert_eq!(warned_after(&number.to_string(), start), None);
        }
        assert_eq!(warned_after("further", start), Some(start));
        assert_eq!(warned_after("further", start + KEPT_FOR / 2), Some(start));
        assert_eq!(warned_after("further", start + KEPT_FOR), Some(start + KEPT_FOR));
    }

    #[test]
    fn the_own_label_of_an_exporter_is_no_site() {
        let requests: [&[(&str, &str)]; 5] = [
            &[("pg_size", "orders-db"), ("up", "eu")],
            &[("pg_size", "orders-db")],
            &[("without_up", "otlp")],
            // A proxy mixes the series of its senders.
            &[("up", "us")],
            &[("load", "us"), ("up", "eu")],
        ];
        let sites = PushingSites::default();
        let mut now = stdx::Clock::system().now();
        for request in requests.repeat(4) {
            now += SHORTEST_PAUSE;
            let mut series = PushedBatch::default();
            for &(metric, site) in request {
                series.begin(Labels::from_pairs([(METRIC_NAME, metric), ("cluster", site)]).borrowed());
            }
            sites.note_request(&TenantId::default(), &series, &SiteLabel::default(), now);
        }
        let working = sites.activities(now).into_iter().filter(|it| it.state() == ActivityState::Working);
        assert_eq!(Vec::from_iter(working.map(|it| it.name)), ["eu", "otlp", "us"]);
    }
}

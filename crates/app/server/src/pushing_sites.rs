//! Notes when each site has pushed, so that the doctor can miss one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::TenantId;
use parking_lot::Mutex;
use proto::health::PushingSite;
use stdx::Instant;

/// A silent site is expected for this long.
const EXPECTED_FOR: Duration = Duration::from_secs(3600);
/// A shorter time between two requests is no pause: senders divide their samples.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// A site pushes regularly after this many pauses.
const REGULAR_PAUSES: u32 = 3;
/// Each report has all sites, so further ones and longer names are not followed.
const MOST_SITES: usize = 2000;
const NAME_BYTES: usize = 128;

/// The sites that have pushed to this process. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct PushingSites(Arc<Mutex<BTreeMap<(TenantId, String), Pushes>>>);

struct Pushes {
    last: Instant,
    /// The longest pause, which counts less with each later one.
    pause: Duration,
    pause_count: u32,
}

impl PushingSites {
    /// Notes a request of a site.
    pub(crate) fn note(&self, tenant: &TenantId, site: &str, now: Instant) {
        let key = (tenant.clone(), site.to_owned());
        let mut sites = self.0.lock();
        if site.len() > NAME_BYTES || sites.len() >= MOST_SITES && !sites.contains_key(&key) {
            return;
        }
        let pushes = sites.entry(key).or_insert(Pushes { last: now, pause: Duration::ZERO, pause_count: 0 });
        let pause = now.saturating_duration_since(pushes.last);
        if pause >= SHORTEST_PAUSE {
            *pushes = Pushes {
                last: now,
                pause: pause.max(pushes.pause.mul_f64(0.99)),
                pause_count: pushes.pause_count.saturating_add(1),
            };
        }
    }

    pub(crate) fn report(&self, now: Instant) -> Vec<PushingSite> {
        let mut sites = self.0.lock();
        sites.retain(|_, pushes| now.saturating_duration_since(pushes.last) < EXPECTED_FOR);
        let to_proto = |((tenant, name), pushes): (&(TenantId, String), &Pushes)| PushingSite {
            tenant: tenant.as_str().to_owned(),
            name: name.clone(),
            silent_seconds: now.saturating_duration_since(pushes.last).as_secs(),
            pause_seconds: (pushes.pause_count >= REGULAR_PAUSES).then_some(pushes.pause.as_secs()),
        };
        sites.iter().map(to_proto).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_has_a_usual_pause_once_it_has_pushed_regularly_and_is_forgotten_later() {
        let start = stdx::Clock::system().now();
        let at = |ms| start + Duration::from_millis(ms);
        let sites = PushingSites::default();
        let seen = |ms| Vec::from_iter(sites.report(at(ms)).iter().map(|it| (it.silent_seconds, it.pause_seconds)));
        for ms in [0, 10, 20, 30, 5000, 20_000] {
            sites.note(&TenantId::default(), "east", at(ms));
        }
        assert_eq!(seen(21_000), [(1, None)]);
        sites.note(&TenantId::default(), "east", at(25_000));
        assert_eq!(seen(125_000), [(100, Some(14))]);
        assert_eq!(seen(3_625_000), []);
    }
}

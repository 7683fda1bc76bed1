//! Two rulers of a tenant and an Alertmanager. The rulers are killed in turn and a group is renamed, while the cluster has faults of its
//! own. Afterwards every tick must be recorded, and alerts that always fire must never have been resolved or begun again.

mod fleet;
mod generated;
pub(crate) mod process;
mod site_model;
mod sites;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{anyhow, bail};
use engine::EngineOptions;
use model::{Matcher, TenantId, TimeRange};
use ruler::Ruler;
use rules::Context;
use serde_json::Value;
use series::Consistency;
use shared_state::{Listing, SharedState, Space};
use stdx::{CpuPool, Instant};

pub use self::generated::{RuleFaults, simulate_rules};
use self::process::{Alertmanager, INTERVAL, config, parse, start};
pub use self::sites::simulate_sites;
use crate::simulation::Shared;
use crate::{Event, Outsider};

/// The second rule reads the result of the first one.
const RULES: &str = "groups: [{name: g, rules: [
    {record: first, expr: vector(time())}, {record: second, expr: first or absent_metric}, {alert: Always, expr: vector(1)}]},
    {name: NAME, rules: [{alert: Renamed, expr: vector(1)}]}]";
/// The alerts of these rules.
const ALERTS: [&str; 2] = ["Always", "Renamed"];
/// Their rulers have the same rules.
pub(crate) const TENANTS: [&str; 2] = ["rules", "other-rules"];
/// The longest time between two kills.
const LONGEST_LIFE: Duration = Duration::from_secs(20);
/// How long making up for missed ticks may take in a healthy cluster.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(60);

pub(crate) struct Rulers {
    shared: Shared,
    tenant: TenantId,
    alertmanager: Arc<Alertmanager>,
    running: Vec<(Outsider, Ruler)>,
    /// How often the group was renamed.
    renames: u32,
    /// A time at which all alerts had been saved.
    saved_ms: Option<i64>,
}

impl Rulers {
    /// Starts the rulers, and replaces the older one again and again until a time.
    pub(crate) async fn run_until(shared: &Shared, tenant: &str, until: Instant) -> Self {
        let tenant = TenantId::new(tenant).unwrap();
        let alertmanager = Alertmanager::new(&shared.clock);
        let mut rulers =
            Self { shared: shared.clone(), tenant, alertmanager, running: Vec::new(), renames: 0, saved_ms: None };
        rulers.start(0);
        for number in 1.. {
            rulers.start(number);
            shared.clock.sleep(shared.rng.duration(Duration::ZERO, LONGEST_LIFE)).await;
            if shared.clock.now() >= until {
                break;
            }
            shared.trace.note(format!("ruler {} is killed", number - 1));
            shared.world.coverage.note(Event::RulerKilled);
            rulers.running.remove(0).0.stop().await;
            rulers.note_saved().await;
            if shared.rng.below(2) == 0 {
                shared.world.coverage.note(Event::GroupRenamed);
                rulers.renames += 1;
                rulers.running.iter().for_each(|(_, ruler)| rulers.load(ruler));
            }
        }
        rulers
    }

    fn start(&mut self, number: u64) {
        let world = &self.shared.world;
        let (process, ruler) =
            start(world, world.outsider(), config(number, &self.tenant), EngineOptions::default(), &self.alertmanager);
        self.load(&ruler);
        self.running.push((process, ruler));
    }

    fn load(&self, ruler: &Ruler) {
        let groups = parse(&RULES.replace("NAME", &format!("r{}", self.renames)));
        ruler.apply(&self.tenant, groups, Context::default(), &[]);
    }

    async fn note_saved(&mut self) {
        let Shared { outsider, clock, .. } = &self.shared;
        let state = SharedState::new(Arc::new(outsider.client.clone()), CpuPool::inline(), clock.clone());
        let state = state.with_limit(Duration::from_millis(100));
        let mut listing = Listing::default();
        if state.list(Space::Alerts, Some(&self.tenant), &mut listing).await.is_ok()
            && listing.versions.len() == ALERTS.len()
        {
            self.saved_ms.get_or_insert(clock.wall_ms());
        }
    }

    /// Checks the results and the alerts, and stops the rulers.
    pub(crate) async fn finish(self) {
        let shared = &self.shared;
        let until = shared.clock.now() + CATCH_UP_LIMIT;
        let end_ms = shared.clock.wall_ms();
        while !shared.is_over()
            && let Err(fault) = self.check_results(end_ms).await
        {
            if shared.clock.now() > until {
                shared.violated(stdx::error_chain(fault.as_ref()));
            }
            shared.clock.sleep(Duration::from_secs(1)).await;
        }
        let mut alerts: Vec<Value> = self.alertmanager.take().into_iter().map(|(_, alert)| alert).collect();
        alerts.retain(|alert| ALERTS.iter().any(|name| alert["labels"]["alertname"] == *name));
        // A firing alert ends four resend delays ahead, which is on another day.
        let day = |time: &Value| time.as_str().map(|time| time[..10].to_owned());
        if alerts.is_empty() || alerts.iter().any(|alert| day(&alert["startsAt"]) == day(&alert["endsAt"])) {
            shared.violated(format!("an alert that always fires was not sent, or was resolved: {alerts:?}"));
        }
        let rules = self.running.iter().flat_map(|(_, ruler)| ruler.groups(&self.tenant)).flat_map(|group| group.rules);
        for alert in rules.flat_map(|rule| rule.alerts) {
            if self.saved_ms.is_some_and(|saved_ms| alert.active_at_ms > saved_ms) {
                shared.violated(format!("{} began again at {}, after it was saved", alert.labels, alert.active_at_ms));
            }
        }
        for (process, _ruler) in self.running {
            process.stop().await;
        }
    }

    /// Checks that both recording rules have their time as the result of each tick, from the first finished one up to `end_ms`.
    async fn check_results(&self, end_ms: i64) -> anyhow::Result<()> {
        let read = async |metric| {
            let matcher = Matcher::equal("__name__", metric);
            let read =
                self.shared.outsider.read_tenant(&self.tenant, matcher, TimeRange::ALL, Consistency::Strong).await;
            // The group with these rules has the first name.
            let series = read?.into_iter().next();
            series.map(|(_, samples)| samples).ok_or_else(|| anyhow!("{metric} was never recorded"))
        };
        let first_ms = read("RULE_GROUP_EVALUATED").await?[0].0;
        for metric in ["first", "second"] {
            let samples = read(metric).await?;
            for time in (first_ms..end_ms).step_by(INTERVAL.as_millis() as usize) {
                let value = samples.iter().find(|(other, _)| *other == time).map(|(_, value)| *value);
                if value != Some(time as f64 / 1000.0) {
                    bail!("the rule {metric} has {value:?} at {time}");
                }
            }
        }
        Ok(())
    }
}

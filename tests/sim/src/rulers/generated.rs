//! A site whose rules, senders and faults are generated from a seed. What the rulers send to Alertmanager is judged by the oracle of
//! each rule's class: docs/internals/testing.md.
//!
//! All times are in ms since the start of the run.

mod agent;
mod alert_state;
mod dice;
mod generator;
mod memory;
mod on_time;
mod page;
mod plan;
mod prometheus;
mod rule_set;
mod run;
mod sent;
mod timeline;
mod waiting;

use self::dice::Dice;
use self::on_time::OnTime;
use self::plan::Plan;
use self::prometheus::Prometheus;
use self::rule_set::{Class, RuleSet};
use self::run::Observed;
use super::fleet::{Fleet, Storage};
use crate::time::block_on;
use crate::{Coverage, RunOutcome, Trace, logs};

/// The faults of a run with generated rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleFaults {
    /// Those of its seed.
    All,
    /// Only wrong clocks. Such a run tests the oracles.
    None,
}

/// Runs a site with the rules of a seed. If it fails, its one violation has the rules, the faults, and each rule's first difference.
pub fn simulate_rules(seed: u64, faults: RuleFaults) -> RunOutcome {
    let dice = Dice::new(seed);
    let mut plan = Plan::generate(&dice);
    let rules = generator::generate(&dice, &Dice::new(!seed), &plan);
    if faults == RuleFaults::None {
        plan.link_faults.clear();
        plan.ruler_faults.clear();
    }
    block_on(seed, async {
        let fleet = Fleet::start(seed, Storage::Minimal).await;
        let (trace, coverage) = (Trace::new(fleet.world.clock.clone()), Coverage::default());
        logs::set_trace(Some(trace.clone()));
        let observed = run::run(fleet, &plan, &rules, &dice).await;
        logs::set_trace(None);
        observed.timeline.count_faults(&coverage);
        let differences = judge(&rules, &observed, &coverage).await;
        let setting = format!("{rules}{plan}{}", observed.timeline);
        trace.note(format!("the run has ended\n{setting}{}{}", observed.stored, observed.sent));
        let violations = if differences.is_empty() { Vec::new() } else { vec![setting + &differences.join("\n")] };
        RunOutcome { violations, coverage, trace }
    })
}

async fn judge(rules: &RuleSet, observed: &Observed<'_>, coverage: &Coverage) -> Vec<String> {
    let Observed { timeline, stored, sent } = observed;
    let mut prometheus = Prometheus::new(rules, timeline, stored, coverage);
    let mut differences = Vec::new();
    for rule in &rules.rules {
        let outcomes = match (rule.alert, rule.class) {
            (None, _) => vec![prometheus.record(rule).await],
            (Some(durations), Class::Waits) => {
                let (expected, of_series) = prometheus.alert(rule, durations).await;
                vec![waiting::check(rule, &expected, sent, timeline, coverage), of_series]
            }
            (Some(durations), _) => {
                let (undivided, filled) = (stored.of_rule(&rule.twin_name()), prometheus.conditions(rule).await);
                vec![OnTime { rules, rule, durations, undivided, filled, timeline, coverage }.check(sent)]
            }
        };
        let errors = outcomes.into_iter().filter_map(Result::err);
        differences.extend(errors.map(|error| format!("wrong: {} ({:?}): {error:#}", rule.name, rule.class)));
    }
    differences
}

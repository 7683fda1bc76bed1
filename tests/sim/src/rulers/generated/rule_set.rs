//! Generated rules, with what is known about them by construction, and the groups that rulers get for them.

use std::collections::BTreeSet;
use std::fmt;

use model::Labels;
use rules::Group;

use super::alert_state::Durations;
use super::plan::{RULERS_START_MS, SITE, Sender};
use crate::rulers::fleet::START_MS;
use crate::rulers::process::parse;

/// Begins the name of each recording.
pub(super) const RECORDED: &str = "rec:";

pub(super) struct RuleSet {
    pub(super) schedules: Vec<Schedule>,
    /// Each reads only earlier ones. Groups may read each other.
    pub(super) rules: Vec<Rule>,
}

/// The settings of a group, and of its undivided twin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Schedule {
    pub(super) number: i64,
    /// Whether the group is one of the ring's own.
    pub(super) is_own: bool,
    pub(super) interval_ms: i64,
    pub(super) phase_ms: i64,
    pub(super) offset_ms: i64,
}

/// What a rule does while the site is late.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    Waits,
    /// It is on time once the other sender is found.
    OtherSender,
    /// It is on time from the start of an outage, as for an alert about the silence of the site.
    Silence,
}

/// The writer of some series.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    Scraped(Sender),
    Rule(String),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Expression {
    pub(super) text: String,
    /// What its selectors match. The other fields also count what it reads through recordings.
    pub(super) inputs: BTreeSet<Source>,
    pub(super) senders: BTreeSet<Sender>,
    /// How long it has results after the last scrape.
    pub(super) reach_ms: i64,
    /// How far its ranges and offsets over recorded series go back.
    pub(super) past_ms: i64,
    /// Whether its values fall while samples run out.
    pub(super) is_falling: bool,
    pub(super) reads_alerts: bool,
}

pub(super) struct Rule {
    pub(super) name: String,
    pub(super) expression: Expression,
    pub(super) alert: Option<Durations>,
    pub(super) class: Class,
    pub(super) schedule: Schedule,
    /// Whether it mixes sites, or shares a recording with a rule of its group that does.
    pub(super) is_undivided: bool,
    /// Whether an annotation gives the alert its class.
    pub(super) has_class_annotation: bool,
    /// The longest time that a sample takes to reach it: the interval and the offset of each group on the way.
    pub(super) chain_ms: i64,
    /// The groups that its group reads, also through others. Its replay waits for them.
    pub(super) awaited: Vec<Schedule>,
    /// Whether some of these read each other.
    pub(super) awaits_cycle: bool,
}

impl RuleSet {
    pub(super) fn named(&self, name: &str) -> &Rule {
        self.rules.iter().find(|rule| rule.name == name).unwrap()
    }

    /// The groups that one reads, also through others. They include itself only if it is in a cycle.
    pub(super) fn read_by(&self, schedule: Schedule) -> Vec<Schedule> {
        let (mut found, mut next) = (Vec::new(), vec![schedule]);
        while let Some(reader) = next.pop() {
            let readers = || self.rules.iter().filter(|rule| rule.schedule == reader && !rule.is_undivided);
            for input in self.rules.iter().filter(|input| input.schedule != reader) {
                if !found.contains(&input.schedule)
                    && readers().any(|it| it.expression.inputs.contains(&input.source()))
                {
                    found.push(input.schedule);
                    next.push(input.schedule);
                }
            }
        }
        found
    }

    /// Each rule that is on time has a twin in an undivided group with the same ticks. Twins read only twins and scraped series. That
    /// of an alert records its condition.
    pub(super) fn groups(&self) -> Vec<Group> {
        let mut groups = Vec::new();
        for schedule in &self.schedules {
            let rules = || self.rules.iter().filter(|rule| rule.schedule == *schedule);
            let scope = Labels::from_pairs(schedule.is_own.then_some(("cluster", SITE)));
            groups.extend(
                schedule.group("group", rules().map(Rule::to_string).collect()).map(|group| group.within(&scope)),
            );
            let twins = rules().filter(|rule| rule.class != Class::Waits).map(Rule::twin);
            // A group with a limit is not divided.
            groups.extend(schedule.group("undivided", twins.collect()).map(|group| Group { limit: 1_000, ..group }));
        }
        groups
    }
}

impl fmt::Display for RuleSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for schedule in &self.schedules {
            writeln!(f, "{schedule:?}")?;
            for rule in self.rules.iter().filter(|rule| rule.schedule == *schedule) {
                writeln!(f, "  {rule} # {:?}{}", rule.class, if rule.is_undivided { ", undivided" } else { "" })?;
            }
        }
        Ok(())
    }
}

impl Schedule {
    pub(super) fn ticks(self, end_ms: i64) -> impl Iterator<Item = i64> {
        let first_ms = RULERS_START_MS - (RULERS_START_MS - self.phase_ms).rem_euclid(self.interval_ms);
        (first_ms..end_ms).step_by(self.interval_ms as usize)
    }

    fn group(self, prefix: &str, rules: Vec<String>) -> Option<Group> {
        if rules.is_empty() {
            return None;
        }
        let Self { number, interval_ms, phase_ms, offset_ms, .. } = self;
        let rules = rules.join(", ");
        let text =
            format!("groups: [{{name: g, interval: {interval_ms}ms, query_offset: {offset_ms}ms, rules: [{rules}]}}]");
        let mut group = parse(&text).remove(0);
        // The phase of a group is a hash of its name.
        for attempt in 0_u64.. {
            group.name = format!("{prefix}-{number}-{attempt}");
            if group.phase().as_millis() as i64 == (START_MS + phase_ms) % interval_ms {
                break;
            }
        }
        Some(group)
    }
}

impl Rule {
    pub(super) fn source(&self) -> Source {
        Source::Rule(self.name.clone())
    }

    /// The selector of a recording's results.
    pub(super) fn selector(&self) -> Expression {
        Expression { text: self.name.clone(), inputs: [self.source()].into(), ..self.expression.clone() }
    }

    pub(super) fn twin_name(&self) -> String {
        format!("twin:{}", self.name)
    }

    fn twin(&self) -> String {
        let text = self.expression.text.replace(RECORDED, &format!("twin:{RECORDED}"));
        format!("{{record: '{}', expr: '{text}'}}", self.twin_name())
    }
}

/// The rule as YAML.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, text) = (&self.name, &self.expression.text);
        match self.alert {
            None => write!(f, "{{record: '{name}', expr: '{text}'}}"),
            Some(Durations { hold_ms, keep_ms }) => {
                write!(f, "{{alert: {name}, expr: '{text}', for: {hold_ms}ms, keep_firing_for: {keep_ms}ms")?;
                if self.has_class_annotation {
                    let class = if self.class == Class::Waits { "waits" } else { "on_time" };
                    write!(f, ", annotations: {{ringwood_class: {class}}}")?;
                }
                f.write_str("}")
            }
        }
    }
}

//! Generates rules. The class of each follows from how it is built, so the ruler's classification is tested too.

use std::collections::BTreeMap;

use super::alert_state::Durations;
use super::dice::Dice;
use super::page::THRESHOLD;
use super::plan::{Plan, SITE, Sender, SiteKind};
use super::rule_set::{Class, Expression, RECORDED, Rule, RuleSet, Schedule, Source};
use crate::rulers::fleet::START_MS;

/// Intervals and query offsets are multiples of this, and each group has its own second in it. So no two groups race.
const GRID_MS: i64 = 4_000;
const RING: &[Sender] = &[Sender::Ring];
const BOTH: &[Sender] = &[Sender::Ring, Sender::Other];

struct Generator<'a> {
    dice: &'a Dice,
    plan: &'a Plan,
    set: RuleSet,
    /// Selectors of the recordings that further rules may read.
    recorded: Vec<Expression>,
}

/// `second_dice` decides about the alerts that silence would start falsely. So these alerts change neither the other rules of a seed
/// nor its scraped values, on which the tests of the seeds that have failed before rely.
pub(super) fn generate(dice: &Dice, second_dice: &Dice, plan: &Plan) -> RuleSet {
    let first_second = dice.between(0, 3);
    let schedule = |number| {
        let steps = dice.pick(&[1, 1, 2, 2, 3]);
        Schedule {
            number,
            is_own: number == 2 && plan.site != SiteKind::Pushing,
            interval_ms: steps * GRID_MS,
            phase_ms: dice.between(0, steps - 1) * GRID_MS + (first_second + number) % 4 * 1_000 + 300,
            offset_ms: if dice.one_in(6) { dice.between(1, 3) * GRID_MS } else { 0 },
        }
    };
    let set = RuleSet { schedules: (0..dice.between(3, 4)).map(schedule).collect(), rules: Vec::new() };
    let mut generator = Generator { dice, plan, set, recorded: Vec::new() };
    generator.add_alert_on_values(RING);
    generator.add_alert_on_silence();
    if dice.one_in(2) {
        generator.add_combining_rule();
    }
    if plan.other.is_some() {
        generator.add_alert_on_values(dice.pick(&[BOTH, &[Sender::Other]]));
        generator.record(wrap("sum by (cluster) ($)", generator.scraped(BOTH)));
    } else {
        generator.add_alert_on_values(RING);
    }
    if dice.one_in(3) {
        generator.add_reader_of_alerts();
    } else {
        generator.add_alert_on_values(RING);
    }
    if dice.one_in(2) {
        generator.add_undivided_neighbours();
    }
    if dice.one_in(3) {
        generator.override_class();
    }
    generator.dice = second_dice;
    generator.add_alert_on_low_rate();
    generator.add_alert_on_last_success();
    spread_classes(&mut generator.set.rules);
    note_awaited_groups(&mut generator.set);
    generator.set
}

impl Generator<'_> {
    /// Adds an alert that silence can't start.
    fn add_alert_on_values(&mut self, senders: &[Sender]) {
        let input = self.chain(senders);
        let condition = match self.dice.between(0, 6) {
            0 if !input.is_falling => wrap(&format!("sum by (cluster, id) ($) < {THRESHOLD}"), input),
            1 if !input.is_falling => join(wrap("$ + 0.0137", input.clone()), ">", self.offset(input)),
            2 if !input.is_falling => {
                // The left side does not outlive the right one.
                let left =
                    if input.reach_ms >= self.plan.lookback_ms() { self.scraped(senders) } else { input.clone() };
                join(left, "unless on (cluster, id)", is_high(input))
            }
            3 | 4 => is_high(self.over_time(input)),
            _ => is_high(input),
        };
        self.alert(condition, if senders == RING { Class::Waits } else { Class::OtherSender });
    }

    /// Adds an alert like `rate(orders[5m]) < 5`. The rate of a level is zero while the level is steady.
    fn add_alert_on_low_rate(&mut self) {
        let rate = self.range("rate", self.dice.between(10, 30) * 1_000, self.scraped(RING));
        self.add_alert_that_silence_would_start("$ < 0.0537", wrap("sum by (cluster, id) ($)", rate));
    }

    /// Adds an alert like `time() - last_success > 60`. The level stands for a time within the run.
    fn add_alert_on_last_success(&mut self) {
        let last_success = wrap(&format!("({} + 20 * $)", START_MS / 1_000), self.scraped(RING));
        self.add_alert_that_silence_would_start("time() - $ > 3", last_success);
    }

    /// The alert asks about values, so it waits even in a central group, and so does a recording of its input.
    fn add_alert_that_silence_would_start(&mut self, pattern: &str, mut input: Expression) {
        let schedule = self.schedule(|it| !it.is_own);
        if self.dice.one_in(3) {
            input = self.add(input, None, Class::Waits, schedule).selector();
        }
        self.add(wrap(pattern, input), Some(self.durations()), Class::Waits, schedule);
    }

    fn add_alert_on_silence(&mut self) {
        let scraped = self.scraped(RING);
        let condition = match self.dice.between(0, 6) {
            0 => return self.add_alert_on_age(),
            1 => {
                let input = self.maybe_record(scraped);
                let count = self.range("count_over_time", 24_000, input);
                wrap(&format!("$ < {}", self.dice.pick(&[2, 3, 6])), self.maybe_record(count))
            }
            2 => return self.add_undivided_alert(),
            _ => {
                let seen = if self.dice.one_in(2) { self.chain(RING) } else { self.maybe_record(scraped.clone()) };
                let known =
                    self.range("present_over_time", seen.reach_ms + self.dice.pick(&[90_000, 300_000]), scraped);
                let known = if self.dice.one_in(4) { known } else { self.record(known) };
                join(known, "unless on (cluster, id)", seen)
            }
        };
        self.alert(condition, Class::Silence);
    }

    /// Silence starts it only if its `for` ends before the last sample leaves the lookback.
    fn add_alert_on_age(&mut self) {
        let age_s = 9 + self.plan.behind_ms() / 1_000;
        let condition = wrap(&format!("time() - timestamp($) > {age_s}"), self.scraped(RING));
        let (schedule, durations) = (self.schedule_for(&condition), self.durations());
        let waits = schedule.is_own || age_s * 1_000 + durations.hold_ms >= self.plan.lookback_ms();
        self.add(condition, Some(durations), if waits { Class::Waits } else { Class::Silence }, schedule);
    }

    fn add_undivided_alert(&mut self) {
        let seen = self.record(self.scraped(RING));
        // In the group of its input, it would keep that recording from being divided.
        let taken = self.set.rules.last().unwrap().schedule;
        let schedule = self.schedule(|it| !it.is_own && *it != taken);
        let condition = wrap(&format!("absent(${{cluster=\"{SITE}\"}})"), seen);
        self.add(condition, Some(self.durations()), Class::Silence, schedule).is_undivided = true;
    }

    /// Adds an alert that mixes sites to a central group, and sometimes a recording that has to stay undivided with the alert.
    fn add_undivided_neighbours(&mut self) {
        let schedule = self.schedule(|it| !it.is_own);
        let mut input = is_high(self.scraped(RING));
        let condition = if self.dice.one_in(2) {
            let recording = self.add(input, None, Class::Silence, schedule);
            recording.is_undivided = true;
            input = recording.selector();
            format!("absent(${{cluster=\"{SITE}\"}})")
        } else {
            format!("absent(level{{cluster=\"{SITE}\", job=\"{}\"}})", Sender::Ring.name())
        };
        self.add(wrap(&condition, input), Some(self.durations()), Class::Silence, schedule).is_undivided = true;
    }

    /// Adds a rule that combines other input with a recording of the last alert, if that alert reads one.
    fn add_combining_rule(&mut self) {
        let rules = &self.set.rules;
        let inputs = &rules.last().unwrap().expression.inputs;
        let read: Vec<_> = rules.iter().filter(|it| inputs.contains(&it.source())).map(Rule::selector).collect();
        if read.is_empty() {
            return;
        }
        let half = wrap("$ / 2", self.dice.pick(&read.iter().collect::<Vec<_>>()).clone());
        let mean = join(half, "+ on (cluster, id)", wrap("$ / 2", self.chain(RING)));
        let condition = is_high(self.maybe_record(mean));
        self.alert(condition, Class::Waits);
    }

    /// Gives an alert on the ring's series the opposite class by an annotation.
    fn override_class(&mut self) {
        let can_change = |it: &Rule| {
            it.alert.is_some()
                && !it.is_undivided
                && !it.expression.reads_alerts
                && it.expression.senders.iter().eq(RING)
        };
        let rules = &mut self.set.rules;
        let at = self.dice.pick(&(0..rules.len()).filter(|at| can_change(&rules[*at])).collect::<Vec<_>>());
        rules[at].class = if rules[at].class == Class::Waits { Class::Silence } else { Class::Waits };
        rules[at].has_class_annotation = true;
    }

    fn add_reader_of_alerts(&mut self) {
        let alerts: Vec<&Rule> = self.set.rules.iter().filter(|it| it.alert.is_some() && !it.is_undivided).collect();
        let read = self.dice.pick(&alerts);
        let text = format!("count by (cluster, id) (ALERTS{{alertname=\"{}\", alertstate=\"firing\"}})", read.name);
        let count = Expression { text, inputs: [read.source()].into(), reads_alerts: true, ..read.expression.clone() };
        let condition = wrap("$ > 0", self.maybe_record(count));
        self.alert(condition, Class::Waits);
    }

    /// Adds up to two recordings on top of scraped or recorded series of these senders. Returns a selector of the result.
    fn chain(&mut self, senders: &[Sender]) -> Expression {
        let mut input = self.selector(senders);
        for _ in 0..self.dice.pick(&[0, 1, 1, 2]) {
            let expression = match self.dice.between(0, 6) {
                0 => wrap("max by (cluster, id) ($)", input),
                1 => self.offset(input),
                2 => is_high(input),
                3 => {
                    let lowest = wrap("min by (cluster) ($) / 4", self.selector(senders));
                    join(input, "+ on (cluster) group_left ()", lowest)
                }
                _ => self.over_time(input),
            };
            input = self.record(expression);
            self.recorded.push(input.clone());
        }
        input
    }

    fn selector(&self, senders: &[Sender]) -> Expression {
        let is_usable = |it: &&Expression| it.senders.iter().eq(senders) && it.past_ms == 0;
        let recorded: Vec<_> = self.recorded.iter().filter(is_usable).collect();
        if !recorded.is_empty() && self.dice.one_in(3) {
            self.dice.pick(&recorded).clone()
        } else {
            self.scraped(senders)
        }
    }

    /// Both senders have the same metric, so only the whole selector tells them apart.
    fn scraped(&self, senders: &[Sender]) -> Expression {
        Expression {
            text: if let [only] = senders { format!("level{{job=\"{}\"}}", only.name()) } else { "level".to_owned() },
            inputs: senders.iter().copied().map(Source::Scraped).collect(),
            senders: senders.iter().copied().collect(),
            reach_ms: self.plan.lookback_ms(),
            ..Expression::default()
        }
    }

    fn over_time(&self, selector: Expression) -> Expression {
        let function = self.dice.pick(&["max_over_time", "min_over_time", "avg_over_time", "sum_over_time"]);
        let result = self.range(function, self.dice.between(10, 22) * 1_000, selector);
        if function == "sum_over_time" { Expression { is_falling: true, ..wrap("$ / 4", result) } } else { result }
    }

    fn range(&self, function: &str, range_ms: i64, selector: Expression) -> Expression {
        let (range_ms, reach_ms, past_ms) = if is_recorded(&selector) {
            (range_ms, selector.reach_ms + range_ms, selector.past_ms + range_ms)
        } else {
            (range_ms + self.plan.behind_ms(), range_ms + self.plan.behind_ms(), 0)
        };
        Expression { reach_ms, past_ms, ..wrap(&format!("{function}($[{range_ms}ms])"), selector) }
    }

    fn offset(&self, selector: Expression) -> Expression {
        let offset_ms = self.dice.between(4, 14) * 1_000;
        let past_ms = if is_recorded(&selector) { selector.past_ms + offset_ms } else { 0 };
        let reach_ms = selector.reach_ms + offset_ms;
        Expression { reach_ms, past_ms, ..wrap(&format!("$ offset {offset_ms}ms"), selector) }
    }

    fn maybe_record(&mut self, expression: Expression) -> Expression {
        if self.dice.one_in(2) { self.record(expression) } else { expression }
    }

    /// Adds a recording, and returns its selector.
    fn record(&mut self, expression: Expression) -> Expression {
        let waits = expression.reads_alerts || expression.senders.contains(&Sender::Ring);
        let schedule = self.schedule_for(&expression);
        self.add(expression, None, if waits { Class::Waits } else { Class::OtherSender }, schedule).selector()
    }

    /// Adds an alert that has this class unless it becomes one of the ring's own.
    fn alert(&mut self, condition: Expression, class: Class) {
        let schedule = self.schedule_for(&condition);
        self.add(condition, Some(self.durations()), if schedule.is_own { Class::Waits } else { class }, schedule);
    }

    fn durations(&self) -> Durations {
        Durations {
            hold_ms: self.dice.pick(&[0, 0, 6_000, 12_000, 22_000]),
            keep_ms: self.dice.pick(&[0, 0, 0, 6_000, 14_000]),
        }
    }

    /// The ring's own rules read only its series.
    fn schedule_for(&self, expression: &Expression) -> Schedule {
        self.schedule(|it| !it.is_own || !expression.senders.contains(&Sender::Other))
    }

    fn schedule(&self, is_allowed: impl Fn(&Schedule) -> bool) -> Schedule {
        self.dice.pick(&self.set.schedules.iter().copied().filter(is_allowed).collect::<Vec<_>>())
    }

    fn add(&mut self, expression: Expression, alert: Option<Durations>, class: Class, schedule: Schedule) -> &mut Rule {
        let rules = &mut self.set.rules;
        let name = format!("{}{}", if alert.is_some() { "Alert" } else { RECORDED }, rules.len());
        let own_ms = schedule.interval_ms + schedule.offset_ms;
        let inputs = rules.iter().filter(|rule| expression.inputs.contains(&rule.source()));
        let chains_ms = inputs.map(|input| input.chain_ms + if input.schedule == schedule { 0 } else { own_ms });
        let chain_ms = chains_ms.max().unwrap_or(own_ms);
        rules.push(Rule {
            name,
            expression,
            alert,
            class,
            schedule,
            is_undivided: false,
            has_class_annotation: false,
            chain_ms,
            awaited: Vec::new(),
            awaits_cycle: false,
        });
        rules.last_mut().unwrap()
    }
}

/// Passes the classes on in both directions until none changes.
fn spread_classes(rules: &mut [Rule]) {
    loop {
        let before: Vec<Class> = rules.iter().map(|rule| rule.class).collect();
        pass_classes_to_inputs(rules);
        pass_classes_to_readers(rules);
        if rules.iter().map(|rule| rule.class).eq(before) {
            return;
        }
    }
}

/// A rule is on time if it combines other input with a recording that has stored results without the ring's samples.
fn pass_classes_to_readers(rules: &mut [Rule]) {
    // For each recording, the class that it passes on: its own, or that of an input.
    let mut passed: BTreeMap<Source, Class> = BTreeMap::new();
    for rule in rules.iter_mut().filter(|rule| rule.expression.senders.contains(&Sender::Ring)) {
        let inputs = &rule.expression.inputs;
        let of_inputs = inputs.iter().filter_map(|input| passed.get(input).copied()).max().unwrap_or(Class::Waits);
        let is_own_alert = rule.alert.is_some() && rule.schedule.is_own;
        let has_fixed_class = rule.has_class_annotation || rule.expression.reads_alerts || is_own_alert;
        if inputs.len() > 1 && !has_fixed_class {
            rule.class = rule.class.max(of_inputs);
        }
        if rule.alert.is_none() {
            passed.insert(rule.source(), rule.class.max(of_inputs));
        }
    }
}

/// A recording is on time if one of its readers is.
fn pass_classes_to_inputs(mut rules: &mut [Rule]) {
    while let [earlier @ .., reader] = rules {
        for input in earlier.iter_mut().filter(|rule| reader.expression.inputs.contains(&rule.source())) {
            input.class = input.class.max(reader.class);
        }
        rules = earlier;
    }
}

fn note_awaited_groups(set: &mut RuleSet) {
    for at in 0..set.rules.len() {
        let awaited = set.read_by(set.rules[at].schedule);
        set.rules[at].awaits_cycle = awaited.iter().any(|group| set.read_by(*group).contains(group));
        set.rules[at].awaited = awaited;
    }
}

fn is_recorded(selector: &Expression) -> bool {
    selector.text.starts_with(RECORDED)
}

fn is_high(input: Expression) -> Expression {
    wrap(&format!("$ > {THRESHOLD}"), input)
}

/// Puts an expression in the place of `$`.
fn wrap(pattern: &str, inner: Expression) -> Expression {
    Expression { text: pattern.replace('$', &inner.text), ..inner }
}

/// The reach is that of an operator that needs both sides.
fn join(left: Expression, operator: &str, right: Expression) -> Expression {
    Expression {
        text: format!("{} {operator} {}", left.text, right.text),
        inputs: &left.inputs | &right.inputs,
        senders: &left.senders | &right.senders,
        reach_ms: left.reach_ms.min(right.reach_ms),
        past_ms: left.past_ms.max(right.past_ms),
        is_falling: left.is_falling || right.is_falling,
        reads_alerts: left.reads_alerts || right.reads_alerts,
    }
}

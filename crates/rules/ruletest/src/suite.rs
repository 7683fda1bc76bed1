//! Runs the tests of a file.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

use engine::Features;
use go_compat::quote;
use model::{Labels, format_duration};
use promql::series_notation::{Item as Notation, parse_series};
use rules::{ALERTNAME, Alert, AlertState, Context, Group, Queries};

use crate::difference::differences;
use crate::error::{SeriesError, TestError};
use crate::evaluator::{Database, Evaluator};
use crate::file::{AlertCheck, ExpectedSample, ExprCheck, Test, TestFile};
use crate::input::Input;
use crate::item::{Content, Item, Pairs, Precision, shown_alerts, shown_samples};
use crate::report::{Failure, Report, heading};

/// More evaluations than any test needs. Without a limit, a typing error in a time could take for ever.
pub(crate) const MAX_EVALUATIONS: u64 = 10_000_000;

/// A test file with the groups of its rule files.
#[derive(Debug)]
pub struct Suite {
    file: TestFile,
    groups: Vec<Group>,
    features: Features,
}

impl Suite {
    /// Prepares the tests of a file. Groups are evaluated in their order here, unless the file has another one.
    pub fn new(file: TestFile, mut groups: Vec<Group>, features: Features) -> Self {
        // As in promtool, groups that the file does not list come before the second one that it lists.
        let rank = |group: &Group| match file.group_eval_order.iter().position(|name| *name == group.name) {
            None => (0, 1),
            Some(rank) => (rank, 0),
        };
        groups.sort_by_key(rank);
        Self { file, groups, features }
    }

    /// The tests.
    pub fn tests(&self) -> &[Test] {
        &self.file.tests
    }

    /// The groups, in the order of their evaluation.
    pub fn groups(&self) -> &[Group] {
        &self.groups
    }

    /// Runs one of the tests.
    pub async fn run(&self, test: &Test) -> Report {
        let mut report = Report::default();
        let mut database = Database::new(self.features, self.file.evaluation_interval);
        if let Err(why) = self.check(test, &mut database, &mut report).await {
            report.failures.push(Failure::new(&test.name, why));
        }
        report.storage = database.into_storage();
        report
    }

    /// Adds to a report what is not as expected.
    ///
    /// # Errors
    /// Why the test can't be run to its end.
    async fn check(&self, test: &Test, database: &mut Database, report: &mut Report) -> Result<(), TestError> {
        let interval = self.file.evaluation_interval;
        let evaluations = test.duration().as_millis() / interval.as_millis() + 1;
        if evaluations > u128::from(MAX_EVALUATIONS) {
            return Err(TestError::TooManyEvaluations(evaluations));
        }
        if let Some(check) = test.alert_rule_test.iter().find(|check| check.alertname.is_empty()) {
            return Err(TestError::NoAlertName { time: duration(check.eval_time) });
        }
        let interval_ms = interval.as_millis() as i64;
        let last_ms = (evaluations as i64 - 1) * interval_ms;
        let (mut input, warning) = Input::parse(test, last_ms)?;
        report.warnings.extend(warning);
        let context =
            Context { external_labels: pairs_of(&test.external_labels), external_url: test.external_url.clone() };
        let mut evaluator = Evaluator::new(&self.groups, context);
        let mut checks: Vec<&AlertCheck> = test.alert_rule_test.iter().collect();
        checks.sort_by_key(|check| check.eval_time);
        let mut checks = checks.into_iter().peekable();
        for since_start_ms in (0..=last_ms).step_by(interval_ms as usize) {
            let now_ms = test.start_timestamp.0 + since_start_ms;
            input.store(database.storage(), now_ms)?;
            let failed = evaluator.evaluate(now_ms, database).await;
            if !failed.is_empty() {
                let time = template::Duration::from_nanoseconds(since_start_ms.saturating_mul(1_000_000));
                let messages =
                    failed.iter().map(|(rule, why)| format!("rule: {}, time: {time}, err: {why}", rule.name));
                report.failures.extend(messages.map(|message| Failure::new(&test.name, message)));
                return Ok(());
            }
            let next = Duration::from_millis((since_start_ms + interval_ms) as u64);
            while let Some(check) = checks.next_if(|check| check.eval_time < next) {
                report.failures.extend(self.check_alerts(test, check, &evaluator, now_ms));
            }
        }
        for check in &test.promql_expr_test {
            report.failures.extend(self.check_expr(test, check, database).await);
        }
        Ok(())
    }

    fn check_alerts(&self, test: &Test, check: &AlertCheck, evaluator: &Evaluator<'_>, now_ms: i64) -> Option<Failure> {
        let expected = check.exp_alerts.iter().map(|alert| {
            let mut labels = alert.exp_labels.clone();
            labels.insert(ALERTNAME.to_owned(), check.alertname.clone());
            Item { labels, content: Content::Annotations(alert.exp_annotations.clone()) }
        });
        let alerts: Vec<&Alert> = evaluator.alerts(&check.alertname).collect();
        let firing = alerts.iter().filter(|alert| alert.state == AlertState::Firing).map(|alert| Item {
            labels: pairs(&alert.labels),
            content: Content::Annotations(alert.annotations.clone()),
        });
        let mut expected = sorted(expected);
        let firing = sorted(firing);
        if check.partial_match {
            crate::partial::complete(&mut expected, &firing);
        }
        let mut differences = differences(&expected, &firing, Precision::Exact);
        if differences.is_empty() {
            return None;
        }
        if firing.len() < expected.len() {
            let pending = alerts.iter().filter(|alert| alert.state == AlertState::Pending);
            differences.extend(pending.map(|alert| {
                let since = format_duration(now_ms - alert.active_at_ms);
                format!("pending for {since}: {}", alert.labels)
            }));
            if !self.has_alert(&check.alertname) {
                differences.push(format!("no alerting rule has the name {}", check.alertname));
            }
        }
        let subject = format!("alertname: {}, time: {}, ", check.alertname, duration(check.eval_time));
        let compared = format!("\n        exp:{}, \n        got:{}", shown_alerts(&expected), shown_alerts(&firing));
        Some(Failure { subject: format!("{}    {subject}", heading(&test.name)), compared, differences })
    }

    fn has_alert(&self, name: &str) -> bool {
        self.groups.iter().flat_map(|group| &group.rules).any(|rule| rule.alerting().is_some() && rule.name == name)
    }

    async fn check_expr(&self, test: &Test, check: &ExprCheck, database: &Database) -> Option<Failure> {
        let subject = format!("expr: {}, time: {},", quote(&check.expr), duration(check.eval_time));
        let fail = |why: &dyn Display| Some(Failure::new(&test.name, format!("{subject} err: {why}")));
        let time_ms = test.start_timestamp.0 + check.eval_time.as_millis() as i64;
        let samples = match database.query(&check.expr, time_ms).await {
            Ok(samples) => samples,
            Err(why) => return fail(&why),
        };
        let expected = match check.exp_samples.iter().map(expected_sample).collect::<Result<Vec<_>, _>>() {
            Ok(expected) => sorted(expected),
            Err(why) => return fail(&why),
        };
        let actual = sorted(samples.iter().map(|sample| Item::sample(pairs(&sample.labels), &sample.value)));
        let precision = if self.file.fuzzy_compare { Precision::Fuzzy } else { Precision::Exact };
        let differences = differences(&expected, &actual, precision);
        let compared = format!("\n        exp: {}\n        got: {}", shown_samples(&expected), shown_samples(&actual));
        let subject = format!("{}    {subject}", heading(&test.name));
        (!differences.is_empty()).then_some(Failure { subject, compared, differences })
    }
}

fn expected_sample(sample: &ExpectedSample) -> Result<Item, TestError> {
    let fail = |error: SeriesError| TestError::Expected { labels: sample.labels.clone(), source: Box::new(error) };
    let labels = if sample.labels.trim().is_empty() { "{}" } else { &sample.labels };
    let series = parse_series(labels).map_err(|error| fail(error.into()))?;
    if !series.items.is_empty() {
        return Err(fail(SeriesError::ValueInLabels));
    }
    let labels = pairs(&series.labels);
    if sample.histogram.is_empty() {
        return Ok(Item { labels, content: Content::Float(sample.value) });
    }
    if sample.value != 0.0 {
        return Err(fail(SeriesError::ValueAndHistogram));
    }
    let series = parse_series(&format!("{{}} {}", sample.histogram)).map_err(|error| fail(error.into()))?;
    match series.items.as_slice() {
        [Notation::Histogram { first, count: 1, .. }] => {
            Ok(Item { labels, content: Content::Histogram(first.notation()) })
        }
        _ => Err(fail(SeriesError::NoHistogram(sample.histogram.clone()))),
    }
}

fn sorted(items: impl IntoIterator<Item = Item>) -> Vec<Item> {
    let mut items: Vec<Item> = items.into_iter().collect();
    items.sort_by(|one, other| one.labels.cmp(&other.labels));
    items
}

fn pairs(labels: &Labels) -> Pairs {
    labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn pairs_of(pairs: &BTreeMap<String, String>) -> Labels {
    pairs.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
}

fn duration(duration: Duration) -> String {
    format_duration(duration.as_millis() as i64)
}

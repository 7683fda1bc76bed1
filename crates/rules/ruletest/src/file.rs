//! The format of test files.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use yaml::{At, Mistakes, record};

use crate::start_time::StartTime;

const DEFAULT_INTERVAL: Duration = Duration::from_secs(60);

record! {
    /// A file with unit tests for rules.
    pub struct TestFile: "main.unitTestFile", check = complete {
        /// The rule files, relative to the test file. They may be patterns.
        pub rule_files: Vec<String>,
        /// The time between two evaluations of the rules.
        pub evaluation_interval: Duration = DEFAULT_INTERVAL,
        /// The names of groups that are evaluated in this order.
        pub group_eval_order: Vec<String>,
        /// The tests.
        pub tests: Vec<Test>,
        /// Whether adjacent floats are equal.
        pub fuzzy_compare: bool,
    }
}

record! {
    /// Input series, and what is expected of them and of the rules.
    pub struct Test: "main.testGroup" {
        /// The time between two points of the input series.
        pub interval: Duration,
        /// The input series.
        pub input_series: Vec<InputSeries>,
        /// The expected alerts.
        pub alert_rule_test: Vec<AlertCheck>,
        /// The expected results of expressions.
        pub promql_expr_test: Vec<ExprCheck>,
        /// The external labels, for templates.
        pub external_labels: BTreeMap<String, String>,
        /// The external URL, for templates.
        pub external_url: String,
        /// Its name; may be empty.
        pub name: String,
        /// The time of the first points and of the first evaluation.
        pub start_timestamp: StartTime,
    }
}

record! {
    /// A series in the notation of PromQL test scripts.
    pub struct InputSeries: "main.series" {
        /// Its labels.
        pub series: String,
        /// Its points.
        pub values: String,
    }
}

record! {
    /// The alerts of one name that must fire at one time.
    pub struct AlertCheck: "main.alertTestCase" {
        /// The time since the start.
        pub eval_time: Duration,
        /// The name.
        pub alertname: String,
        /// The alerts.
        pub exp_alerts: Vec<ExpectedAlert>,
        /// Whether alerts may have more labels and annotations than the expected ones. promtool has no such field.
        pub partial_match: bool,
    }
}

record! {
    /// An expected alert.
    pub struct ExpectedAlert: "main.alert" {
        /// Its labels without the name.
        pub exp_labels: BTreeMap<String, String>,
        /// Its annotations.
        pub exp_annotations: BTreeMap<String, String>,
    }
}

record! {
    /// The expected result of an expression at one time.
    pub struct ExprCheck: "main.promqlTestCase" {
        /// The expression.
        pub expr: String,
        /// The time since the start.
        pub eval_time: Duration,
        /// The result.
        pub exp_samples: Vec<ExpectedSample>,
    }
}

record! {
    /// An expected sample.
    pub struct ExpectedSample: "main.sample" {
        /// The labels, as in `up{job="api"}`.
        pub labels: String,
        /// The value of a float.
        pub value: f64,
        /// A native histogram in the notation of PromQL test scripts; empty for a float.
        pub histogram: String,
    }
}

impl TestFile {
    /// Reads a test file.
    ///
    /// # Errors
    /// Everything that is wrong with its structure.
    pub fn parse(text: &str) -> Result<Self, Mistakes> {
        yaml::from_text(text)
    }

    fn complete(&mut self, at: &mut At<'_>) {
        let mut seen = BTreeSet::new();
        for (index, name) in self.group_eval_order.iter().enumerate() {
            if !seen.insert(name) {
                at.invalid_item("group_eval_order", index, format!("group name repeated in evaluation order: {name}"));
            }
        }
        if self.evaluation_interval.is_zero() {
            self.evaluation_interval = DEFAULT_INTERVAL;
        }
        for test in &mut self.tests {
            if test.interval.is_zero() {
                test.interval = self.evaluation_interval;
            }
        }
    }
}

impl Test {
    /// The latest time at which something is expected, since the start.
    pub(crate) fn duration(&self) -> Duration {
        let alerts = self.alert_rule_test.iter().map(|check| check.eval_time);
        let exprs = self.promql_expr_test.iter().map(|check| check.eval_time);
        alerts.chain(exprs).max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_have_defaults() {
        let read = |text: &str| {
            let file = TestFile::parse(text).unwrap();
            (file.evaluation_interval.as_secs(), file.tests[0].interval.as_secs())
        };
        assert_eq!(read("tests: [{}]"), (60, 60));
        assert_eq!(read("{evaluation_interval: 0s, tests: [{interval: 5s}]}"), (60, 5));
        assert_eq!(read("{evaluation_interval: 2m, tests: [{}]}"), (120, 120));
    }

    #[test]
    fn mistakes_are_those_of_promtool() {
        for (text, expected) in [
            ("test: []", "yaml: unmarshal errors:\n  line 1: field test not found in type main.unitTestFile"),
            ("group_eval_order: [a, b, a]", "group name repeated in evaluation order: a"),
            ("tests: [{start_timestamp: yesterday}]", "cannot parse \"yesterday\" to a valid timestamp"),
        ] {
            assert_eq!(TestFile::parse(text).unwrap_err().to_string(), expected);
        }
    }
}

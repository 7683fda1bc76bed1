//! Unit tests for rules, in the format and with the verdicts of promtool 3.17.
//!
//! A [`TestFile`] and the groups of its rule files make a [`Suite`]. It runs a test in memory: the groups are evaluated step by
//! step over the input series, and the alerts and the results of expressions are compared with what the test expects. The crate
//! reads no files.
//!
//! ```
//! use ruletest::{Suite, TestFile};
//!
//! # tokio::runtime::Runtime::new().unwrap().block_on(async {
//! let text = "tests: [{input_series: [{series: up, values: 0 1}], promql_expr_test: [{expr: up, eval_time: 1m}]}]";
//! let suite = Suite::new(TestFile::parse(text).unwrap(), Vec::new(), engine::Features::default());
//! let report = suite.run(&suite.tests()[0]).await;
//! assert!(report.failures[0].brief().ends_with("unexpected: up 1"));
//! # });
//! ```

mod coverage;
mod difference;
mod error;
mod evaluator;
mod file;
mod input;
mod item;
mod junit;
mod lint;
mod partial;
mod report;
mod start_time;
mod storage;
mod suite;

pub use coverage::Coverage;
pub use file::{AlertCheck, ExpectedAlert, ExpectedSample, ExprCheck, InputSeries, Test, TestFile};
pub use junit::{JunitSuite, junit_xml};
pub use lint::{duplicate_rules, has_second_document, rule_warnings, silence_notes};
pub use report::{Failure, Report};
pub use start_time::{InvalidStartTime, StartTime};
pub use suite::Suite;

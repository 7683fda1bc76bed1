//! Runs the same queries over the same series in our engine and in that of Prometheus, and compares the results.
//!
//! A [`Case`] consists of series, a query and evaluation times. [`Campaign`] generates random cases from a seed,
//! [`Pair`] runs them in both engines, and [`shrink`] reduces a case with a difference to a minimal one.
//! [`random_script`] writes cases with the results of Prometheus as a script, which a whole cluster can run.

mod answer;
mod campaign;
mod case;
mod compare;
mod corpus;
mod data;
mod dice;
mod known;
mod notation;
mod oracle;
mod ours;
mod pair;
mod query;
mod report;
mod scripts;
mod shrink;
mod survey;

pub use answer::Outcome;
pub use campaign::{Campaign, Tally};
pub use case::{Case, Mode};
pub use compare::{Difference, Kind, compare};
pub use corpus::{satisfying, selectors};
pub use data::{Data, SeriesText};
pub use dice::Dice;
pub use oracle::{Oracle, OracleError};
pub use ours::Ours;
pub use pair::Pair;
pub use query::random_query;
pub use report::report;
pub use scripts::random_script;
pub use shrink::shrink;
pub use survey::{demo, expand, exposed, survey, survey_satisfied, survey_scripts};

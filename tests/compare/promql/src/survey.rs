//! Runs all queries of a collection once.

mod pages;
mod scripts;
mod templates;

use engine::QueryTimes;

pub use pages::{demo, exposed};
pub use scripts::survey_scripts;
pub use templates::expand;

use crate::{Case, Data, Dice, Mode, OracleError, Pair, Tally, compare, report, satisfying, shrink};

/// The number of queries that share generated series.
const QUERIES_PER_LOAD: usize = 20;
/// The maximum number of reported differences; further ones are counted only.
const MAX_REPORTS: usize = 20;
/// A little more than an hour, which covers most rates of dashboards, with the usual scrape interval.
const TIMES: QueryTimes = QueryTimes::Range { start: 600_000, end: 1_500_000, step: 60_000 };
const INSTANT: QueryTimes = QueryTimes::Instant(1_200_000);

/// Runs all queries over the same series.
///
/// # Errors
/// If the oracle exits or rejects the series.
pub fn survey(pair: &mut Pair, data: &Data, queries: &[String]) -> Result<Tally, OracleError> {
    let mut tally = Tally::default();
    pair.load(data)?;
    for query in queries {
        ask(pair, data, query, &mut tally)?;
    }
    Ok(tally)
}

/// Runs all queries, each over series that it matches.
///
/// # Errors
/// If the oracle exits or rejects the series.
pub fn survey_satisfied(pair: &mut Pair, queries: &[String], seed: u64) -> Result<Tally, OracleError> {
    let mut tally = Tally::default();
    let mut dice = Dice::from_seed(seed);
    for queries in queries.chunks(QUERIES_PER_LOAD) {
        let data = satisfying(&mut dice, queries);
        for query in queries {
            ask(pair, &data, query, &mut tally)?;
        }
    }
    Ok(tally)
}

/// Runs an instant and a range query, with and without delayed name removal.
fn ask(pair: &mut Pair, data: &Data, query: &str, tally: &mut Tally) -> Result<(), OracleError> {
    for times in [TIMES, INSTANT] {
        for delayed_name_removal in [false, true] {
            let mode = Mode { delayed_name_removal, ..Mode::default() };
            note(pair, data, query, times, mode, tally)?;
        }
    }
    Ok(())
}

/// Evaluates a query with both engines, and counts the results.
fn note(
    pair: &mut Pair,
    data: &Data,
    query: &str,
    times: QueryTimes,
    mode: Mode,
    tally: &mut Tally,
) -> Result<(), OracleError> {
    pair.load(data)?;
    let (expected, got) = pair.ask_loaded(query, times, mode)?;
    tally.count(&expected);
    let Some(difference) = compare(query, &expected, &got) else { return Ok(()) };
    let case = Case { data: data.clone(), query: query.to_owned(), times, mode };
    if pair.is_undecided(&case, &expected)? {
        tally.undecided += 1;
        return Ok(());
    }
    *tally.differences.entry(difference.kind).or_default() += 1;
    if tally.reports.len() < MAX_REPORTS {
        let (case, difference) = shrink(pair, case, difference)?;
        let (expected, _) = pair.ask(&case)?;
        tally.reports.push(format!("# {query}\n{}\n{difference}\n", report(&case, &expected)));
    }
    Ok(())
}

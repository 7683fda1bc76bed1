//! Both engines with the same series.

use std::path::Path;
use std::time::Duration;

use engine::QueryTimes;

use crate::corrected::{exact_floats, inner_quantiles, restated, without_positions};
use crate::known::may_differ;
use crate::{Case, Data, Difference, Mode, Oracle, OracleError, Ours, Outcome, compare};

/// How often the oracle repeats a query. Go's maps return two entries in the other order only once in eight times.
const ASK_AGAIN: usize = 40;

/// Both engines with the same series.
#[derive(Debug)]
pub struct Pair {
    oracle: Oracle,
    ours: Ours,
    /// The script with the stored series.
    loaded: String,
}

impl Pair {
    /// Starts the oracle.
    ///
    /// # Errors
    /// If it can't be started.
    pub fn start(oracle: &Path) -> Result<Self, OracleError> {
        let ours = Ours::new().map_err(|source| OracleError::Talk { program: "our engine".into(), source })?;
        Ok(Self { oracle: Oracle::start(oracle)?, ours, loaded: String::new() })
    }

    /// Makes our engine evaluate range queries in slices of this length.
    pub fn use_slices(&mut self, slice: Duration) {
        self.ours.use_slices(slice);
    }

    /// Stores series in both engines.
    ///
    /// # Errors
    /// [`OracleError::Load`] if one of them rejects the series; other errors if the oracle has exited.
    pub fn load(&mut self, data: &Data) -> Result<(), OracleError> {
        let script = data.to_string();
        if script == self.loaded {
            return Ok(());
        }
        // If one of them fails, their series differ.
        self.loaded.clear();
        self.oracle.load(&script)?;
        self.ours.load(&script).map_err(OracleError::Ours)?;
        self.loaded = script;
        Ok(())
    }

    /// The results of both, the oracle's first.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub fn ask(&mut self, case: &Case) -> Result<(Outcome, Outcome), OracleError> {
        self.load(&case.data)?;
        self.ask_loaded(&case.query, case.times, case.mode)
    }

    /// The results of both over the series that were stored last.
    ///
    /// # Errors
    /// If the oracle has exited.
    pub fn ask_loaded(
        &mut self,
        query: &str,
        times: QueryTimes,
        mode: Mode,
    ) -> Result<(Outcome, Outcome), OracleError> {
        let expected = self.oracle.ask(query, times, mode)?;
        Ok((expected, self.ours.ask(query, times, mode)))
    }

    /// Whether our engine passes the `eval` commands of a script, over the series that were stored last.
    pub(crate) fn passes(&mut self, script: &str) -> bool {
        self.ours.passes(script)
    }

    /// The difference between the results, unless it is undecided.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub fn difference(&mut self, case: &Case) -> Result<Option<Difference>, OracleError> {
        let (expected, got) = self.ask(case)?;
        let difference = compare(&case.query, &expected, &got);
        Ok(if difference.is_some() && self.is_undecided(case, &expected)? { None } else { difference })
    }

    /// Whether a difference is not significant: the oracle returns different results when the query is repeated, it
    /// is a known difference, or Prometheus 3.17 has corrected the oracle's result.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub fn is_undecided(&mut self, case: &Case, answered: &Outcome) -> Result<bool, OracleError> {
        if may_differ(case) || self.has_rounded_quantile(case)? {
            return Ok(true);
        }
        let Some(query) = restated(&case.query) else { return self.varies(&case.query, case, answered) };
        let expected = self.oracle.ask(&query, case.times, case.mode)?;
        let got = without_positions(self.ours.ask(&case.query, case.times, case.mode));
        let is_corrected = compare(&case.query, &without_positions(expected.clone()), &got).is_none();
        Ok(is_corrected || self.varies(&query, case, &expected)?)
    }

    /// Whether the oracle gives another result when a form of the case's query is repeated.
    fn varies(&mut self, query: &str, case: &Case, answered: &Outcome) -> Result<bool, OracleError> {
        for _ in 0..ASK_AGAIN {
            let again = self.oracle.ask(query, case.times, case.mode)?;
            if compare(&case.query, answered, &again).is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a quantile within the query differs, and only by rounding errors.
    fn has_rounded_quantile(&mut self, case: &Case) -> Result<bool, OracleError> {
        for (query, times) in inner_quantiles(&case.query, case.times) {
            let (expected, got) = self.ask_loaded(&query, times, case.mode)?;
            if compare(&query, &expected, &got).is_none() && exact_floats(&expected) != exact_floats(&got) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

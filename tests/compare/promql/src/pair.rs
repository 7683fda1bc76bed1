//! Both engines with the same series.

use std::path::Path;
use std::time::Duration;

use engine::QueryTimes;

use crate::known::may_differ;
use crate::{Case, Data, Difference, Kind, Mode, Oracle, OracleError, Ours, Outcome, compare};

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

    /// Whether a difference is not significant: the oracle returns different results when the query is repeated, or it
    /// is a known difference.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub fn is_undecided(&mut self, case: &Case, answered: &Outcome) -> Result<bool, OracleError> {
        let got = self.ours.ask(&case.query, case.times, case.mode);
        if compare(&case.query, answered, &got).is_some_and(|difference| difference.kind == Kind::Panic) {
            return Ok(false);
        }
        if may_differ(case) {
            return Ok(true);
        }
        for _ in 0..ASK_AGAIN {
            let again = self.oracle.ask(&case.query, case.times, case.mode)?;
            if compare(&case.query, answered, &again).is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SeriesText;

    fn data(b: &str) -> Data {
        let one = |labels: &str, value: &str| SeriesText {
            labels: labels.to_owned(),
            points: vec![Some(value.to_owned())],
            starts: None,
        };
        Data { interval_ms: 1000, series: vec![one(r#"a{n="1"}"#, "3"), one(r#"a{n="2"}"#, "3"), one("b", b)] }
    }

    #[test]
    fn a_known_difference_hides_no_fault_in_other_series_or_operands() {
        let Some(program) = Oracle::find() else {
            return testkit::skip("known differences", "there is no oracle: `make tools` builds it");
        };
        let mut pair = Pair::start(&program).unwrap();
        // No query reads these histograms, which have all that the known differences ask for.
        let with_histograms = |b: &str| {
            let mut data = data(b);
            for (labels, points) in [
                ("sides", ["{{count:1 buckets:[1]}}", "{{count:1 n_buckets:[1]}}"]),
                ("custom", ["{{schema:-53 count:1 custom_values:[1] buckets:[1]}}"; 2]),
            ] {
                let points = points.map(|point| Some(point.to_owned())).into();
                data.series.push(SeriesText { labels: labels.to_owned(), points, starts: None });
            }
            data
        };
        for query in [
            "-b",
            r#"label_replace(b, "c", "d", "", "")"#,
            r#"label_join(b, "c", "-", "__name__")"#,
            r#"count_values("c", b)"#,
            "b or histogram_quantile(0.5, a)",
            "(b % 4) ^ 2",
            r#"count_values("c", b) ^ 2"#,
        ] {
            let times = QueryTimes::Instant(1000);
            let case = Case { data: with_histograms("2"), query: query.to_owned(), times, mode: Mode::default() };
            assert_eq!(pair.difference(&case).unwrap(), None, "{query}");

            // The fault is that our engine reads another value.
            pair.ours.load(&with_histograms("5").to_string()).unwrap();
            assert!(pair.difference(&case).unwrap().is_some(), "{query}");
            pair.loaded.clear();
        }
    }
}

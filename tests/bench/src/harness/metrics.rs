//! The metrics of a process at `/metrics`.

use anyhow::Context;

/// The metrics of a process at one moment.
pub(crate) struct Metrics(pub(crate) String);

impl Metrics {
    /// The sum of all series of a metric. With labels, `name` selects one series.
    pub(crate) fn sum(&self, name: &str) -> anyhow::Result<f64> {
        let samples: Vec<f64> = self.0.lines().filter_map(|line| value(line, name)).collect();
        (!samples.is_empty()).then(|| samples.iter().sum()).with_context(|| format!("metric {name} is missing"))
    }
}

fn value(line: &str, name: &str) -> Option<f64> {
    let rest = line.strip_prefix(name).filter(|rest| rest.starts_with(['{', ' ']))?;
    rest.rsplit(' ').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_series_of_a_metric_are_added() {
        let page = Metrics("# TYPE a gauge\na 1\na_b 2\nc{d=\"a b\"} 3\nc{d=\"e\"} 4.5\n".to_owned());
        assert_eq!((page.sum("a").unwrap(), page.sum("c").unwrap()), (1.0, 7.5));
        assert!(page.sum("b").is_err());
    }
}

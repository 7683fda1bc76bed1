//! Acknowledged ⊆ readable ⊆ sent, and one value for each series and time.

use std::collections::BTreeMap;

use anyhow::{anyhow, bail};
use model::Labels;

use crate::Oracle;
use crate::oracle::Key;

/// Checks an answer; `all_there` checks that it is complete. Returns the number of its samples.
///
/// # Errors
/// The violation.
pub(crate) fn check_answer(
    oracle: &Oracle,
    answer: Vec<(Labels, Vec<(i64, f64)>)>,
    all_there: impl FnOnce(&BTreeMap<Key, f64>) -> anyhow::Result<()>,
) -> anyhow::Result<usize> {
    let mut read = BTreeMap::new();
    for (labels, samples) in answer {
        let number = |text: &str| text.parse::<u32>().map_err(|_| anyhow!("{labels} was never sent"));
        let series = number(labels.value("__name__").trim_start_matches('m'))?;
        let target = number(labels.value("instance"))?;
        let mut last = None;
        for (time, value) in samples {
            if last >= Some(time) {
                bail!("{labels} has a sample at {time} after one at {last:?}");
            }
            last = Some(time);
            if read.insert((target, series, time), value).is_some() {
                bail!("{labels} appears twice, with a sample at {time} each");
            }
        }
    }
    oracle.all_sent(&read)?;
    all_there(&read)?;
    Ok(read.len())
}

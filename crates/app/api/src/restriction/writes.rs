//! The writes of a user with matchers.

use model::{Matcher, Value};
use receiver::{GroupLabels, Received, Refusal};

use super::{covers, passes, shown};

/// Rejects the series that do not pass the matchers.
pub(crate) fn admitted(matchers: &[Matcher], mut received: Received) -> Received {
    if matchers.is_empty() || received.series.iter().all(|series| passes(matchers, |name| series.labels.get(name))) {
        return received;
    }
    let all = std::mem::take(&mut received.series);
    let shown = shown(matchers);
    for series in all.iter() {
        if passes(matchers, |name| series.labels.get(name)) {
            received.series.add_series(series, |_| true);
            continue;
        }
        let floats = series.samples.iter().filter(|(_, value)| matches!(value, Value::Float(_))).count();
        let counts = &mut received.counts;
        counts.samples = counts.samples.saturating_sub(floats as u64);
        counts.histograms = counts.histograms.saturating_sub((series.samples.len() - floats) as u64);
        counts.exemplars = counts.exemplars.saturating_sub(series.exemplars.len() as u64);
        received.rejected += series.samples.len() as u64;
        received.faults.add(format!("the user may write only {shown}, not the series {}", series.labels.to_labels()));
    }
    received
}

/// Whether a group of pushed metrics is the user's. All its series have its labels.
pub(crate) fn has_group(matchers: &[Matcher], group: &GroupLabels) -> bool {
    covers(matchers, |name| group.get(name).map(String::as_str))
}

/// # Errors
/// If the group is not the user's.
pub(crate) fn own_group(matchers: &[Matcher], group: GroupLabels) -> Result<GroupLabels, Refusal> {
    let fault = || format!("the user may write only {}: the path of the group needs such labels", shown(matchers));
    if has_group(matchers, &group) { Ok(group) } else { Err(Refusal::Invalid(fault())) }
}

//! The writes of a user with matchers.

use model::{Labels, LabelsRef, Matcher, Value};
use receiver::{GroupLabels, Received, Refusal};
use series_filter::{Context, Verdict};

use super::{covers, passes, shown};
use crate::app::App;
use crate::caller::Caller;

/// Rejects the series that do not pass the matchers.
pub(crate) fn admitted(matchers: &[Matcher], received: Received) -> Received {
    reject(matchers, received, |labels| (!passes(matchers, |name| labels.get(name))).then(|| labels.to_labels()))
}

/// Rejects the series that the relabelling of their tenant moves to a site that the user may not write.
pub(crate) fn admitted_after_relabelling(app: &App, caller: &Caller, received: Received) -> Received {
    reject(caller.matchers(), received, moved_to_other_site(app, caller))
}

/// Checks series for a group of Pushgateway's API.
///
/// # Errors
/// If the relabelling of the tenant moves one of the series to a site that the user may not write.
pub(crate) fn check_relabelled<'a>(
    app: &App,
    caller: &Caller,
    series: impl IntoIterator<Item = &'a (Labels, Value)>,
) -> Result<(), Refusal> {
    let moved = moved_to_other_site(app, caller);
    match series.into_iter().find_map(|(labels, _)| moved(labels.borrowed())) {
        Some(labels) => Err(Refusal::Invalid(fault_of(caller.matchers(), &labels))),
        None => Ok(()),
    }
}

fn fault_of(matchers: &[Matcher], labels: &Labels) -> String {
    format!("the user may write only {}, not the series {labels}", shown(matchers))
}

/// Returns a function that gives the relabelled labels of a series, if these name a site that the user may not write.
fn moved_to_other_site<'a>(app: &'a App, caller: &'a Caller) -> impl Fn(LabelsRef<'_>) -> Option<Labels> + 'a {
    let site_label = app.backend.site_label();
    let of_site = Vec::from_iter(caller.matchers().iter().filter(|matcher| matcher.name() == site_label).cloned());
    let filter = if of_site.is_empty() { None } else { app.backend.series_filter(&caller.tenant) };
    let context = Context { tenant: &caller.tenant, site_label, pair_labels: None, now: app.now() };
    move |labels| match filter.as_ref()?.relabel(labels, &context) {
        Verdict::Relabel(changed) if !passes(&of_site, |name| changed.get(name)) => Some(changed),
        _ => None,
    }
}

/// Rejects the series for which `forbidden` returns labels, which the message shows.
fn reject(
    matchers: &[Matcher],
    mut received: Received,
    forbidden: impl Fn(LabelsRef<'_>) -> Option<Labels>,
) -> Received {
    if matchers.is_empty() || received.series.iter().all(|series| forbidden(series.labels).is_none()) {
        return received;
    }
    let all = std::mem::take(&mut received.series);
    for series in all.iter() {
        let Some(labels) = forbidden(series.labels) else {
            received.series.add_series(series, |_| true);
            continue;
        };
        let floats = series.samples.iter().filter(|(_, value)| matches!(value, Value::Float(_))).count();
        let counts = &mut received.counts;
        counts.samples = counts.samples.saturating_sub(floats as u64);
        counts.histograms = counts.histograms.saturating_sub((series.samples.len() - floats) as u64);
        counts.exemplars = counts.exemplars.saturating_sub(series.exemplars.len() as u64);
        received.rejected += series.samples.len() as u64;
        received.faults.add(fault_of(matchers, &labels));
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

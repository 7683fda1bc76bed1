//! Lets the recorded series that a site pushes take the place of the centre's results: docs/adr/0023-rules-by-site.md.
//!
//! The centre omits such results, so that sums do not count them twice. Rules read the pushed series without their external labels, so
//! a rule has the same results whichever of the two has recorded its input.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::TryStreamExt;
use model::{Labels, METRIC_NAME, MatchOp, Matcher, TimeRange, Timestamp};
use rules::Rule;
use series::{Hints, Samples, matcher_of_values};
use template::Sample;

use super::queries::EngineQueries;
use super::relabeled::{Relabeled, View};
use crate::failure::Failure;
use crate::sites::PushedRecordings;
use crate::time::just_after;

/// The result of a rule's expression.
#[derive(Debug, Default)]
pub(crate) struct Results {
    pub(crate) samples: Vec<Sample>,
    /// For each site, how many further results are left out because the site pushes them.
    pub(crate) omitted: BTreeMap<String, u64>,
}

/// Leaves out each result of a divided recording rule for which a query at `time` finds a pushed series with the result's labels and
/// further external labels.
pub(super) async fn omit(
    rule: &Rule,
    samples: Vec<Sample>,
    time: Timestamp,
    queries: &EngineQueries,
) -> Result<Results, Failure> {
    let pushed = &queries.pushed_recordings;
    let series_to_check = |sample: &Sample| {
        let site = pushed.site_with(&rule.name, &sample.labels)?;
        // A result that has kept all external labels is the very series that the site pushes.
        Some(rule.recorded_labels(sample.labels.clone()))
            .filter(|series| site.external.keys().any(|name| series.get(name).is_none()))
    };
    let mut results = Results::default();
    let mut checked = Vec::new();
    for sample in samples {
        match series_to_check(&sample) {
            Some(series) => checked.push((series, sample)),
            None => results.samples.push(sample),
        }
    }
    if checked.is_empty() {
        return Ok(results);
    }
    let series: Vec<&Labels> = checked.iter().map(|(series, _)| series).collect();
    let replaced = Box::pin(replaced_series(&rule.name, &series, time, queries)).await?;
    for (series, sample) in checked {
        if replaced.contains(&series) {
            *results.omitted.entry(series.value(&pushed.recordings.site_label).to_owned()).or_default() += 1;
        } else {
            results.samples.push(sample);
        }
    }
    Ok(results)
}

/// The series that the sites of some `results` push at a time, reduced to the label names of these results. Series that would lose no
/// external label are left out. A series may lose other labels too, because the site's rule may keep a label such as `instance`.
async fn replaced_series(
    metric: &str,
    results: &[&Labels],
    time: Timestamp,
    queries: &EngineQueries,
) -> Result<BTreeSet<Labels>, Failure> {
    let pushed = &queries.pushed_recordings;
    let site_label = &pushed.recordings.site_label;
    let sites: BTreeSet<&str> = results.iter().map(|series| series.value(site_label)).collect();
    let name_sets: BTreeSet<Vec<&str>> =
        results.iter().map(|series| series.iter().map(|(name, _)| name).collect()).collect();
    let matchers = [Some(Matcher::equal(METRIC_NAME, metric)), matcher_of_values(MatchOp::Regex, site_label, sites)];
    let range = TimeRange::inclusive(just_after(time.saturating_sub(queries.engine.options().lookback)), time);
    let mut batches = queries.select_pushed(matchers, range, Hints { newest_only: true, ..Hints::default() }).await?;
    let mut replaced = BTreeSet::new();
    let mut samples = Samples::new();
    while let Some(batch) = batches.try_next().await? {
        for series in batch {
            series.read(range, &mut samples)?;
            let Some(site) = pushed.site_with(metric, &series.labels) else { continue };
            if samples.iter().last().is_none_or(|newest| newest.value.is_stale()) {
                continue;
            }
            for names in &name_sets {
                if series.labels.without(names).iter().any(|(name, value)| site.is_external(name, value)) {
                    replaced.insert(series.labels.only(names));
                }
            }
        }
    }
    Ok(replaced)
}

/// Hides the external labels of pushed recorded series from a rule, except those that the rule asks for.
pub(super) fn hide_labels(rule: &Rule, queries: &mut EngineQueries) {
    let pushed = queries.pushed_recordings.clone();
    let is_asked_for = |name: &&String| pushed.recordings.labels.is_asked_for(name, &rule.expr);
    let asked_for: Vec<String> = pushed.hidden_names.iter().filter(is_asked_for).cloned().collect();
    if !asked_for.is_empty() {
        // The other rules of the group see other labels.
        queries.operands = None;
    }
    if asked_for.len() < pushed.hidden_names.len() {
        let view = Box::new(WithoutExternalLabels { pushed, asked_for });
        queries.storage = Arc::new(Relabeled { all: queries.storage.clone(), view });
    }
}

struct WithoutExternalLabels {
    pushed: Arc<PushedRecordings>,
    asked_for: Vec<String>,
}

impl View for WithoutExternalLabels {
    fn labels_of(&self, stored: Labels, _: &[Matcher]) -> Option<Labels> {
        let mut hidden = self.pushed.hidden_labels(&stored);
        hidden.retain(|name| !self.asked_for.iter().any(|asked| asked == name));
        Some(stored.without(&hidden))
    }

    fn changes(&self, matchers: &[Matcher]) -> bool {
        let is_selected = |metric: &String| matchers.iter().all(|it| it.name() != METRIC_NAME || it.matches(metric));
        self.pushed.metrics_with_hidden.iter().any(is_selected)
    }
}

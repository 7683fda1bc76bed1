//! Tells which labels of a new series have new values, for the diagnosis of a label explosion.
//!
//! A head does not know when a value has appeared. But it gives ids in ascending order unless series have been dropped, so a label
//! pair whose first series has a higher id has usually appeared later.

use model::Labels;

use crate::store::series_store::SeriesStore;

/// The lowest id among the series that have a label pair.
pub(crate) fn first_series_with(store: &SeriesStore, name: &str, value: &str) -> Option<u32> {
    let mut first = None;
    store.index.series_with(name, value).any(|series| first.replace(series).is_none());
    first
}

/// The names of the labels whose values have appeared last, or not yet. So `user_id` is newer than `pod` if old pods get new users.
///
/// A release brings new pods together with its new label. So if `instance` is the newest label, the result has all labels whose
/// values the oldest target of the job lacks.
pub(crate) fn labels_with_new_values<'a>(store: &SeriesStore, labels: &'a Labels) -> Vec<&'a str> {
    let age = |name, value| first_series_with(store, name, value).unwrap_or(u32::MAX);
    let newest = labels.iter().map(|(name, value)| age(name, value)).max();
    let is_of_new_target = labels.get("instance").is_some_and(|instance| Some(age("instance", instance)) == newest);
    let oldest_target = if is_of_new_target { first_series_with(store, "job", labels.value("job")) } else { None }
        .and_then(|series| store.label_value(series, "instance"))
        .map(|instance| store.index.series_with("instance", instance).to_set());
    let is_new = |name, value| match &oldest_target {
        Some(series) => !store.index.series_with(name, value).meets(series),
        None => Some(age(name, value)) == newest,
    };
    labels.iter().filter(|(name, value)| is_new(name, value)).map(|(name, _)| name).collect()
}

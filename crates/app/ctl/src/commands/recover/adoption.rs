//! Chooses the cluster whose history is adopted, and takes its data and its settings from it.

use std::collections::BTreeMap;
use std::num::ParseIntError;

use anyhow::{Context, Result, bail};
use bucket::{Bucket, Listed};
use bytes::Bytes;
use cluster_state::ClusterState;
use ownership::{History, Records, is_running};
use shared_state::{Key, SettingsFolder, restored};

use crate::cluster::Cluster;
use crate::hand_over::watching;
use crate::output::{Output, progress};

/// Parses the id of a cluster.
pub(crate) fn cluster_id(text: &str) -> Result<u128, ParseIntError> {
    u128::from_str_radix(text, 16)
}

/// The adoption of a cluster that was seen not to run.
pub(crate) struct Adoption {
    pub(crate) history: History,
    bucket: Bucket,
    /// The records before the watch: those of the cluster, and of the clusters that have begun to adopt it before.
    stopped: BTreeMap<u128, Records>,
}

impl Adoption {
    /// `None` if the cluster has adopted that history already.
    ///
    /// # Errors
    /// If it is not clear which cluster is meant, or that one runs.
    pub(crate) async fn prepare(
        cluster: &Cluster,
        bucket: &Bucket,
        named: Option<u128>,
        output: Output,
    ) -> Result<Option<Self>> {
        let state = cluster.state().await?;
        let histories = History::find(bucket, &state).await?;
        let Some(history) = choose(&histories, named, &state).with_context(|| bucket.url().to_owned())? else {
            return Ok(None);
        };
        progress(output, &history.to_string());
        let lost_id = history.cluster_id;
        let records = Records::read(bucket, lost_id).await?;
        let is_repeated = records.adopters.contains(&state.cluster_id);
        let is_unseen = records.ran_ms.is_none() && named.is_none() && !is_repeated;
        if is_unseen && have_overlapped(&bucket.list("").await?, lost_id, state.cluster_id) {
            bail!(
                "cluster {lost_id:032x} has written to the bucket beside this one, and may still be running: if it is stopped for \
                 good, name it with --cluster"
            );
        }
        let mut stopped = BTreeMap::new();
        for adopter in records.adopters.iter().copied().filter(|_| !is_repeated) {
            if histories.iter().any(|other| other.cluster_id == adopter) {
                bail!(
                    "cluster {adopter:032x} has begun to adopt cluster {lost_id:032x}: repeat the command there, or adopt that one first"
                );
            }
            if !state.runs.history.adopted_clusters.contains(&adopter) {
                stopped.insert(adopter, Records::read(bucket, adopter).await?);
            }
        }
        stopped.insert(lost_id, records);
        for (id, records) in stopped.iter().filter(|_| !is_repeated) {
            if records.ran_ms.is_none() {
                progress(
                    output,
                    &format!("the bucket does not show whether cluster {id:032x} runs: make sure that it is stopped"),
                );
                continue;
            }
            progress(output, &watching(*id));
            if is_running(bucket, *id, &cluster.clock).await? {
                bail!(
                    "cluster {id:032x} is running, and owns these data: stop it first, or adopt a copy of the bucket"
                );
            }
        }
        Ok(Some(Self { history: history.clone(), bucket: bucket.clone(), stopped }))
    }

    /// Takes the data from the lost cluster, which only reads if it comes back.
    pub(crate) async fn begin(&self, adopter: u128) -> Result<()> {
        for (id, before) in &self.stopped {
            if before.adopters.contains(&adopter) {
                continue;
            }
            before.write_adoption(&self.bucket, adopter).await?;
            // An operator may have taken minutes to confirm.
            let mut now = Records::read(&self.bucket, *id).await?;
            now.adopters.retain(|other| *other != adopter);
            if now != *before {
                self.bucket.delete(&before.adoption_key(adopter)).await?;
                bail!("cluster {id:032x} has been started or adopted just now, so nothing was adopted");
            }
        }
        Ok(())
    }

    /// The schedules of silences, the settings of tenants, the rule groups and the edge clusters that only the lost cluster has.
    pub(crate) async fn missing_settings(&self, cluster: &Cluster) -> Result<BTreeMap<Key, Bytes>> {
        let lost_id = self.history.cluster_id;
        let has_own = self.stopped.get(&lost_id).is_some_and(Records::has_incarnation);
        let what = "read the settings of the lost cluster";
        let mut saved = SettingsFolder::Of(lost_id).read(&self.bucket).await.context(what)?;
        if saved.is_empty() && !has_own {
            saved = SettingsFolder::Common.read(&self.bucket).await.context(what)?;
        }
        let state = cluster.shared_state();
        let mut missing = BTreeMap::new();
        for (key, value) in saved {
            let present = state.get(&key).await.with_context(|| format!("read {key}"))?;
            if restored(&key, &value, present.as_ref().map(|entry| &entry.value))?.is_some() {
                missing.insert(key, value);
            }
        }
        Ok(missing)
    }
}

/// Stores settings in the cluster.
pub(crate) async fn add_settings(cluster: &Cluster, settings: BTreeMap<Key, Bytes>) -> Result<()> {
    let state = cluster.shared_state();
    for (key, value) in settings {
        state.restore(&key, &value).await.with_context(|| format!("adopt {key}"))?;
    }
    Ok(())
}

/// Whether the other cluster has written an object after the own one began to, by the clock of the store.
fn have_overlapped(objects: &[Listed], other_id: u128, own_id: u128) -> bool {
    let times_of = |cluster_id: u128| {
        let folder = format!("/{cluster_id:032x}/");
        objects.iter().filter(move |object| object.key.contains(&folder)).map(|object| object.modified_ms)
    };
    times_of(own_id).min().is_some_and(|began_ms| times_of(other_id).any(|written_ms| written_ms > began_ms))
}

/// `None` if the cluster of `state` has adopted the history already.
fn choose<'a>(histories: &'a [History], named: Option<u128>, state: &ClusterState) -> Result<Option<&'a History>> {
    let adopted = &state.runs.history.adopted_clusters;
    let list: String = histories.iter().map(|history| format!("\n  {history}")).collect();
    match (named, histories) {
        (Some(id), _) if adopted.contains(&id) => Ok(None),
        (Some(id), _) if id == state.cluster_id => {
            bail!("{id:032x} is this cluster: `ringwood ctl catalog rebuild` repairs its catalog")
        }
        (None, []) if !adopted.is_empty() => Ok(None),
        (_, []) => bail!(
            "it has no blocks of another cluster: is it the right bucket? `ringwood ctl catalog rebuild` repairs the catalog of \
             this one"
        ),
        (Some(id), _) => match histories.iter().find(|history| history.cluster_id == id) {
            Some(history) => Ok(Some(history)),
            None => bail!("it has no history of cluster {id:032x}, or another cluster has adopted that. It has:{list}"),
        },
        // A command that is repeated must not go on to the next cluster.
        (None, [only]) if adopted.is_empty() => Ok(Some(only)),
        (None, _) => bail!("several clusters have used it: name the one to adopt with --cluster.{list}"),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use cluster_state::RunHistory;

    use super::*;

    fn chosen(clusters: &[u128], named: Option<u128>, adopted: &[u128]) -> Result<Option<u128>, String> {
        let histories: Vec<_> = clusters.iter().map(|id| History { cluster_id: *id, ..History::default() }).collect();
        let mut state = ClusterState { cluster_id: 9, ..ClusterState::default() };
        state.runs.history =
            Arc::new(RunHistory { adopted_clusters: adopted.iter().copied().collect(), ..RunHistory::default() });
        choose(&histories, named, &state).map(|it| it.map(|it| it.cluster_id)).map_err(|error| error.to_string())
    }

    #[test]
    fn a_cluster_that_has_written_beside_this_one_is_no_predecessor() {
        let object = |id: u128, modified_ms| Listed { key: format!("runs/{id:032x}/a"), size_bytes: 1, modified_ms };
        assert!(!have_overlapped(&[object(1, 10), object(9, 20), object(2, 30)], 1, 9));
        assert!(have_overlapped(&[object(1, 10), object(9, 20), object(1, 30), object(9, 40)], 1, 9));
    }

    #[test]
    fn a_cluster_is_chosen_only_if_it_is_named_or_the_only_one() {
        assert_eq!(chosen(&[1], None, &[]), Ok(Some(1)));
        assert_eq!(chosen(&[1, 2], Some(2), &[]), Ok(Some(2)));
        assert_eq!(chosen(&[], None, &[1]), Ok(None));
        assert_eq!(chosen(&[2], Some(1), &[1]), Ok(None));
        let asked = chosen(&[1, 2], None, &[]).unwrap_err();
        assert!(asked.contains("--cluster") && asked.lines().count() == 3, "{asked}");
        assert!(chosen(&[2], None, &[1]).unwrap_err().contains("--cluster"));
        assert!(chosen(&[2], Some(1), &[]).unwrap_err().contains("no history of cluster"));
        assert!(chosen(&[], None, &[]).unwrap_err().contains("right bucket"));
    }
}

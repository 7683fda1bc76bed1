//! Whether the cluster's feature level allows a rolling upgrade.
//!
//! Below [`OLDEST_LIVE_LEVEL`], an ingester of this release is not ready until all ingesters are replaced. A StatefulSet would wait
//! for the first one for ever.

use std::pin::pin;

use anyhow::{Context, Result};
use cluster_state::OLDEST_LIVE_LEVEL;
use futures::{StreamExt, stream};
use serde::Deserialize;
use stdx::error_chain;

use super::release::{CONCURRENCY, Pod, Release, Workload};

/// The fields of `/api/v1/status/cluster` that all releases of the chart have.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd)]
#[serde(rename_all = "camelCase")]
struct Levels {
    /// The level of the cluster, or 0 if the process does not know it yet.
    feature_level: u32,
    /// The highest level that all processes support.
    supported_level: u32,
}

/// The steps that must come first, if running ingesters report too low a level.
///
/// The upgrade goes on if no ingester reports a level: it may be the repair of that cluster, and a stalled rollout loses nothing.
pub(super) async fn check(release: &Release, namespace: &str) -> Option<String> {
    let ingesters: Vec<_> = release.pods.iter().filter(|pod| pod.component() == "ingester").collect();
    let answers = stream::iter(ingesters).map(async |pod| (pod, ask(release, pod).await));
    let mut answers = pin!(answers.buffer_unordered(CONCURRENCY));
    let mut highest = None;
    while let Some((pod, answer)) = answers.next().await {
        match answer {
            // A level is never lowered, so a lower one in another answer is outdated.
            Ok(levels) if levels.feature_level >= OLDEST_LIVE_LEVEL => return None,
            Ok(levels) if levels.feature_level > 0 => highest = highest.max(Some((levels, pod.name()))),
            Ok(_) => println!("warning: {} does not know the feature level yet", pod.name()),
            Err(error) => {
                println!("warning: {} did not report the feature level: {}", pod.name(), error_chain(error.as_ref()));
            }
        }
    }
    highest.map(|(levels, pod)| steps(levels, pod, &release.workloads, namespace))
}

async fn ask(release: &Release, pod: &Pod) -> Result<Levels> {
    #[derive(Deserialize)]
    struct Answer {
        data: Levels,
    }
    let page = release.get(pod, "/api/v1/status/cluster").await?;
    Ok(serde_json::from_str::<Answer>(&page).context("read the status of the cluster")?.data)
}

fn steps(levels: Levels, pod: &str, workloads: &[Workload], namespace: &str) -> String {
    let problem = format!(
        "The cluster is at feature level {}, and a rolling upgrade needs level {OLDEST_LIVE_LEVEL}.",
        levels.feature_level
    );
    let kubectl = format!("kubectl --namespace {namespace}");
    if levels.supported_level >= OLDEST_LIVE_LEVEL {
        return format!(
            "{problem} All processes support that level. Raise it, and repeat the upgrade:\n  \
             {kubectl} exec {pod} -- ringwood ctl finalize"
        );
    }
    let workloads: Vec<_> = workloads.iter().filter(|workload| workload.runs_ringwood()).collect();
    let names: Vec<_> = workloads.iter().map(|workload| format!("{}/{}", workload.kind, workload.name())).collect();
    format!(
        "{problem} Do a stopped upgrade, which leaves a gap in the scrapes:\n\
         1. Correct the values for any other reason below. Under Argo CD or Flux, suspend the automatic sync.\n\
         2. Stop the processes, and wait until their pods are gone:\n  \
         {kubectl} scale --replicas=0 {}\n\
         3. Repeat the upgrade, which starts them.\n\
         4. Scale each workload that has an autoscaler to one pod, because an autoscaler does not start from zero.\n\
         See CHANGELOG.md#upgrade-the-chart.",
        names.join(" ")
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_cluster_whose_processes_support_the_level_may_keep_running() {
        let workloads = [("statefulset", "ingester"), ("statefulset", "store"), ("deployment", "querier")];
        let workloads = workloads.map(|(kind, name)| {
            let selector = json!({"matchLabels": {"app.kubernetes.io/component": name}});
            Workload { kind, object: json!({"metadata": {"name": name}, "spec": {"selector": selector}}) }
        });
        let steps = |supported_level| steps(Levels { feature_level: 7, supported_level }, "pod-0", &workloads, "ops");
        assert!(steps(OLDEST_LIVE_LEVEL).ends_with("kubectl --namespace ops exec pod-0 -- ringwood ctl finalize"));
        assert!(steps(OLDEST_LIVE_LEVEL - 1).contains("scale --replicas=0 statefulset/ingester deployment/querier\n"));
    }
}

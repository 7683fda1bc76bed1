//! Whether the running processes fit into their new memory limits.

use anyhow::{Context, Result};
use futures::{StreamExt, stream};
use stdx::error_chain;

use super::release::{CONCURRENCY, Pod, Release};
use super::volumes::bytes_of;

/// The gauges of a process's memory. The second one includes mapped files, and is the only one before release 0.3.0.
const GAUGES: [&str; 2] = ["ringwood_memory_used_bytes", "process_resident_memory_bytes"];

/// A reason for each component whose limit would fall below what one of its pods uses, or may do so.
pub(super) async fn check(release: &Release, limits: &[(String, String)]) -> Result<Vec<String>> {
    let mut reasons = Vec::new();
    for (component, limit) in limits {
        let value = format!("{component}.resources.limits.memory");
        let limit_bytes = bytes_of(limit).with_context(|| value.clone())?;
        let mut lowered = Vec::new();
        for pod in release.pods.iter().filter(|pod| pod.component() == component) {
            let present = pod.memory_limit().map(bytes_of).transpose().with_context(|| pod.name().to_owned())?;
            if present.is_none_or(|present| limit_bytes < present) {
                lowered.push(pod);
            }
        }
        let answers = stream::iter(lowered).map(async |pod| (pod, used_bytes(release, pod).await));
        let mut largest = None;
        let mut unknown = None;
        for (pod, answer) in answers.buffered(CONCURRENCY).collect::<Vec<_>>().await {
            match answer {
                Ok(bytes) => largest = largest.max(Some((bytes, pod.name()))),
                Err(error) if pod.is_ready() => unknown = Some((pod.name(), error_chain(error.as_ref()))),
                // The upgrade may be the repair of this pod.
                Err(error) => {
                    println!("warning: {} did not report its memory: {}", pod.name(), error_chain(error.as_ref()))
                }
            }
        }
        if let Some((bytes, pod)) = largest.filter(|(bytes, _)| *bytes > limit_bytes) {
            let mebibytes = bytes.div_ceil(1 << 20);
            reasons.push(format!(
                "The pod {pod} uses {mebibytes}Mi of memory, and its limit would be {limit}. Set {value}, for example to {}Mi.",
                2 * mebibytes
            ));
        } else if let Some((pod, error)) = unknown {
            reasons.push(format!(
                "The memory limit of the pod {pod} would fall to {limit}, and the pod did not report what it uses: {error}. \
                 With access control, keep access.secret in this upgrade. If the Job can't reach pods, check the limit with \
                 `kubectl top pods`, and set {value} in an upgrade of its own with upgradeJob.enabled: false."
            ));
        }
    }
    Ok(reasons)
}

async fn used_bytes(release: &Release, pod: &Pod) -> Result<u64> {
    used_bytes_on(&release.get(pod, "/metrics").await?).context("its metrics have no gauge of its memory")
}

fn used_bytes_on(page: &str) -> Option<u64> {
    let gauge = |name| page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse::<f64>().ok());
    GAUGES.into_iter().find_map(gauge).map(|bytes| bytes as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mapped_files_count_only_if_the_process_does_not_tell_them_apart() {
        let resident = "# TYPE process_resident_memory_bytes gauge\nprocess_resident_memory_bytes 3e9\n";
        assert_eq!(used_bytes_on(resident), Some(3_000_000_000));
        assert_eq!(used_bytes_on(&format!("{resident}ringwood_memory_used_bytes 1024\n")), Some(1024));
        assert_eq!(used_bytes_on("ringwood_memory_used_bytes_peak 1\n"), None);
    }
}

//! Merges what the objects of prometheus-operator say with the configuration file.

use config::Loaded;
use model::{Labels, RingName};
use monitor_watch::Monitored;

/// The label by which series of different clusters are told apart.
const CLUSTER: &str = "cluster";

/// Adds the scrape configurations for monitors to those of the configuration file, whose jobs take precedence.
pub(crate) fn add(monitored: &Monitored, loaded: &mut Loaded) {
    for config in &monitored.scrape_configs {
        if loaded.scrape_configs.iter().any(|known| known.job_name == config.job_name) {
            tracing::warn!(job = config.job_name, "the configuration file has a job of this name, too, and is used");
            continue;
        }
        loaded.scrape_configs.push(config.clone());
        loaded.config.scrape_configs.push(config.clone());
    }
}

/// The external labels: those of the configuration file, or else of the Prometheus resource. The latter often has the same name in
/// all clusters, so these labels always name the cluster.
pub(crate) fn external_labels(monitored: &Monitored, configured: Labels, ring: &RingName) -> Labels {
    let labels = &monitored.external_labels;
    if !configured.is_empty() || labels.is_empty() {
        return configured;
    }
    if !ring.is_named() || labels.get(CLUSTER).is_some() {
        return labels.clone();
    }
    Labels::from_pairs(labels.iter().chain([(CLUSTER, ring.as_str())]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_of_the_resource_name_the_cluster() {
        let labels = |pairs: &[(&str, &str)]| Labels::from_pairs(pairs.iter().copied());
        let own = labels(&[("prometheus", "monitoring/k8s")]);
        let monitored = Monitored { external_labels: own.clone(), ..Monitored::default() };
        let ring = RingName::new("east").unwrap();
        let unnamed = RingName::default();
        let of = |configured: &Labels, ring| external_labels(&monitored, configured.clone(), ring);
        assert_eq!(of(&Labels::empty(), &ring), labels(&[("cluster", "east"), ("prometheus", "monitoring/k8s")]));
        assert_eq!(of(&Labels::empty(), &unnamed), own);
        assert_eq!(of(&labels(&[("a", "b")]), &ring), labels(&[("a", "b")]));
        assert_eq!(external_labels(&Monitored::default(), Labels::empty(), &ring), Labels::empty());
    }
}

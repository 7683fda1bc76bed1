//! Tells which rings of scrapers do not apply a change of the entries at once.

use std::collections::BTreeSet;

use anyhow::Result;
use cluster_state::ClusterState;
use model::RingName;
use proto::meta::StatusReply;

use crate::cluster::{Cluster, ORDER_LIMIT, failed};

/// A message names this many rings, and counts the others.
const MAX_NAMED_RINGS: usize = 20;

/// The rings whose scrapers go on as before when the entries change.
#[derive(Debug, Default)]
pub(super) struct LaggingRings {
    /// The rings with scrapers of a release that does not know all kinds of entries.
    pub(super) outdated: BTreeSet<String>,
    /// The other rings that have no scraper in contact.
    pub(super) silent: BTreeSet<String>,
}

/// The status of the cluster, with the last reports of all rings and processes.
pub(super) async fn load_reports(cluster: &Cluster) -> Result<StatusReply> {
    cluster.client.status(ORDER_LIMIT).await.map_err(|error| failed("load the cluster status from meta", &error))
}

impl LaggingRings {
    pub(super) fn find(state: &ClusterState, status: &StatusReply) -> Self {
        let mut lagging = Self::default();
        for (name, report) in status.ring_reports.iter().flat_map(|reports| &reports.rings) {
            // The rings of rulers and other workers begin with an underscore, and scrape nothing.
            let Some(ring) = RingName::new(name).filter(|ring| ring.is_named() && !name.starts_with('_')) else {
                continue;
            };
            let has_scrapers = state.scrapers.ring(&ring).is_some_and(|ring| !ring.members.is_empty());
            match report.contact_ms {
                None => {}
                Some(_) if !report.applies_filters => drop(lagging.outdated.insert(name.clone())),
                Some(_) if !has_scrapers => drop(lagging.silent.insert(name.clone())),
                Some(_) => {}
            }
        }
        lagging
    }

    /// A line for each kind of ring that there is.
    pub(super) fn warnings(&self) -> Vec<String> {
        let kinds = [
            (&self.outdated, "run an earlier release, and ignore the entries that name instance or choose operations"),
            (&self.silent, "are not in contact, and learn of changes when they return. Their backlog is not changed"),
        ];
        let warning = |(rings, why): (&BTreeSet<String>, &str)| {
            let mut names: Vec<String> = rings.iter().take(MAX_NAMED_RINGS).cloned().collect();
            names
                .extend((rings.len() > MAX_NAMED_RINGS).then(|| format!("and {} more", rings.len() - MAX_NAMED_RINGS)));
            (!names.is_empty()).then(|| format!("Warning: the scrapers of these sites {why}: {}.", names.join(", ")))
        };
        kinds.into_iter().filter_map(warning).collect()
    }
}

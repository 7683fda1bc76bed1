//! Tells the authors of AlertmanagerConfig objects in an edge cluster that these have no effect there.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use kubernetes::{ApiServer, Kubernetes, Selectors};
use monitor_watch::{AlertmanagerConfig, Event, write_events};
use tokio::sync::watch;

use crate::process::Process;

/// Keeps an event for each such object.
///
/// # Errors
/// If the settings for the API server can't work.
pub(crate) fn report(process: &Process, kubernetes: &Kubernetes) -> Result<()> {
    let server = &ApiServer::InCluster;
    let objects = kubernetes.watch::<AlertmanagerConfig>(server, None, &Selectors::default());
    let objects = objects.context("--kubernetes.rules")?;
    let requests = kubernetes.requests(server).context("--kubernetes.rules")?;
    let message = format!(
        "Ringwood does not read this object at the edge site {}, whose alerts the central cluster sends. Create it in the Kubernetes \
         cluster of the central release, and add this site to alertmanager.configObjects.clusters there.",
        process.flags.scrape.ring
    );
    let (events, current) = watch::channel(BTreeSet::new());
    process.tasks.spawn_until_stopped("edge-events", write_events(current, requests, process.clock.clone()));
    process.tasks.spawn_until_stopped("edge-alertmanager-configs", async move {
        let event = |object: &AlertmanagerConfig| Event {
            subject: object.subject(),
            reason: "NotReadAtEdge",
            message: message.clone(),
        };
        loop {
            objects.take_changes();
            events.send_replace(objects.objects().iter().map(|object| event(object)).collect());
            objects.changed().await;
        }
    });
    Ok(())
}

//! Loads the events of a cluster, and adds those of commands.

use anyhow::{Context, Result};
use cluster_status::{Event, add_events};
use peers::ApiClient;
use stdx::{Clock, error_chain, event};

use crate::cluster::{Cluster, ORDER_LIMIT, failed, url_of};
use crate::flags::Place;
use crate::output::CommandOutput;

const MAX_TEXT_CHARS: usize = 400;

pub(crate) async fn load(place: &Place) -> Result<Vec<Event>> {
    if place.peers.is_empty() {
        let url = url_of(place).trim_end_matches('/');
        let api = ApiClient::new(place.http_config.as_deref(), Clock::system())?;
        return api.events(url).await.with_context(|| url.to_owned());
    }
    let cluster = Cluster::connect(place).await?;
    Event::load(&cluster.client, ORDER_LIMIT).await.map_err(|error| failed("load the events from meta", &error))
}

/// Tells the cluster how a backup has ended, for `ctl doctor`.
pub(crate) async fn note_backup(cluster: &Cluster, outcome: &Result<CommandOutput>) {
    let text =
        outcome.as_ref().map_or_else(|error| error_chain(error.as_ref()), |it| it.text.trim().replace('\n', " "));
    add(cluster, event::BACKUP, !outcome.as_ref().is_ok_and(|it| it.is_good), &text).await;
}

/// Tells the cluster what a command has changed, where meta does not see that itself.
pub async fn note_change(cluster: &Cluster, text: &str) {
    add(cluster, event::CHANGE, false, text).await;
}

async fn add(cluster: &Cluster, name: &'static str, is_warning: bool, text: &str) {
    let event = proto::health::Event {
        time_ms: cluster.clock.wall_ms(),
        kind: event::kind(name).to_owned(),
        is_warning,
        process: "ctl".to_owned(),
        text: stdx::without_url_secrets(text).chars().take(MAX_TEXT_CHARS).collect(),
    };
    if let Err(error) = add_events(&cluster.client, &[event], ORDER_LIMIT).await {
        eprintln!("warning: this command is missing from the events of the cluster: {error}");
    }
}

//! `ctl events`.

use anyhow::Result;
use api::rfc3339;
use clap::Args;
use cluster_status::Event;
use model::Timestamp;
use serde_json::json;
use stdx::event;

use crate::events::load;
use crate::flags::Place;
use crate::output::CommandOutput;
use crate::table::Table;

/// The flags of `ctl events`.
#[derive(Debug, Args)]
pub(crate) struct EventOptions {
    /// Only events of this kind.
    #[arg(long, value_parser = event::kinds())]
    kind: Option<String>,
    /// Only events from this time on: a date, RFC 3339, or seconds since 1970.
    #[arg(long, value_parser = shared_flags::time)]
    start: Option<Timestamp>,
}

pub(crate) async fn list(place: &Place, options: &EventOptions) -> Result<CommandOutput> {
    let mut events = load(place).await?;
    events.retain(|it| options.kind.as_ref().is_none_or(|kind| *kind == it.kind));
    events.retain(|it| options.start.is_none_or(|start| start.as_ms() <= it.time_ms));
    let mut table = Table::new(&["TIME", "KIND", "PROCESS", "EVENT"]);
    for Event { time_ms, kind, is_warning, process, text } in events.clone() {
        let text = if is_warning { format!("warning: {text}") } else { text };
        table.row(vec![rfc3339(Timestamp(time_ms / 1000 * 1000)), kind, process, text]);
    }
    Ok(CommandOutput::good(json!({"events": events}), table.to_text()))
}

//! `ringwood ctl clusters`.

mod invite;

use anyhow::{Context, Result};
use clap::Subcommand;
use cluster_status::RingReport;
use join::JoinToken;
use model::{RingName, Timestamp, format_duration};
use proto::join::RevokeRequest;
use proto::join::join_client::JoinClient;
use proto::join::revoke_request::Subject;
use serde_json::json;
use stdx::Clock;

use crate::cluster::{self, Cluster, ORDER_LIMIT, failed};
use crate::flags::Place;
use crate::output::{CommandOutput, confirm_on_terminal, staleness_text};
use crate::table::{Table, mebibytes, plain};

/// The commands of `ringwood ctl clusters`.
#[derive(Debug, Subcommand)]
pub(crate) enum ClustersCommand {
    /// Make a join token, and print the `helm install` command with which an edge cluster joins.
    Invite(invite::Options),
    /// List all rings with their last contact, backlog, targets, series, version and the end of their certificate.
    List,
    /// Remove the ring of a cluster, and revoke its certificates. Its samples are kept.
    Remove {
        /// Name of the ring.
        #[arg(value_parser = shared_flags::scrape_ring, required_unless_present = "join_token")]
        ring: Option<RingName>,
        /// Revoke this join token instead. The rings that have joined with it stay.
        #[arg(long, conflicts_with = "ring")]
        join_token: Option<String>,
        /// Skip the confirmation.
        #[arg(long)]
        yes: bool,
    },
}

pub(crate) async fn run(place: &Place, command: ClustersCommand) -> Result<CommandOutput> {
    match command {
        ClustersCommand::Invite(options) => invite::run(place, &options).await,
        ClustersCommand::List => list(place).await,
        ClustersCommand::Remove { ring: Some(ring), yes, .. } => {
            confirm_on_terminal(yes, &format!("Ring {ring} and its key will be refused."))?;
            revoke(place, &format!("remove ring {ring}"), Subject::Ring(ring.as_str().to_owned())).await?;
            Ok(CommandOutput::good(json!({"ring": ring.as_str()}), format!("ring {ring} is removed and revoked\n")))
        }
        ClustersCommand::Remove { join_token, .. } => {
            let token: JoinToken = join_token.unwrap_or_default().parse().context("--join-token")?;
            revoke(place, "revoke the join token", Subject::TokenHash(token.hash())).await?;
            Ok(CommandOutput::good(json!({}), "the join token is revoked\n"))
        }
    }
}

async fn revoke(place: &Place, what: &str, subject: Subject) -> Result<()> {
    let cluster = Cluster::connect(place).await?;
    let revoked = cluster.client.ask_leader(ORDER_LIMIT, |leader| {
        let request = RevokeRequest { subject: Some(subject.clone()) };
        async move { JoinClient::new(leader).revoke(request).await }
    });
    revoked.await.map(drop).map_err(|error| failed(what, &error))
}

async fn list(place: &Place) -> Result<CommandOutput> {
    let mut status = cluster::status(place).await?;
    status.rings.retain(|ring| !ring.name.is_empty() || ring.scrapers > 0);
    let now_ms = Clock::system().wall_ms();
    let mut table = Table::new(&[
        "RING",
        "SCRAPERS",
        "LAST CONTACT",
        "BACKLOG",
        "TARGETS",
        "SERIES",
        "VERSION",
        "CERTIFICATE ENDS",
    ]);
    for ring in &status.rings {
        let reported = ring.last_report.as_ref().map(|report| cells_of(report, now_ms)).unwrap_or_default();
        let cells = [ring.name.clone(), ring.scrapers.to_string()].into_iter().chain(reported);
        table.row(cells.map(|cell| plain(&cell)).collect());
    }
    let text = staleness_text(&status) + &table.to_text();
    Ok(CommandOutput::good(json!({"rings": status.rings}), text).failed_if_stale(&status))
}

fn cells_of(report: &RingReport, now_ms: i64) -> [String; 6] {
    let backlog = match (report.has_backlog, report.backlog_bytes) {
        (false, _) => "none".to_owned(),
        (true, 0) => "some".to_owned(),
        (true, bytes) => mebibytes(bytes),
    };
    [
        format!("{} ago", format_duration((now_ms - report.contact_ms).max(0) / 1000 * 1000)),
        backlog,
        report.targets.to_string(),
        report.series.map(|series| series.to_string()).unwrap_or_default(),
        report.versions.join(" "),
        report.certificate_expires_ms.map(|ms| api::rfc3339(Timestamp(ms))).unwrap_or_default(),
    ]
}

//! The role `querier`: answers queries, and sends its share of `remote_write`.
//!
//! Needs the querier service, which the HTTP API reads. Starts remote write and remote read, and opens the file of active queries.

mod remote;

use std::sync::Arc;

pub(crate) use self::remote::Remote;
use crate::addresses::{http_address, member_name};
use crate::process::Process;
use crate::queries::ActiveQueries;
use crate::services::Services;

/// A running querier.
pub(crate) struct QuerierRole {
    pub(crate) remote: Arc<Remote>,
    /// `None`: the file can't be opened.
    pub(crate) active_queries: Option<ActiveQueries>,
}

impl QuerierRole {
    pub(super) fn start(process: &Process, services: &Services) -> Self {
        let flags = &process.flags;
        let config = remote_write::Config {
            name: member_name(flags),
            address: http_address(flags),
            tenant: flags.scrape.tenant.clone(),
            late_window: flags.remote.write_late_window,
        };
        let remote = Remote::start(process, &services.client, services.querier(), config);
        Self { remote: Arc::new(remote), active_queries: active_queries(process) }
    }
}

/// Opens the file of active queries, and logs those that the previous process did not finish. If that fails, the querier runs
/// without the file.
fn active_queries(process: &Process) -> Option<ActiveQueries> {
    let folder = &process.flags.storage.path;
    let path = folder.join("queries.active");
    let opened = std::fs::create_dir_all(folder)
        .and_then(|()| ActiveQueries::open(&path, process.flags.query.max_concurrency, process.clock.clone()));
    match opened {
        Ok((active, unfinished)) => {
            for query in unfinished {
                tracing::warn!(query, "query was active when the previous process ended");
            }
            Some(active)
        }
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "can't open the file of active queries");
            None
        }
    }
}

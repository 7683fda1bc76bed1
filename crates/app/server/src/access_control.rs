//! The access control of the HTTP server: `--access.file`.

use access::Access;
use anyhow::{Context, Result};
use stdx::Clock;

use crate::cluster_port;
use crate::flags::ServerFlags;

const PLAIN_TEXT: &str = "Access control can be bypassed: without --cluster.tls=required, everybody who reaches the gRPC port of an \
                          ingester or a gateway can read, write and delete the data of all tenants.";

/// Loads the file, if there is one.
///
/// # Errors
/// The mistakes in it.
pub(crate) fn load(flags: &ServerFlags, clock: &Clock) -> Result<Option<Access>> {
    let Some(file) = &flags.web.access_file else { return Ok(None) };
    let access = Access::load(file, clock.clone()).context("--access.file")?;
    if let Err(error) = access.check_tokens() {
        tracing::error!(error = stdx::error_chain(&error), "some users of --access.file are locked out");
    }
    if let Some(warning) = warning(flags) {
        tracing::warn!("{warning}");
    }
    if access.has_passwords() && flags.web.config_file.is_none() {
        tracing::warn!(
            "the access file has basic_auth_users, who can't log in without their passwords in --web.config.file"
        );
    }
    Ok(Some(access))
}

/// Loads the file again.
///
/// # Errors
/// The mistakes in it.
pub(crate) fn reload(access: Option<&Access>) -> Result<()> {
    access.map_or(Ok(()), Access::reload).context("--access.file")
}

/// Why the access control of this process protects nothing.
pub(crate) fn warning(flags: &ServerFlags) -> Option<&'static str> {
    (flags.web.access_file.is_some() && cluster_port::plain_text_warning(flags).is_some()).then_some(PLAIN_TEXT)
}

//! `ringwood tool check-tenants` and `check-access`.

use std::path::Path;
use std::process::ExitCode;

use access::Access;
use anyhow::{Context, Result};
use stdx::Clock;
use tenant_settings::Document;

pub(crate) fn tenants(file: &Path, site_label: &str) -> Result<ExitCode> {
    let name = || file.display().to_string();
    let bytes = std::fs::read(file).with_context(name)?;
    if let Some(warning) = Document::parse_for(&bytes, site_label).with_context(name)?.warning() {
        eprintln!("warning: {warning}");
    }
    println!("{} is valid", file.display());
    Ok(ExitCode::SUCCESS)
}

/// It is async because the clients for OIDC and Kubernetes need a runtime. They send no request.
pub(crate) async fn access(file: &Path) -> Result<ExitCode> {
    Access::load(file, Clock::system())?.check_tokens()?;
    println!("{} is valid", file.display());
    Ok(ExitCode::SUCCESS)
}

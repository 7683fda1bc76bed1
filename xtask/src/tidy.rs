//! Checks the project rules that rustc and clippy do not cover.

mod architecture;
mod errors;
mod features;
mod formats;
mod imports;
mod layers;
mod links;
mod sources;
mod test_targets;

use crate::Findings;
use crate::workspace::{Workspace, files};

pub(crate) fn check() -> Result<String, Findings> {
    let Workspace { root, packages } = Workspace::read()?;
    let mut findings = layers::check(&packages);
    findings.extend(architecture::check(&root)?);
    findings.extend(errors::check(&root)?);
    findings.extend(features::check()?);
    findings.extend(formats::check(&root));
    findings.extend(imports::check(&root));
    findings.extend(links::check(&root));
    findings.extend(sources::check(&root));
    findings.extend(test_targets::check(&packages));
    if findings.is_empty() { Ok(format!("tidy: {} packages are in order", packages.len())) } else { Err(findings) }
}

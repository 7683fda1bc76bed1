//! The rule files of tenants: `--rules.tenants-path`.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use model::{Labels, TenantId};
use rules::Defaults;

use crate::rule_files;
use crate::rule_sources::{Offer, Offers, Source};

/// Reads the folder of each tenant. A file with a mistake keeps its text of `before`, and concerns no other file.
///
/// # Errors
/// If the directory can't be listed, or has a folder whose name is no tenant.
pub(super) fn read(directory: &Path, defaults: &Defaults, before: &Offers) -> Result<Offers> {
    let place = |path: &Path| format!("--rules.tenants-path: {}", path.display());
    let mut offers = BTreeMap::new();
    for folder in list(directory).with_context(|| place(directory))? {
        if !folder.is_dir() {
            if is_rule_file(&folder) {
                bail!("{}: a rule file must be in the folder of its tenant", place(&folder));
            }
            continue;
        }
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        if name == "lost+found" {
            // The directory is the root of a volume.
            continue;
        }
        let tenant: TenantId = shared_flags::tenant(&name).with_context(|| place(&folder))?;
        let former = before.get(&tenant).map_or(&[][..], |offer| &offer.sources);
        let offer = offers.entry(tenant).or_default();
        read_folder(&folder, defaults, former, offer);
    }
    Ok(offers)
}

fn read_folder(folder: &Path, defaults: &Defaults, former: &[Source], offer: &mut Offer) {
    let paths = match list(folder) {
        Ok(paths) => paths,
        Err(error) => {
            offer.warnings.push(format!("{}: {error}; the previous rules stay", folder.display()));
            return offer.sources.extend_from_slice(former);
        }
    };
    for path in paths.iter().filter(|path| is_rule_file(path)) {
        let name = path.to_string_lossy().into_owned();
        let check = |text: &str| rule_files::parse(&name, text, defaults, Some(&mut re2::Allowance::default()));
        match rule_files::text_of(path).and_then(|text| check(&text).map(|_| text)) {
            Ok(text) => {
                offer.sources.push(Source::File { name, text: text.into(), scope: Labels::empty(), is_enforced: false })
            }
            Err(mistakes) => {
                let kept = former.iter().find(|it| matches!(it, Source::File { name: own, .. } if *own == name));
                let effect = if kept.is_some() { "its previous rules stay" } else { "it is left out" };
                offer.warnings.extend(mistakes.into_iter().map(|mistake| format!("{mistake}; {effect}")));
                offer.sources.extend(kept.cloned());
            }
        }
    }
}

/// The entries of a folder, sorted, without hidden ones such as the `..data` of a volume of Kubernetes.
fn list(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        if !entry.file_name().as_encoded_bytes().starts_with(b".") {
            paths.push(entry.path());
        }
    }
    paths.sort();
    Ok(paths)
}

fn is_rule_file(path: &Path) -> bool {
    path.extension().is_some_and(|extension| ["yml", "yaml", "json", "rules"].iter().any(|known| extension == *known))
}

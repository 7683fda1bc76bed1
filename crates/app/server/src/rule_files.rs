//! Loads rule files.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use config::{Files, Loaded, RealFiles};
use promql::ParseOptions;
use rules::{Defaults, FileOptions, Group, Mistake, read_file};

/// The settings of groups that have none of their own.
pub(crate) fn defaults(loaded: &Loaded, syntax: ParseOptions) -> Defaults {
    let global = &loaded.config.global;
    Defaults {
        interval: global.evaluation_interval,
        query_offset: global.rule_query_offset,
        syntax,
        names: global.names(),
    }
}

/// The groups of all files that the patterns name.
///
/// # Errors
/// All mistakes in them, a line each.
pub fn load<'a>(patterns: impl Iterator<Item = &'a str>, defaults: &Defaults) -> Result<Vec<Group>> {
    let mut groups = Vec::new();
    let mut mistakes = Vec::new();
    for path in matching(patterns)? {
        let name = path.to_string_lossy();
        match text_of(&path).and_then(|text| parse(&name, &text, defaults, None)) {
            Ok(found) => groups.extend(found),
            Err(found) => mistakes.extend(found),
        }
    }
    if mistakes.is_empty() { Ok(groups) } else { Err(anyhow!(mistakes.join("\n"))) }
}

/// The groups in the text of a rule file. See [`Group::bounded`] for `regexes`.
///
/// # Errors
/// All mistakes in it, each with the file's name.
pub(crate) fn parse(
    name: &str,
    text: &str,
    defaults: &Defaults,
    regexes: Option<&mut re2::Allowance>,
) -> Result<Vec<Group>, Vec<String>> {
    let options = FileOptions { names: defaults.names, syntax: defaults.syntax, ..FileOptions::default() };
    let with_name = |mistake: Mistake| format!("{name}: {mistake}");
    let file = read_file(text, &options).map_err(|mistakes| mistakes.into_iter().map(with_name).collect::<Vec<_>>())?;
    file.prepare(name, defaults, regexes).map_err(|mistake| vec![with_name(mistake)])
}

/// The text of a rule file, whatever its encoding.
pub(crate) fn text_of(path: &Path) -> Result<String, Vec<String>> {
    let fail = |what: String| vec![format!("{}: {what}", path.display())];
    let bytes = RealFiles.read(path).map_err(|error| fail(error.to_string()))?;
    let text = yaml::decode(&bytes).map_err(|error| fail(yaml::Mistakes::from(error).to_string()))?;
    Ok(text.into_owned())
}

/// The files that patterns name, each once.
///
/// # Errors
/// If a folder can't be listed.
fn matching<'a>(patterns: impl Iterator<Item = &'a str>) -> Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    let mut seen = BTreeSet::new();
    for pattern in patterns {
        let found = RealFiles.matching(Path::new(pattern));
        let found = found.with_context(|| format!("error retrieving rule files for {pattern}"))?;
        paths.extend(found.into_iter().filter(|path| seen.insert(path.clone())));
    }
    Ok(paths)
}

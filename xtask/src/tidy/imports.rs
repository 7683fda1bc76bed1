//! Checks the imports within the crate `api`: they have no cycle, and only the router imports the handlers of a subject.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use super::{Findings, files};

const SOURCES: &str = "crates/app/api/src";
/// The module whose children are the subjects.
const ROUTES: &str = "routes";
/// The modules that may import every subject.
const ABOVE_SUBJECTS: [&str; 4] = ["lib", "endpoint", "router", ROUTES];

/// The source of each module, by its path without `.rs`, such as `routes/query`.
type Modules = BTreeMap<String, String>;
type Imports<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

pub(super) fn check(root: &Path) -> Findings {
    let folder = root.join(SOURCES);
    let mut modules = Modules::new();
    for path in files(&folder, &[".rs"]) {
        let name = path.strip_prefix(&folder).unwrap_or(&path).with_extension("");
        match fs::read_to_string(&path) {
            Ok(text) => modules.insert(name.display().to_string(), text),
            Err(error) => return vec![format!("read {}: {error}", path.display())],
        };
    }
    if !modules.contains_key(ROUTES) {
        return vec![format!("{SOURCES}/{ROUTES}.rs: does not exist")];
    }
    violations(&modules).iter().map(|violation| format!("{SOURCES}/{violation}")).collect()
}

fn violations(modules: &Modules) -> Findings {
    let imports: Imports<'_> = modules.keys().map(|name| (name.as_str(), imports_of(name, modules))).collect();
    let mut findings = Findings::new();
    for (module, imported) in &imports {
        for other in imported {
            let is_foreign = subject_of(other).is_some() && subject_of(other) != subject_of(module);
            if is_foreign && !ABOVE_SUBJECTS.contains(module) {
                findings.push(format!("{module}.rs: imports {other}.rs; move what both need out of {ROUTES}/"));
            } else if reaches(&imports, other, module, &mut BTreeSet::new()) {
                findings.push(format!("{module}.rs: its import of {other}.rs is part of a cycle"));
            }
        }
    }
    findings
}

fn subject_of(module: &str) -> Option<&str> {
    module.strip_prefix(ROUTES)?.split('/').nth(1)
}

fn reaches<'a>(imports: &Imports<'a>, from: &'a str, to: &str, seen: &mut BTreeSet<&'a str>) -> bool {
    from == to || (seen.insert(from) && imports[from].iter().any(|next| reaches(imports, next, to, seen)))
}

/// The other modules that a module names outside of its comments and unit tests.
fn imports_of<'a>(module: &str, modules: &'a Modules) -> BTreeSet<&'a str> {
    let code = modules[module].split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let lines: Vec<&str> = code.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    let paths = paths_in(&lines.join("\n"));
    paths.iter().filter_map(|path| resolve(path, module, modules)).filter(|other| *other != module).collect()
}

/// The paths of several segments, with `a::{b, c}` as `a::b` and `a::c`.
fn paths_in(code: &str) -> Vec<String> {
    let is_delimiter = |c: char| !c.is_alphanumeric() && c != '_' && c != ':';
    let mut paths = Vec::new();
    let mut prefixes = Vec::new();
    for piece in code.split_inclusive(is_delimiter) {
        let word = piece.trim_end_matches(is_delimiter);
        if piece.ends_with("::{") {
            prefixes.push(word);
        } else if word.contains("::") || (!prefixes.is_empty() && !word.is_empty()) {
            paths.push(prefixes.concat() + word);
        }
        if piece.ends_with('}') {
            prefixes.pop();
        }
    }
    paths
}

/// The innermost module of a path that is written in the module `from`. For a path of another crate, that is `from`.
fn resolve<'a>(path: &str, from: &str, modules: &'a Modules) -> Option<&'a str> {
    let mut found: Vec<&str> = from.split('/').filter(|name| *name != "lib").collect();
    for segment in path.split("::") {
        match segment {
            "self" => {}
            "crate" => found.clear(),
            "super" => found.truncate(found.len().saturating_sub(1)),
            child if modules.contains_key(&[&found[..], &[child]].concat().join("/")) => found.push(child),
            _ => break,
        }
    }
    let name = if found.is_empty() { "lib".to_owned() } else { found.join("/") };
    modules.get_key_value(&name).map(|(name, _)| name.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cycles_and_imports_of_other_subjects_are_found() {
        let modules = [
            ("app", "mod gate;\nuse gate::Gate;"),
            ("app/gate", "fn enter(app: &super::App) {}"),
            ("json", "/// See [`crate::routes::query`].\n#[cfg(test)]\nmod tests {\n use crate::routes::query; }"),
            ("routes", "const ALL: [Declare; 2] = [query::routes, rules::routes];"),
            ("routes/query", "use crate::{\n json::Json,\n routes::{rules::all},\n};"),
            ("routes/rules", "use crate::app::App;"),
        ];
        let modules = modules.map(|(name, text)| (name.to_owned(), text.to_owned()));
        let expected = [
            "app.rs: its import of app/gate.rs is part of a cycle",
            "app/gate.rs: its import of app.rs is part of a cycle",
            "routes/query.rs: imports routes/rules.rs; move what both need out of routes/",
        ];
        assert_eq!(violations(&modules.into()), expected);
    }
}

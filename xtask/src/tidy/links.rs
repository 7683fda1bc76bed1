//! Checks that references to files and headings lead somewhere: links and paths in Markdown files, and names of the manual's pages
//! in code, alerts and messages.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::{Findings, files};

/// The kinds of files that name pages of the manual. `xtask/released-links.txt` is one of them.
const SOURCES: [&str; 8] = [".rs", ".proto", ".ts", ".tsx", ".yml", ".yaml", ".tpl", ".txt"];

pub(super) fn check(root: &Path) -> Findings {
    let mut findings = Findings::new();
    for path in files(root, &[&SOURCES[..], &[".md"]].concat()) {
        let shown = path.strip_prefix(root).unwrap_or(&path).display();
        let text = match fs::read(&path) {
            Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            Err(error) => {
                findings.push(format!("{shown}: {error}"));
                continue;
            }
        };
        let problems = match path.extension().is_some_and(|extension| extension == "md") {
            true => check_page(root, &path, &text),
            false => check_source(root, &text),
        };
        findings.extend(problems.into_iter().map(|(line, problem)| format!("{shown}:{line}: {problem}")));
    }
    findings
}

/// The problems of a Markdown file, with their line numbers.
fn check_page(root: &Path, page: &Path, text: &str) -> Vec<(usize, String)> {
    let mut problems = Vec::new();
    for (number, line) in prose(text) {
        for link in links(line).into_iter().filter(|link| !link.contains("://") && !link.starts_with("mailto:")) {
            let (file, anchor) = link.split_once('#').unwrap_or((&link, ""));
            let target = if file.is_empty() { page.to_owned() } else { page.parent().unwrap_or(root).join(file) };
            problems.extend(problem(&target, anchor).map(|problem| (number, format!("{link}: {problem}"))));
        }
        for code in line.split('`').skip(1).step_by(2).filter(|code| is_missing_path(root, code)) {
            problems.push((number, format!("{code}: there is no such file")));
        }
    }
    problems
}

/// The problems of another file, whose references are relative to the root. Its unit tests are left out.
fn check_source(root: &Path, text: &str) -> Vec<(usize, String)> {
    let code = text.split("#[cfg(test)]\nmod ").next().unwrap_or_default();
    let mut problems = Vec::new();
    for (number, line) in (1..).zip(code.lines()) {
        for word in line.split(|c| !is_path_character(c) && c != '#').map(|word| word.trim_end_matches('.')) {
            let (file, anchor) = word.split_once('#').unwrap_or((word, ""));
            if (file.starts_with("docs/") && file.ends_with(".md")) || file == "SECURITY.md" {
                problems
                    .extend(problem(&root.join(file), anchor).map(|problem| (number, format!("{word}: {problem}"))));
            }
        }
    }
    problems
}

/// What is wrong with a reference to a file, and to one of its headings unless `anchor` is empty.
fn problem(target: &Path, anchor: &str) -> Option<&'static str> {
    if !target.is_file() && !target.is_dir() {
        return Some("there is no such file");
    }
    let has_anchor = || fs::read_to_string(target).is_ok_and(|text| anchors(&text).contains(anchor));
    (!anchor.is_empty() && !has_anchor()).then_some("there is no such heading")
}

/// Whether a code span is a path that begins with a folder of the repository, or with the subject and name of a crate, and leads
/// nowhere. A component in capitals is a placeholder.
fn is_missing_path(root: &Path, code: &str) -> bool {
    let is_placeholder = |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_uppercase());
    let parts: Vec<&str> = code.split('/').collect();
    let [first, second, ..] = parts[..] else { return false };
    if !code.chars().all(is_path_character) || parts.iter().copied().any(is_placeholder) {
        return false;
    }
    let base = match first {
        "crates" | "deploy" | "docs" | "fuzz" | "proto" | "tests" | "web" | "xtask" => root.to_owned(),
        _ if root.join("crates").join(first).join(second).join("Cargo.toml").is_file() => root.join("crates"),
        _ => return false,
    };
    problem(&base.join(code), "").is_some()
}

fn is_path_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || "/._-".contains(c)
}

/// The lines outside of code blocks, with their numbers.
fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut is_code = false;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

/// The targets of the links and images of a line, outside of its code spans.
fn links(line: &str) -> Vec<String> {
    let text = line.split('`').step_by(2).collect::<Vec<_>>().join(" ");
    text.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0.to_owned())).collect()
}

/// The anchors that GitHub gives the headings of a page. A repeated one gets a number.
fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for (_, line) in prose(text).filter(|(_, line)| line.starts_with('#')) {
        let heading = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        let plain: String = heading.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect();
        let numbered = (1..).map(|number| format!("{plain}-{number}"));
        let free = std::iter::once(plain.clone()).chain(numbered).find(|anchor| !anchors.contains(anchor));
        anchors.extend(free);
    }
    anchors
}

#[cfg(test)]
mod tests {
    use super::*;

    fn root() -> &'static Path {
        Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
    }

    fn shown(problems: Vec<(usize, String)>) -> Vec<String> {
        problems.into_iter().map(|(line, problem)| format!("{line}: {problem}")).collect()
    }

    #[test]
    fn headings_have_the_anchors_of_github() {
        let page = "# 1. Get an image\n```sh\n# a comment\n```\n## `--query.*`\n## Meta's log\n## Limits\n### Limits\n";
        let expected = ["1-get-an-image", "--query", "metas-log", "limits", "limits-1"];
        assert_eq!(anchors(page), expected.map(str::to_owned).into());
    }

    #[test]
    fn broken_links_and_paths_of_a_page_are_reported() {
        let page = "[a](../ARCHITECTURE.md#crates), [`b`](runbooks), [c](#start), [d](https://example.org/x.md), `a[b](c)`\n\
                    ```\n[e](code.md)\n```\n\
                    [f](gone.md) ![g](../ARCHITECTURE.md#gone)\n\
                    `tests/sim`, `crates/SUBJECT/NAME`, `status/gone`, `base/stdx/src`, `tests/gone`, `base/stdx/gone.rs`\n";
        let expected = [
            "5: gone.md: there is no such file",
            "5: ../ARCHITECTURE.md#gone: there is no such heading",
            "6: tests/gone: there is no such file",
            "6: base/stdx/gone.rs: there is no such file",
        ];
        assert_eq!(shown(check_page(root(), &root().join("docs/README.md"), page)), expected);
    }

    #[test]
    fn missing_pages_in_other_files_are_reported() {
        let text = "See docs/upgrade.md#feature-levels, tsdb/docs/format.md and SECURITY.md.\n\
                    runbook: docs/gone.md\n(docs/upgrade.md#gone)";
        let expected = ["2: docs/gone.md: there is no such file", "3: docs/upgrade.md#gone: there is no such heading"];
        assert_eq!(shown(check_source(root(), text)), expected);
    }
}

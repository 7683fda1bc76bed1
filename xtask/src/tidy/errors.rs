//! Refuses new errors that are only a string: a caller can't tell them apart, and they lose their source.

use std::fs;
use std::path::Path;

use super::{Findings, files};
use crate::workspace::read_list;

/// Those that are older than this check, each with the folder of its package.
const OLD: &str = "xtask/old-string-errors.txt";

/// Describes the error with which some code begins, if it is only a string.
type Parser = fn(&str) -> Option<String>;

pub(super) fn check(root: &Path) -> Result<Findings, Findings> {
    let mut old = read_list(root, OLD)?;
    let mut findings = Findings::new();
    for path in files(root, &[".rs"]) {
        let shown = path.strip_prefix(root).unwrap_or(&path);
        let source = fs::read_to_string(&path).map_err(|error| vec![format!("{}: {error}", shown.display())])?;
        let package = shown.ancestors().find(|folder| root.join(folder).join("Cargo.toml").is_file());
        let package = package.filter(|folder| folder.parent().is_some()).unwrap_or(Path::new("."));
        for (line, item) in string_errors(&source) {
            match old.iter().position(|entry| *entry == format!("{} {item}", package.display())) {
                Some(at) => drop(old.remove(at)),
                None => findings.push(format!(
                    "{}:{line}: {item} is an error that is only a string; give it a type, or fields that name its cause",
                    shown.display()
                )),
            }
        }
    }
    findings.extend(old.iter().map(|entry| format!("{OLD}: \"{entry}\" does not exist any more; remove its line")));
    Ok(findings)
}

/// The errors of a file that are only a string, with their line numbers.
fn string_errors(source: &str) -> Vec<(usize, String)> {
    let code: Vec<&str> =
        source.lines().map(|line| if line.trim_start().starts_with("//") { "" } else { line }).collect();
    let code = code.join("\n");
    let patterns: [(&str, Parser); 4] =
        [("Result<", in_result), ("type Err", in_trait), ("#[error(\"{", with_message), ("struct ", named_error)];
    let mut found = Vec::new();
    for (start, parse) in patterns {
        let items = code.match_indices(start).filter_map(|(at, _)| Some((at, parse(&code[at..])?)));
        found.extend(items.map(|(at, item)| (code[..at].matches('\n').count() + 1, item)));
    }
    found.sort();
    // A struct may have both the name and the message of such an error.
    found.dedup_by(|next, first| next.1 == first.1 && next.0 == first.0 + 1 && !next.1.starts_with("Result<"));
    found
}

/// A result whose error is a string.
fn in_result(code: &str) -> Option<String> {
    let [value, error] = arguments(code.strip_prefix("Result")?)?[..] else { return None };
    // An alias may have it as a default.
    let error = error.split_once(" = ").map_or(error, |(_, default)| default);
    is_string(error).then(|| one_line(&format!("Result<{value}, {error}>")))
}

/// The associated type of a trait such as `FromStr`.
fn in_trait(code: &str) -> Option<String> {
    let (item, _) = code.split_once(';')?;
    is_string(item.split_once('=')?.1).then(|| one_line(item))
}

/// A variant or a struct whose message is its only field.
fn with_message(code: &str) -> Option<String> {
    let (attribute, item) = code.split_once(")]")?;
    let (field, rest) = attribute.strip_prefix("#[error(\"{")?.split_once("}\"")?;
    let is_only_field = field.chars().all(is_in_name) && (rest.is_empty() || rest.starts_with(", "));
    let mut item = item.trim_start();
    while item.starts_with("#[") {
        item = item.split_once('\n')?.1.trim_start();
    }
    is_only_field.then(|| with_one_string(item))?
}

/// A struct whose name ends in `Error`.
fn named_error(code: &str) -> Option<String> {
    with_one_string(code).filter(|item| item.split('(').next().is_some_and(|name| name.ends_with("Error")))
}

/// The variant or the struct at the start of some code, if its only field is a string.
fn with_one_string(code: &str) -> Option<String> {
    let keywords = ["pub(crate) ", "pub(super) ", "pub ", "struct "];
    let item = keywords.iter().fold(code.trim_start(), |code, keyword| code.strip_prefix(keyword).unwrap_or(code));
    let (name, fields) = item.split_at(item.find(|c| !is_in_name(c))?);
    let [field] = arguments(fields.trim_start())?[..] else { return None };
    let kind = field.split_once(": ").map_or(field, |(_, kind)| kind);
    let kind = keywords.iter().fold(kind, |kind, keyword| kind.strip_prefix(keyword).unwrap_or(kind));
    is_string(kind).then(|| format!("{name}({kind})"))
}

/// What stands between the commas in the brackets with which some code begins.
fn arguments(code: &str) -> Option<Vec<&str>> {
    let inside = code.strip_prefix(['<', '(', '{'])?;
    let mut arguments = Vec::new();
    let mut start = 0;
    let mut depth = 0;
    for (at, character) in inside.char_indices() {
        match character {
            '>' if inside[..at].ends_with('-') => {}
            '<' | '(' | '{' | '[' => depth += 1,
            '>' | ')' | '}' | ']' if depth > 0 => depth -= 1,
            ',' if depth == 0 => {
                arguments.push(inside[start..at].trim());
                start = at + 1;
            }
            '>' | ')' | '}' | ']' => {
                arguments.extend(Some(inside[start..at].trim()).filter(|last| !last.is_empty()));
                return Some(arguments);
            }
            _ => {}
        }
    }
    None
}

fn is_string(kind: &str) -> bool {
    let kind = kind.trim();
    let last_word = kind.trim_end_matches('>').rsplit(|c| !is_in_name(c)).next();
    let is_pointer = ["&", "Box<", "Arc<", "Rc<", "Cow<"].iter().any(|pointer| kind.starts_with(pointer));
    kind == "String" || kind == "std::string::String" || is_pointer && last_word == Some("str")
}

fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

fn one_line(code: &str) -> String {
    code.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `Text` stands for `String`, or this file would have such errors itself.
    fn found(code: &str) -> Vec<String> {
        let errors = string_errors(&code.replace("Text", "String").replace("text", "str"));
        errors
            .iter()
            .map(|(line, item)| format!("{line} {item}").replace("String", "Text").replace("str", "text"))
            .collect()
    }

    #[test]
    fn errors_that_are_only_a_string_are_found() {
        assert_eq!(
            found("\nfn f() -> Result<\n  (u8, fn() -> u8),\n  Text,\n> {}"),
            ["2 Result<(u8, fn() -> u8), Text>"]
        );
        assert_eq!(found("fn f() -> io::Result<Result<(), &'static text>>"), ["1 Result<(), &'static text>"]);
        assert_eq!(found("type Err = Text;"), ["1 type Err = Text"]);
        assert_eq!(found("#[error(\"{0}\")]\n    Other(Arc<text>),"), ["1 Other(Arc<text>)"]);
        assert_eq!(found("#[error(\"{why}\")]\nOther {\n  /// Why, in words.\n  why: Text,\n},"), ["1 Other(Text)"]);
        assert_eq!(found("#[error(\"{0}\")]\npub struct ParseError(pub Text);"), ["1 ParseError(Text)"]);
        assert_eq!(found("#[error(\"{}\", .0)]\n#[doc(hidden)]\nOther(Text),"), ["1 Other(Text)"]);
        assert_eq!(found("type Result<T, E = Text> = Other<T, E>;"), ["1 Result<T, Text>"]);
        assert_eq!(found("struct ParseError { message: Text }"), ["1 ParseError(Text)"]);
    }

    #[test]
    fn other_strings_are_allowed() {
        let code = [
            "fn f() -> Result<Text, Error> {}",
            "fn f() -> io::Result<BTreeMap<u8, Text>> {}",
            "fn f() -> Result<(), Vec<Text>> {}",
            "// Result<(), Text>",
            "#[error(\"{0} is not a tenant\")]\nTenant(Text),",
            "#[error(\"{0}\")]\nBucket(BucketError),",
            "#[error(\"{what}\")]\nRefused { kind: Kind, what: Text },",
            "struct Name(Text);",
        ];
        assert_eq!(found(&code.join("\n")), Findings::new());
    }
}

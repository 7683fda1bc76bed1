//! Finds the commit of this build, renders the manual, and redirects the symbols of `src/old_symbols.rs`.
//!
//! Debug builds do not follow commits and most pages, because each run of this script compiles the cluster tests again.

use std::error::Error;
use std::fmt::Write;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html};

const DOCS: &str = "../../../docs";
/// The pages of the manual that are one folder above the others. They are served beside them.
const TOP_PAGES: [&str; 4] = ["ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"];

fn main() -> Result<(), Box<dyn Error>> {
    redirect_new_symbols(&env::var("TARGET")?);

    let is_release = env::var("PROFILE")? == "release";
    println!("cargo::rerun-if-env-changed=RINGWOOD_REVISION");
    let given = env::var("RINGWOOD_REVISION").ok().filter(|it| !it.is_empty());
    let revision = given.or_else(|| if is_release { commit() } else { Some("debug".to_owned()) });
    println!("cargo::rustc-env=RINGWOOD_REVISION={}", revision.as_deref().unwrap_or("unknown"));

    println!("cargo::rerun-if-changed={DOCS}{}", if is_release { "" } else { "/runbooks" });
    let mut pages = String::new();
    add_pages(Path::new(DOCS), &mut pages)?;
    for name in TOP_PAGES {
        if is_release {
            println!("cargo::rerun-if-changed={DOCS}/../{name}");
        }
        add_page(&Path::new(DOCS).join("..").join(name), Path::new(name), &mut pages)?;
    }
    Ok(fs::write(Path::new(&env::var("OUT_DIR")?).join("manual.rs"), format!("&[{pages}]"))?)
}

fn redirect_new_symbols(target: &str) {
    println!("cargo::rustc-check-cfg=cfg(old_symbols)");
    if ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu"].contains(&target) {
        println!("cargo::rustc-cfg=old_symbols");
        for symbol in ["hypot", "arc4random"] {
            println!("cargo::rustc-link-arg-bins=-Wl,--wrap={symbol}");
        }
    }
}

fn commit() -> Option<String> {
    println!("cargo::rerun-if-changed={}", git(&["rev-parse", "--git-path", "logs/HEAD"])?);
    git(&["rev-parse", "--short=12", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok().filter(|it| it.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn add_pages(folder: &Path, code: &mut String) -> Result<(), Box<dyn Error>> {
    let mut paths = fs::read_dir(folder)?.map(|entry| entry.map(|it| it.path())).collect::<Result<Vec<_>, _>>()?;
    paths.sort();
    for path in paths {
        if path.is_dir() {
            add_pages(&path, code)?;
        } else if path.extension().is_some_and(|ending| ending == "md") {
            add_page(&path, path.strip_prefix(DOCS)?, code)?;
        }
    }
    Ok(())
}

fn add_page(file: &Path, served: &Path, code: &mut String) -> Result<(), Box<dyn Error>> {
    let html = render(&fs::read_to_string(file)?, file);
    Ok(writeln!(code, "server::ManualPage {{ path: {served:?}, html: {html:?} }},")?)
}

/// Adapts links from and to the [`TOP_PAGES`].
fn served_link(link: &str) -> &str {
    let is_to_top = TOP_PAGES.iter().any(|name| link.trim_start_matches("../").starts_with(name));
    link.strip_prefix(if is_to_top { "../" } else { "docs/" }).unwrap_or(link)
}

/// Whether a link in `file` leads to a page of the manual or to another site, and not to the sources.
fn is_served(link: &str, file: &Path) -> bool {
    let path = link.split('#').next().unwrap_or_default();
    if path.is_empty() || path.contains(':') || TOP_PAGES.contains(&path.trim_start_matches("../")) {
        return true;
    }
    let (Ok(target), Ok(docs)) = (file.with_file_name(path).canonicalize(), fs::canonicalize(DOCS)) else {
        return false;
    };
    target.starts_with(docs) && target.extension().is_some_and(|ending| ending == "md")
}

fn render(markdown: &str, file: &Path) -> String {
    let mut events: Vec<Event<'_>> = Parser::new_ext(markdown, Options::ENABLE_TABLES).collect();
    for at in 0..events.len() {
        match &mut events[at..] {
            [Event::Start(Tag::Heading { id, .. }), rest @ ..] => *id = Some(anchor(rest).into()),
            [Event::Start(Tag::Link { dest_url, .. }), ..] if is_served(dest_url, file) => {
                *dest_url = served_link(dest_url).to_owned().into()
            }
            [link @ Event::Start(Tag::Link { .. }), ..] => *link = Event::InlineHtml("<a>".into()),
            _ => {}
        }
    }
    let mut page = String::new();
    html::push_html(&mut page, events.into_iter());
    page
}

/// The anchor that GitHub gives the heading with which these events begin.
fn anchor(events: &[Event<'_>]) -> String {
    let mut title = String::new();
    for event in events.iter().take_while(|event| !matches!(event, Event::End(TagEnd::Heading(_)))) {
        if let Event::Text(text) | Event::Code(text) = event {
            title += &text.to_lowercase();
        }
    }
    title.replace(' ', "-").replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "")
}

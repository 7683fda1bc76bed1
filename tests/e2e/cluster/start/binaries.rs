//! Which binary `make run` starts.

use std::path::Path;

use testkit::Page;

use super::shell::Shell;

const QUICK: &str = "target/debug/ringwood";
const RELEASE: &str = "target/release/ringwood";

#[test]
fn the_readme_names_the_binary_that_tests_share() {
    let named = Path::new(QUICK).strip_prefix("target").unwrap();
    Page::read("README.md").quote(QUICK);
    assert_eq!(Path::new(env!("CARGO_BIN_EXE_ringwood")).ends_with(named), cfg!(debug_assertions));
}

#[test]
fn make_run_takes_the_release_binary_only_while_it_is_up_to_date() {
    let shell = Shell::new();
    for binary in [QUICK, RELEASE] {
        shell.run(&format!("rm {binary} && printf '#!/bin/sh\\necho $0' > {binary} && chmod +x {binary}"));
    }
    let sources = "Cargo.toml Cargo.lock .cargo/config.toml crates/a/b/Cargo.toml 'a b.rs' web/page.ts web";
    for (change, expected) in [
        ("true", RELEASE),
        ("touch -d tomorrow 'a b.rs'", QUICK),
        ("touch -d tomorrow web/page.ts", QUICK),
        ("touch -d tomorrow Cargo.lock", QUICK),
        ("rm 'a b.rs'", QUICK),
        ("rm target/release/ringwood.d", QUICK),
    ] {
        shell.run(&format!("mkdir -p .cargo crates/a/b web && touch -d yesterday {sources}"));
        shell.save(&format!("{RELEASE}.d"), &format!("{RELEASE}: a\\ b.rs web\n"));
        shell.run(change);
        assert_eq!(shell.run("make run").trim(), expected, "{change}");
    }
}

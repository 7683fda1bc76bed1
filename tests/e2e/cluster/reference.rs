//! The pages of `docs/reference` that are generated from `--help`. `UPDATE_EXPECT=1` rewrites them.

use std::process::Command;

const UPDATE: &str = "UPDATE_EXPECT=1 cargo test --workspace --test cluster reference::";

const FLAGS: &str = "# Flags

These are the flags of the server, `ringwood`. A change needs a restart.
The other flags of Prometheus are accepted unless ignoring them would change results, and the log names each that has no effect.
";

const COMMANDS: &str = "# Commands

Without a command, `ringwood` runs the server, which has [flags](flags.md) of its own.
The flags of `ringwood ctl` apply to all its commands; [its page](../operate/ctl.md) says when to use which.
";

#[test]
fn the_page_of_flags_matches_the_help() {
    let mut page = FLAGS.to_owned();
    for subject in help(&[]).arguments.chunk_by(|one, next| one.heading == next.heading) {
        let rows: Vec<String> = subject.iter().map(row).collect();
        page += &format!("\n## {}\n{}", subject[0].heading, table(&rows));
    }
    check("flags.md", &page);
}

#[test]
fn the_page_of_commands_matches_the_help() {
    let sections: Vec<String> = help(&[]).commands.iter().map(|name| section(&[name.as_str()], &[])).collect();
    check("commands.md", &format!("{COMMANDS}{}", sections.concat()));
}

fn check(name: &str, page: &str) {
    let page = format!("<!-- Generated from the help by: {UPDATE} -->\n\n{page}");
    testkit::check_generated(&format!("docs/reference/{name}"), &page);
}

/// What `--help` says about one command.
struct Help {
    about: String,
    usage: String,
    commands: Vec<String>,
    arguments: Vec<Argument>,
}

/// An argument or a flag.
struct Argument {
    heading: String,
    name: String,
    description: String,
}

fn help(command: &[&str]) -> Help {
    // The help shows the values of environment variables, and `COLUMNS` changes its width.
    let output = Command::new(env!("CARGO_BIN_EXE_ringwood")).env_clear().args(command).arg("--help").output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    let (about, rest) = text.split_once("\nUsage: ").unwrap();
    let (usage, lists) = rest.split_once("\n\n").unwrap();
    let mut commands = Vec::new();
    let mut arguments = Vec::<Argument>::new();
    let mut heading = "";
    for line in lists.lines().filter(|line| !line.trim().is_empty()) {
        let indent = line.len() - line.trim_start().len();
        let (name, description) = line.trim().split_once("  ").unwrap_or((line.trim(), ""));
        // A name is indented by up to six spaces, and the further lines of its description by more.
        match (indent, heading) {
            (0, _) => heading = line.trim_end_matches(':'),
            (1..=6, "Commands") => commands.push(name.to_owned()),
            (_, "Commands") => {}
            (1..=6, _) => arguments.push(Argument {
                heading: heading.to_owned(),
                name: name.to_owned(),
                description: description.to_owned(),
            }),
            _ => arguments.last_mut().unwrap().description.push_str(line),
        }
    }
    commands.retain(|name| name != "help");
    arguments.retain(|Argument { name, .. }| !name.ends_with("--help") && !name.ends_with("--version"));
    Help { about: sentence(about), usage: one_line(usage), commands, arguments }
}

/// The sections of a command and its subcommands, without the `inherited` rows that a command above it has.
fn section(command: &[&str], inherited: &[String]) -> String {
    let help = help(command);
    let rows: Vec<String> = help.arguments.iter().map(row).collect();
    let own: Vec<String> = rows.iter().filter(|row| !inherited.contains(row)).cloned().collect();
    let level = if command.len() == 1 { "##" } else { "###" };
    let name = command.join(" ");
    let mut text = format!("\n{level} `ringwood {name}`\n\n{}\n\n```text\n{}\n```\n", help.about, help.usage);
    text += &table(&own);
    for name in &help.commands {
        let mut subcommand = command.to_vec();
        subcommand.push(name);
        text += &section(&subcommand, &rows);
    }
    text
}

fn table(rows: &[String]) -> String {
    if rows.is_empty() {
        return String::new();
    }
    format!("\n| argument | meaning | default | environment variable |\n| --- | --- | --- | --- |\n{}", rows.concat())
}

fn row(Argument { name, description, .. }: &Argument) -> String {
    let (text, default) = take_note(&one_line(description), " [default: ", "]");
    let (text, variable) = take_note(&text, " [env: ", "]");
    let text = text.replace(" Possible values: - ", "<br>");
    let text = if text.contains("<br>") { text.replace(" - ", "<br>") } else { text };
    let cells = [format!("`{name}`"), text, default, variable].map(|cell| cell.replace('|', "\\|"));
    format!("| {} |\n", cells.join(" | "))
}

/// Removes a note such as `[default: 2m]`. Returns the remaining text, and the value of the note as code.
fn take_note(text: &str, start: &str, end: &str) -> (String, String) {
    let Some((before, rest)) = text.split_once(start) else { return (text.to_owned(), String::new()) };
    let (value, after) = rest.split_once(end).unwrap();
    (format!("{before}{after}"), format!("`{}`", value.trim_end_matches('=')))
}

fn sentence(text: &str) -> String {
    format!("{}.", one_line(text).trim_end_matches('.'))
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

//! Parses the command line, and keeps its flags for `/api/v1/status/flags`.

use std::collections::BTreeMap;
use std::env;
use std::ffi::OsString;
use std::time::Duration;

use clap::error::ErrorKind;
use clap::{ArgMatches, Command, Parser};
use stdx::ByteSize;
use transport::Role;

use super::prometheus::{Translated, translate};
use super::short_help::with_common_flags;
use super::{RoleFlag, ServerFlags, refused, span};

/// Parses a command line and the environment. `server` finds the flags of the server in the result.
///
/// # Errors
/// If they are invalid, have a setting that a server refuses, or ask for help or the version.
pub fn read_command_line<T: Parser>(
    arguments: impl IntoIterator<Item = OsString>,
    server: fn(&mut T) -> &mut ServerFlags,
) -> Result<T, clap::Error> {
    let command = T::command();
    let Translated { arguments, warnings, mut refusals, is_agent } =
        translate(arguments.into_iter().collect(), &command);
    let wants_short_help = arguments.iter().any(|argument| argument == "-h");
    let parser = if wants_short_help { with_common_flags(command.clone()) } else { command.clone() };
    let matches = parser.try_get_matches_from(arguments)?;
    shared_flags::check_path_arguments(&command, &matches)?;
    let mut parsed = T::from_arg_matches(&matches)?;
    let flags = server(&mut parsed);
    refusals.extend(refused::of_features(&flags.enable_feature));
    refusals.extend(refused::of_roles(flags));
    refusals.extend(refused::of_variables(|variable| env::var_os(variable)));
    // Other commands do not read the settings of a server.
    if !refusals.is_empty() && matches.subcommand().is_none() {
        return Err(clap::Error::raw(ErrorKind::InvalidValue, refusals.join("\n") + "\n"));
    }
    flags.shown = shown(&command, &matches);
    flags.warnings = warnings;
    flags.shown.insert("agent".to_owned(), is_agent.to_string());
    if flags.role.contains(&RoleFlag::One(Role::Receiver)) {
        enable_receivers(flags);
    }
    Ok(parsed)
}

/// Sets the flags that the role `receiver` implies: those of the protocols that need neither state nor another port.
fn enable_receivers(flags: &mut ServerFlags) {
    for (name, flag) in [
        ("web.enable-remote-write-receiver", &mut flags.receiver.enable_remote_write),
        ("web.enable-otlp-receiver", &mut flags.receiver.enable_otlp),
        ("web.enable-influx-receiver", &mut flags.receiver.enable_influx),
    ] {
        *flag = true;
        flags.shown.insert(name.to_owned(), true.to_string());
    }
}

/// All server flags by name. Flags with an alias are listed under both names.
fn shown(command: &Command, matches: &ArgMatches) -> BTreeMap<String, String> {
    let mut shown = BTreeMap::new();
    for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
        let Some(name) = argument.get_long().filter(|name| !["help", "version"].contains(name)) else { continue };
        let value = value_of(matches, argument.get_id().as_str());
        for alias in argument.get_visible_aliases().unwrap_or_default() {
            shown.insert(alias.to_owned(), value.clone());
        }
        shown.insert(name.to_owned(), value);
    }
    shown
}

/// The value, formatted like the flag's default. Of `--bucket.setting`, only the names: the values may be secrets.
fn value_of(matches: &ArgMatches, argument: &str) -> String {
    if let Ok(Some(value)) = matches.try_get_one::<Duration>(argument) {
        return span(*value);
    }
    if let Ok(Some(value)) = matches.try_get_one::<ByteSize>(argument) {
        return value.to_string();
    }
    if let Ok(Some(value)) = matches.try_get_one::<u64>(argument) {
        return value.to_string();
    }
    if let Ok(Some(settings)) = matches.try_get_many::<(String, String)>(argument) {
        return settings.map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(",");
    }
    let values = matches.try_get_raw(argument).ok().flatten().into_iter().flatten();
    let value = values.map(|value| value.to_string_lossy()).collect::<Vec<_>>().join(",");
    if argument.ends_with("_url") { stdx::without_url_secrets(&value) } else { value }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn read(arguments: &[&str]) -> ServerFlags {
        read_command_line(["ringwood"].iter().chain(arguments).map(OsString::from), |flags| flags).unwrap()
    }

    #[test]
    fn every_flag_is_shown_with_its_value() {
        let shown = read(&["--query.timeout=90s", "--role=ingester,querier"]).shown;
        let expected = [
            ("query.timeout", "1m30s"),
            ("role", "ingester,querier"),
            ("storage.path", "data"),
            ("storage.tsdb.path", "data"),
            ("storage.memory-limit", ""),
            ("durability", "fsync"),
            ("shards", ""),
        ];
        for (name, value) in expected {
            assert_eq!(shown.get(name).map(String::as_str), Some(value), "{name}");
        }
        let command = ServerFlags::command();
        let flags = command.get_arguments().filter(|argument| !argument.is_hide_set());
        for name in flags.filter_map(|argument| argument.get_long()) {
            assert!(shown.contains_key(name), "{name}");
        }
    }

    #[test]
    fn the_short_help_has_twenty_flags_and_the_long_one_all() {
        let flags_in = |help: &str| {
            let arguments = ["ringwood", "--query.timeout=1m", help].map(OsString::from);
            let text = read_command_line(arguments, |flags| flags).unwrap_err().to_string();
            text.lines().filter(|line| line.starts_with("      --")).count()
        };
        assert_eq!(flags_in("-h"), 20);
        assert_eq!(flags_in("--help"), ServerFlags::command().get_arguments().filter(|it| !it.is_hide_set()).count());
    }

    #[test]
    fn secrets_of_a_store_are_not_shown() {
        let shown =
            read(&["--bucket.url=s3://metrics", "--bucket.setting=aws_region=x,aws_secret_access_key=hush"]).shown;
        assert_eq!(shown["bucket.setting"], "aws_region,aws_secret_access_key");
        for (url, expected) in [
            ("s3://key:hu/sh@metrics/a", "s3://<secret>@metrics/a"),
            ("abfs://metrics@account.example/a?sig=hush", "abfs://metrics@account.example/a?<secret>"),
            ("file:///a:b@c?", "file:///a:b@c?"),
        ] {
            assert_eq!(read(&["--bucket.url", url]).shown["bucket.url"], expected);
        }
    }
}

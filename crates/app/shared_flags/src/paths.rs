//! Refuses a URL in the place of a local path. As a path, `s3://metrics/data` would make the folder `s3:`.

use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use clap::error::ErrorKind;
use clap::{ArgMatches, Command};

/// Refuses a path that begins like a URL, even with a single slash, or like `s3:bucket`, as rclone and restic name a bucket.
///
/// # Errors
/// If it does. The message has only the scheme, because the rest may have a password.
pub fn check_local_path(path: &Path) -> Result<()> {
    let is_of_scheme = |character: char| character.is_ascii_alphanumeric() || "+-.".contains(character);
    if let Some((scheme, rest)) = path.to_string_lossy().split_once(':')
        && (rest.starts_with('/') || ["s3", "gs", "az"].contains(&scheme))
        && scheme.starts_with(|first: char| first.is_ascii_alphabetic())
        && scheme.chars().all(is_of_scheme)
    {
        bail!(
            "expected a local path, but {scheme}:/… looks like a URL. For a folder of that name, write ./{scheme}:/…"
        );
    }
    Ok(())
}

/// Applies [`check_local_path`] to each argument of the type [`PathBuf`], also in subcommands and from the environment.
///
/// # Errors
/// If one is a URL.
pub fn check_path_arguments(command: &Command, matches: &ArgMatches) -> Result<(), clap::Error> {
    for argument in command.get_arguments() {
        let id = argument.get_id().as_str();
        let Ok(Some(mut paths)) = matches.try_get_many::<PathBuf>(id) else { continue };
        if let Err(error) = paths.try_for_each(|path| check_local_path(path)) {
            let name =
                argument.get_long().map_or_else(|| format!("<{}>", id.to_uppercase()), |long| format!("--{long}"));
            return Err(clap::Error::raw(ErrorKind::ValueValidation, format!("invalid value for {name}: {error}\n")));
        }
    }
    match matches.subcommand().and_then(|(name, matches)| Some((command.find_subcommand(name)?, matches))) {
        Some((command, matches)) => check_path_arguments(command, matches),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use clap::{Arg, value_parser};

    use super::*;

    #[test]
    fn a_url_is_no_path_in_any_command() {
        let path = |name| Arg::new(name).value_parser(value_parser!(PathBuf));
        let tool = Command::new("tool").arg(path("files").num_args(1..)).arg(Arg::new("url").long("url"));
        let command = Command::new("x").arg(path("data").long("storage.path")).subcommand(tool);
        let check = |line: &str| {
            let matches = command.clone().get_matches_from(line.split(' '));
            check_path_arguments(&command, &matches).map_err(|error| error.to_string())
        };
        for line in ["x --storage.path=./s3://a", "x --storage.path=12:/a", "x tool a:b /c://d --url=s3://a"] {
            assert_eq!(check(line), Ok(()), "{line}");
        }
        for (line, expected) in [
            ("x --storage.path=s3://key:secret@a", "for --storage.path: expected a local path, but s3:/… looks"),
            ("x tool s3:secret/a", "for <FILES>: expected a local path"),
            ("x tool a gs:/b", "for <FILES>: expected a local path, but gs:/… looks"),
        ] {
            let error = check(line).unwrap_err();
            assert!(error.contains(expected) && !error.contains("secret"), "{error}");
        }
    }
}

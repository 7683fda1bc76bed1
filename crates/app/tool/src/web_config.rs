//! `ringwood tool web-config`.

use std::io::{self, BufRead, IsTerminal};
use std::path::Path;
use std::process::ExitCode;

use http_security::WebSecurity;
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use stdx::Clock;

/// Checks a web configuration file, or prints the hash of a password.
pub(crate) fn run(file: Option<&Path>) -> Result<ExitCode, String> {
    match file {
        Some(file) => {
            WebSecurity::load(file, Clock::system()).map_err(|error| error.to_string())?;
            println!("{} is valid", file.display());
        }
        None => println!("{}", http_security::hash_password(&read_password()?)?),
    }
    Ok(ExitCode::SUCCESS)
}

/// Reads a line from stdin. A terminal does not show it.
fn read_password() -> Result<String, String> {
    let stdin = io::stdin();
    let fail = |error: io::Error| format!("read the password: {error}");
    let shown = if stdin.is_terminal() {
        eprint!("Password: ");
        let shown = tcgetattr(&stdin).map_err(|error| fail(error.into()))?;
        let mut hidden = shown.clone();
        hidden.local_modes.remove(LocalModes::ECHO);
        tcsetattr(&stdin, OptionalActions::Flush, &hidden).map_err(|error| fail(error.into()))?;
        Some(shown)
    } else {
        None
    };
    let mut line = String::new();
    let read = stdin.lock().read_line(&mut line);
    if let Some(shown) = shown {
        tcsetattr(&stdin, OptionalActions::Flush, &shown).map_err(|error| fail(error.into()))?;
        eprintln!();
    }
    read.map_err(fail)?;
    let password = line.trim_end_matches(['\r', '\n']);
    if password.is_empty() { Err("the password is empty".to_owned()) } else { Ok(password.to_owned()) }
}

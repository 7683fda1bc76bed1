//! `ringwood tool import`, and the import at a server's first start, from what real programs have written.

mod alerts;
mod blocks;
mod exports;
mod prometheus;
mod pushed;
mod stored;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::get_with;
use crate::running::Running;

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;

/// A cluster of one process.
struct Ringwood {
    _running: Running,
    port: u16,
    folder: TempDir,
}

impl Ringwood {
    fn start(flags: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (_running, port) = Running::single(folder.path(), flags);
        Self { _running, port, folder }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(binary());
        command
            .args(["tool", "import", "--scratch-dir=scratch"])
            .args(arguments)
            .arg(format!("--url=http://127.0.0.1:{}", self.port));
        command.current_dir(self.folder.path());
        command
    }

    /// Runs an import that must end with this exit code, and returns all its output.
    #[track_caller]
    fn import(&self, arguments: &[&str], code: i32) -> String {
        let run = self.command(arguments).output().unwrap();
        let output = String::from_utf8([run.stdout, run.stderr].concat()).unwrap();
        assert_eq!(run.status.code(), Some(code), "{arguments:?}: {output}");
        output
    }

    /// Waits until a query of a tenant has these results, as `labels=value` in order.
    #[track_caller]
    fn expect(&self, tenant: &str, query: &str, time: i64, expected: &str) {
        eventually(&expected.to_owned(), || {
            let rows = results(self.port, tenant, query, time).into_iter();
            let rows = rows.map(|row| format!("{}={}", row["metric"], row["value"][1]).replace('"', ""));
            rows.collect::<Vec<_>>().join(" ")
        });
    }
}

/// The results of an instant query, sorted by their labels.
fn results(port: u16, tenant: &str, query: &str, time: i64) -> Vec<Value> {
    let encoded: String = query.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let path = format!("/api/v1/query?query={encoded}&time={time}");
    // A new cluster is ready before its shards have started.
    let (status, body) = wait_until("the shards are available", TIMEOUT, || {
        get_with(SocketAddr::from(([127, 0, 0, 1], port)), &path, &[("X-Scope-OrgID", tenant)])
            .filter(|(status, _)| *status != 503)
    });
    assert_eq!(status, 200, "{query}: {body}");
    let mut rows = serde_json::from_str::<Value>(&body).unwrap()["data"]["result"].as_array().unwrap().clone();
    rows.sort_by_key(|row| row["metric"].to_string());
    rows
}

/// Waits until a querier has the newest catalog. Shows what differs if the answer stays wrong.
#[track_caller]
fn eventually<T: PartialEq + std::fmt::Debug>(expected: &T, ask: impl Fn() -> T) {
    let clock = stdx::Clock::system();
    let until = clock.now() + TIMEOUT / 2;
    let found =
        wait_until("an answer", TIMEOUT, || Some(ask()).filter(|found| found == expected || clock.now() > until));
    assert_eq!(&found, expected);
}

fn now() -> i64 {
    stdx::Clock::system().wall_ms() / 1000
}

/// A program that `make real-parts` provides.
fn tool(name: &str) -> Option<PathBuf> {
    let program = testkit::tool(name);
    if program.is_none() {
        testkit::skip("an import", &format!("there is no {name}: `make real-parts` provides it"));
    }
    program
}

/// The paths and contents of all files below a folder.
fn files_in(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<_> = entries
        .flat_map(
            |path| if path.is_dir() { files_in(&path) } else { vec![(path.clone(), std::fs::read(&path).unwrap())] },
        )
        .collect();
    files.sort();
    files
}

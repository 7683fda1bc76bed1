//! A child process that writes to a log file.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// Enough to show why a server has ended.
const TAIL_LINES: usize = 8;

/// A child process, which is killed on drop.
#[derive(Debug)]
pub struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Runs a command, and appends its standard error to `log`.
    ///
    /// # Errors
    /// If the log can't be opened, or the program can't be started.
    pub fn spawn(command: &mut Command, log: &Path) -> io::Result<Self> {
        let file = File::options().create(true).append(true).open(log)?;
        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(file).spawn()?;
        Ok(Self { child, log: log.to_owned() })
    }

    /// The process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Whether it has exited.
    ///
    /// # Errors
    /// If its status can't be read.
    pub fn has_exited(&mut self) -> io::Result<bool> {
        Ok(self.child.try_wait()?.is_some())
    }

    /// The last lines of its log, or why they can't be read.
    pub fn log_tail(&self) -> String {
        let log = fs::read_to_string(&self.log).unwrap_or_else(|error| format!("no log: {error}"));
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
    }

    /// Sends SIGTERM, and waits until it has exited.
    ///
    /// # Errors
    /// If the signal can't be sent.
    pub fn terminate(mut self) -> io::Result<()> {
        if !self.has_exited()? {
            Command::new("kill").arg(self.id().to_string()).status()?;
        }
        self.child.wait().map(drop)
    }

    /// Sends SIGKILL, and waits until it has exited.
    pub fn kill(&mut self) {
        // It may have exited already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

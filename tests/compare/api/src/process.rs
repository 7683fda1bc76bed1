//! Servers on free ports of the loopback interface.

use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::http::ask;
use crate::{PairError, Request};

/// A server, which is stopped on drop.
pub(crate) struct Process {
    _child: processes::Process,
    pub(crate) port: u16,
}

impl Process {
    /// Starts a server that takes its address and reports its readiness as Prometheus does.
    pub(crate) fn start(program: &Path, flags: &[String], log: &Path) -> Result<Self, PairError> {
        let port = free_port(program)?;
        let mut command = Command::new(program);
        command.args(flags).arg(format!("--web.listen-address=127.0.0.1:{port}"));
        Self::run(command, port, "/-/ready", log)
    }

    /// Runs a command, and waits until a path at its port answers with success.
    pub(crate) fn run(mut command: Command, port: u16, ready: &str, log: &Path) -> Result<Self, PairError> {
        let program = Path::new(command.get_program()).to_owned();
        let failed = |error| PairError::Start(program.clone(), error);
        let mut child = processes::Process::spawn(&mut command, log).map_err(failed)?;
        let ready = Request::new("GET", ready);
        for _ in 0..600 {
            if child.has_exited().map_err(failed)? {
                break;
            }
            if (200..300).contains(&ask(port, &ready).status) {
                return Ok(Self { _child: child, port });
            }
            pause(Duration::from_millis(100));
        }
        Err(PairError::NotReady(program, child.log_tail()))
    }
}

/// A port for a program.
pub(crate) fn free_port(program: &Path) -> Result<u16, PairError> {
    let address = TcpListener::bind("127.0.0.1:0").and_then(|free| free.local_addr());
    address.map(|address| address.port()).map_err(|error| PairError::Start(program.to_owned(), error))
}

#[expect(clippy::disallowed_methods, reason = "real processes use the real clock")]
pub(crate) fn pause(time: Duration) {
    std::thread::sleep(time);
}

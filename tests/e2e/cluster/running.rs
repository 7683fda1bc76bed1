//! Single processes beside or instead of a cluster.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::get;
use crate::watched::Watched;

/// A process that is killed on drop. Its log is the file `log` in its folder.
pub(crate) struct Running {
    pub(crate) process: Watched,
}

impl Running {
    pub(crate) fn start(program: &Path, folder: &Path, flags: &[String]) -> Self {
        let log = fs::File::create(folder.join("log")).unwrap();
        let command = Command::new(program).args(flags).current_dir(folder).stdout(Stdio::null()).stderr(log).spawn();
        Self { process: Watched::new(command.unwrap(), &folder.join("log")) }
    }

    /// Starts the binary that cargo built for this test.
    pub(crate) fn ringwood(folder: &Path, flags: &[String]) -> Self {
        Self::start(&binary(), folder, flags)
    }

    /// Starts a whole cluster in one process, and returns its port once it is ready.
    pub(crate) fn single(folder: &Path, flags: &[&str]) -> (Self, u16) {
        let port = processes::free_ports(1)[0];
        let flags =
            flags.iter().map(|flag| (*flag).to_owned()).chain([format!("--web.listen-address=127.0.0.1:{port}")]);
        let running = Self::ringwood(folder, &flags.collect::<Vec<_>>());
        wait_until("the process is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
        (running, port)
    }
}

/// The flags of an Alertmanager with the configuration `alertmanager.yml`.
pub(crate) fn alertmanager_flags(port: u16) -> Vec<String> {
    let flags = ["--config.file=alertmanager.yml", "--storage.path=data", "--cluster.listen-address="];
    flags.map(str::to_owned).into_iter().chain([format!("--web.listen-address=127.0.0.1:{port}")]).collect()
}

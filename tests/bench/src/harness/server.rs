//! A process that serves HTTP, and its resource usage.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use bytes::Bytes;
use http_client::Method;
use processes::Process;
use stdx::Clock;

use super::Client;

pub(crate) const MIB: f64 = (1 << 20) as f64;
/// A process is idle if it uses less than a twentieth of a core for this long, ...
const IDLE_PERIOD: Duration = Duration::from_millis(500);
/// ... which is awaited for this many periods.
const IDLE_PERIODS: u32 = 3600;

/// A process, which is killed on drop.
pub(crate) struct Server {
    pub(crate) client: Client,
    pub(crate) process: Process,
    /// Its data directory. Its log and its configuration have the same path, with `.log` and `.yml`.
    pub(crate) folder: PathBuf,
    command: Command,
}

/// A measure of resident memory.
#[derive(Clone, Copy)]
pub(crate) enum Memory {
    Resident,
    Anonymous,
    /// The pages of mapped files, which the kernel can drop.
    Mapped,
    /// The maximum since the start, or since [`Server::reset_peak`].
    Peak,
}

impl Server {
    /// Starts a program that listens on a port, and waits until it is ready.
    pub(crate) async fn start(mut command: Command, port: u16, folder: PathBuf) -> anyhow::Result<Self> {
        let client = Client::new(&format!("http://127.0.0.1:{port}"))?;
        let process = Process::spawn(&mut command, &folder.with_extension("log"));
        let process = process.with_context(|| format!("start {}", command.get_program().display()))?;
        let mut server = Self { client, process, folder, command };
        server.wait_until_ready().await?;
        Ok(server)
    }

    /// Starts it again after it was killed, and waits until it is ready.
    pub(crate) async fn restart(&mut self) -> anyhow::Result<()> {
        self.process = Process::spawn(&mut self.command, &self.folder.with_extension("log"))?;
        self.wait_until_ready().await
    }

    /// Kills it, starts it again without one of its flags, and waits until it is ready.
    pub(crate) async fn restart_without(&mut self, flag: &str) -> anyhow::Result<()> {
        let mut command = Command::new(self.command.get_program());
        command.args(self.command.get_args().filter(|argument| *argument != flag));
        self.command = command;
        self.process.kill();
        self.restart().await
    }

    async fn wait_until_ready(&mut self) -> anyhow::Result<()> {
        let client = self.client.with_timeout(Duration::from_secs(1));
        for _ in 0..600 {
            if self.process.has_exited()? {
                bail!("{:?} has exited:\n{}", self.command, self.process.log_tail());
            }
            if client.get("/-/ready").await.is_ok() {
                return Ok(());
            }
            Clock::system().sleep(Duration::from_millis(100)).await;
        }
        bail!("{:?} is not ready after a minute:\n{}", self.command, self.process.log_tail())
    }

    /// Replaces its configuration. That needs the flag [`LIFECYCLE`](super::LIFECYCLE).
    pub(crate) async fn reload(&self, configuration: &str) -> anyhow::Result<()> {
        fs::write(self.folder.with_extension("yml"), configuration)?;
        self.client.send(Method::POST, "/-/reload", Bytes::new()).await.map(drop)
    }

    /// Sends SIGTERM, and waits until the process has exited.
    pub(crate) fn end(self) -> anyhow::Result<()> {
        self.process.terminate().context("end a process")
    }

    /// The total CPU time of all threads, user and system.
    #[expect(unsafe_code, reason = "the standard library has no CPU clock, and `/proc` counts in steps of 10 ms")]
    pub(crate) fn cpu_ms(&self) -> anyhow::Result<f64> {
        let id = self.process.id().try_into()?;
        let mut clock = 0;
        // SAFETY: the pointer is to a local variable, which outlives the call.
        let code = unsafe { libc::clock_getcpuclockid(id, &raw mut clock) };
        ensure!(code == 0, "find the CPU clock of {}: {}", self.name(), io::Error::from_raw_os_error(code));
        let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
        // SAFETY: as above.
        let code = unsafe { libc::clock_gettime(clock, &raw mut time) };
        ensure!(code == 0, "read the CPU clock of {}: {}", self.name(), io::Error::last_os_error());
        Ok(time.tv_sec as f64 * 1e3 + time.tv_nsec as f64 / 1e6)
    }

    /// Its name within its system, such as `ingester-1`.
    pub(crate) fn name(&self) -> String {
        self.folder.file_name().unwrap_or_default().display().to_string()
    }

    /// Waits until it is idle, so that earlier background work is not attributed to what is measured next.
    pub(crate) async fn wait_until_idle(&self) -> anyhow::Result<()> {
        for _ in 0..IDLE_PERIODS {
            let before = self.cpu_ms()?;
            Clock::system().sleep(IDLE_PERIOD).await;
            if self.cpu_ms()? - before < IDLE_PERIOD.as_millis() as f64 / 20.0 {
                return Ok(());
            }
        }
        bail!("{} is still busy without any requests", self.client.url)
    }

    pub(crate) fn bytes(&self, memory: Memory) -> anyhow::Result<f64> {
        let field = match memory {
            Memory::Resident => "VmRSS:",
            Memory::Anonymous => "RssAnon:",
            Memory::Mapped => "RssFile:",
            Memory::Peak => "VmHWM:",
        };
        let status = fs::read_to_string(format!("/proc/{}/status", self.process.id()))?;
        let kib = status.lines().find_map(|line| line.strip_prefix(field)?.split_whitespace().next());
        let kib = kib.with_context(|| format!("{} has exited:\n{}", self.name(), self.process.log_tail()))?;
        Ok(kib.parse::<f64>()? * 1024.0)
    }

    /// Resets the peak of its memory to the resident bytes, and returns these.
    pub(crate) fn reset_peak(&self) -> anyhow::Result<f64> {
        fs::write(format!("/proc/{}/clear_refs", self.process.id()), "5")?;
        self.bytes(Memory::Resident)
    }
}

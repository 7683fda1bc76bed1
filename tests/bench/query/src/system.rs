//! Starts systems as local processes, and measures their resource usage.

use std::fs::{File, read_to_string, write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, bail};
use http_client::{HttpClient, Request};
use stdx::Clock;

/// A system is idle if it uses less than a twentieth of a core for this long, ...
const IDLE_PERIOD: Duration = Duration::from_millis(500);
/// ... which is awaited for this many periods.
const IDLE_PERIODS: u32 = 3600;

/// A running system. Its process is killed on drop.
pub struct System {
    child: Child,
    /// The URL for queries.
    pub url: String,
}

impl System {
    /// Starts a program that listens on a port, and waits until it is ready.
    ///
    /// # Errors
    /// If it can't be started, exits, or is not ready within a minute.
    pub async fn start(
        client: &HttpClient,
        (program, arguments): (&Path, &[String]),
        port: u16,
        log: &Path,
    ) -> anyhow::Result<Self> {
        let log = File::options().create(true).append(true).open(log)?;
        let child = Command::new(program)
            .args(arguments)
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .with_context(|| format!("start {}", program.display()))?;
        let mut system = Self { child, url: format!("http://127.0.0.1:{port}") };
        for _ in 0..600 {
            if let Some(status) = system.child.try_wait()? {
                bail!("{} ended: {status}", program.display());
            }
            let request = Request::get(format!("{}/-/ready", system.url).parse()?, Duration::from_secs(1));
            if client.send(request).await.is_ok_and(|response| response.status.is_success()) {
                return Ok(system);
            }
            Clock::system().sleep(Duration::from_millis(100)).await;
        }
        bail!("{} is not ready after a minute", program.display())
    }

    /// The process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends SIGTERM, and waits until the process has exited.
    ///
    /// # Errors
    /// If the signal can't be sent.
    pub fn end(mut self) -> anyhow::Result<()> {
        Command::new("kill").arg(self.child.id().to_string()).status()?;
        self.child.wait()?;
        Ok(())
    }

    /// The total CPU time of all threads, user and system, in ms.
    ///
    /// # Errors
    /// If it can't be read.
    pub fn cpu_ms(&self) -> anyhow::Result<f64> {
        /// `getconf CLK_TCK`, which is the same on all supported Linux machines.
        const TICKS_PER_SECOND: f64 = 100.0;
        let stat = read_to_string(format!("/proc/{}/stat", self.child.id()))?;
        // The program name may contain spaces, but ends at the last parenthesis.
        let fields: Vec<&str> = stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
        let [user, system] = [11, 12].map(|at| fields.get(at).and_then(|field| field.parse::<f64>().ok()));
        let ticks = user.zip(system).map(|(user, system)| user + system);
        Ok(ticks.context("read the CPU time")? * 1000.0 / TICKS_PER_SECOND)
    }

    /// Waits until it is idle, so that earlier background work is not attributed to what is measured next.
    ///
    /// # Errors
    /// If it stays busy.
    pub async fn wait_until_idle(&self) -> anyhow::Result<()> {
        for _ in 0..IDLE_PERIODS {
            let before = self.cpu_ms()?;
            Clock::system().sleep(IDLE_PERIOD).await;
            if self.cpu_ms()? - before < IDLE_PERIOD.as_millis() as f64 / 20.0 {
                return Ok(());
            }
        }
        bail!("{} is still busy without any requests", self.url)
    }

    /// Resets the peak of its memory. Returns the current size in KiB.
    ///
    /// # Errors
    /// If the peak can't be reset or the size can't be read.
    pub fn reset_peak(&self) -> anyhow::Result<u64> {
        write(format!("/proc/{}/clear_refs", self.child.id()), "5")?;
        self.memory("VmRSS:")
    }

    /// The peak of its memory, in KiB.
    ///
    /// # Errors
    /// If it can't be read.
    pub fn peak(&self) -> anyhow::Result<u64> {
        self.memory("VmHWM:")
    }

    /// Its resident memory in KiB: the anonymous pages, and those of mapped files, which the kernel can drop.
    ///
    /// # Errors
    /// If it can't be read.
    pub fn resident(&self) -> anyhow::Result<(u64, u64)> {
        Ok((self.memory("RssAnon:")?, self.memory("RssFile:")?))
    }

    fn memory(&self, name: &str) -> anyhow::Result<u64> {
        let status = read_to_string(format!("/proc/{}/status", self.child.id()))?;
        let line = status.lines().find_map(|line| line.strip_prefix(name));
        Ok(line.and_then(|line| line.split_whitespace().next()).context("read the memory")?.parse()?)
    }
}

impl Drop for System {
    fn drop(&mut self) {
        // The process may have exited already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// Escapes a URL parameter.
pub fn escaped(text: &str) -> String {
    text.bytes()
        .map(|byte| if byte.is_ascii_alphanumeric() { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}

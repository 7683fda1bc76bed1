//! Lets commands on the same machine reach a process whose nodes are connected in memory.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use stdx::{Backoff, Clock, Tasks};
use tokio::net::{UnixListener, UnixStream};

use crate::{Io, Listener, Net};

const NAME: &str = "ctl.sock";
/// The longest path of a Unix socket on all systems.
const LONGEST_PATH: usize = 100;
/// The longest pause after a connection could not be accepted.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// The Unix socket in a folder. As a [`Net`], it connects to that socket whatever the address is.
#[derive(Clone, Debug)]
pub struct Socket(pub PathBuf);

impl Socket {
    /// Accepts connections of the same user, and joins each with one to `address` in `net`. The caller must own the folder.
    ///
    /// # Errors
    /// If the file system has no sockets, or the folder can't be written.
    pub fn forward(&self, net: Arc<dyn Net>, address: &'static str, tasks: &Tasks) -> io::Result<()> {
        let (path, _folder) = short_path(&self.0)?;
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let listener = UnixListener::bind(&path)?;
        let connections = tasks.child();
        fs::set_permissions(&path, Permissions::from_mode(0o600))?;
        let removal = Removal(self.0.join(NAME));
        tasks.spawn_until_stopped("command-socket", async move {
            let _removal = removal;
            let mut backoff = Backoff::up_to(LONGEST_PAUSE);
            loop {
                let mut outside = match listener.accept().await {
                    Ok((stream, _)) => stream,
                    Err(error) => {
                        tracing::warn!(%error, "can't accept the connection of a command");
                        Clock::system().sleep(backoff.next_pause()).await;
                        continue;
                    }
                };
                backoff.reset();
                let net = net.clone();
                connections.spawn_until_stopped("command-connection", async move {
                    let copy =
                        async { tokio::io::copy_bidirectional(&mut outside, &mut net.connect(address).await?).await };
                    if let Err(error) = copy.await {
                        tracing::debug!(%error, "the connection of a command has ended");
                    }
                });
            }
        });
        Ok(())
    }
}

/// A path of the socket that is short enough, as long as the returned folder is open.
fn short_path(folder: &Path) -> io::Result<(PathBuf, File)> {
    let path = folder.join(NAME);
    let open = File::open(folder)?;
    let is_short = path.as_os_str().len() <= LONGEST_PATH;
    Ok((if is_short { path } else { format!("/proc/self/fd/{}/{NAME}", open.as_raw_fd()).into() }, open))
}

/// Removes the socket when the process stops, so that copies of the folder don't meet it.
struct Removal(PathBuf);

impl Drop for Removal {
    fn drop(&mut self) {
        fs::remove_file(&self.0)
            .unwrap_or_else(|error| tracing::debug!(%error, "can't remove the socket for commands"));
    }
}

impl Net for Socket {
    fn listen<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        async { Err(io::ErrorKind::Unsupported.into()) }.boxed()
    }

    fn connect<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Io>> {
        async {
            let (path, _folder) = short_path(&self.0)?;
            Ok(Io::new(UnixStream::connect(path).await?))
        }
        .boxed()
    }
}

//! A real S3 server behind a proxy that delays and counts requests.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use processes::free_ports;
use stdx::{Clock, Tasks};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::harness::Server;

const BUCKET: &str = "ringwood";
const KEY: &str = "benchmark";

/// A bucket. Its server ends on drop.
pub(super) struct Store {
    /// The folder with the objects.
    pub(super) folder: PathBuf,
    port: u16,
    traffic: Arc<Traffic>,
    tasks: Tasks,
    _server: Server,
}

#[derive(Default)]
struct Traffic {
    delay_ms: AtomicU64,
    requests: AtomicU64,
}

impl Store {
    /// Starts versitygw on a folder, without a delay.
    pub(super) async fn start(program: &Path, root: &Path) -> anyhow::Result<Self> {
        let folder = root.join(BUCKET);
        let server_port = free_ports(1)[0];
        std::fs::create_dir_all(&folder)?;
        let options = format!(
            "--port=127.0.0.1:{server_port} --access={KEY} --secret={KEY} --health=/-/ready --keep-alive --quiet posix"
        );
        let mut command = Command::new(program);
        command.args(options.split(' ')).arg(root);
        let server = Server::start(command, server_port, root.to_owned()).await?;
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let port = listener.local_addr()?.port();
        let traffic = Arc::<Traffic>::default();
        let tasks = Tasks::new();
        let shared = traffic.clone();
        let connections = tasks.child();
        tasks.spawn_until_stopped("proxy", async move {
            while let Ok((client, _)) = listener.accept().await {
                let traffic = shared.clone();
                // A client that has lost its connection reports that itself.
                connections
                    .spawn_until_stopped("connection", async move { drop(relay(client, server_port, &traffic).await) });
            }
        });
        Ok(Self { folder, port, traffic, tasks, _server: server })
    }

    /// The flags with which Ringwood uses it.
    pub(super) fn flags(&self) -> Vec<String> {
        let settings = [
            format!("aws_endpoint=http://127.0.0.1:{}", self.port),
            "aws_allow_http=true".to_owned(),
            "aws_region=us-east-1".to_owned(),
            format!("aws_access_key_id={KEY}"),
            format!("aws_secret_access_key={KEY}"),
        ];
        settings
            .iter()
            .map(|setting| format!("--bucket.setting={setting}"))
            .chain([format!("--bucket.url=s3://{BUCKET}")])
            .collect()
    }

    /// Delays each later request.
    pub(super) fn set_delay(&self, delay_ms: u64) {
        self.traffic.delay_ms.store(delay_ms, Relaxed);
    }

    /// The number of requests so far.
    pub(super) fn requests(&self) -> u64 {
        self.traffic.requests.load(Relaxed)
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.tasks.stop();
    }
}

/// Passes on a connection of HTTP/1.1, on which a request begins with the first bytes after a response.
async fn relay(mut client: TcpStream, server_port: u16, traffic: &Traffic) -> io::Result<()> {
    let mut server = TcpStream::connect(("127.0.0.1", server_port)).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = server.split();
    let is_answered = AtomicBool::new(true);
    let requests = async {
        let mut buffer = vec![0; 64 << 10];
        while let length @ 1.. = from_client.read(&mut buffer).await? {
            if is_answered.swap(false, Relaxed) {
                traffic.requests.fetch_add(1, Relaxed);
                Clock::system().sleep(Duration::from_millis(traffic.delay_ms.load(Relaxed))).await;
            }
            to_server.write_all(&buffer[..length]).await?;
        }
        Ok(())
    };
    let responses = async {
        let mut buffer = vec![0; 64 << 10];
        while let length @ 1.. = from_server.read(&mut buffer).await? {
            is_answered.store(true, Relaxed);
            to_client.write_all(&buffer[..length]).await?;
        }
        Ok(())
    };
    tokio::select! {
        ended = requests => ended,
        ended = responses => ended,
    }
}

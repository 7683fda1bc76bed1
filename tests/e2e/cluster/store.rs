//! A real S3 server, and a proxy in front of it that injects faults.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use processes::free_ports;
use tempfile::TempDir;

use crate::cluster::{TIMEOUT, wait_until};

const ACCESS_KEY: &str = "a-key-to-test-with";
const SECRET_KEY: &str = "a-secret-to-test-with";
const BUCKET: &str = "bucket";
/// The delay of a slow store.
const LATE: Duration = Duration::from_secs(2);
/// The maximum size of a test's request.
const LONGEST_BYTES: usize = 64 << 20;

/// A fault of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StoreFault {
    Nothing,
    /// Every connection is closed.
    Away,
    /// Requests are executed with a delay.
    Slow,
    /// Requests are not executed, and every response is a 503.
    Refuses,
    /// The second half of every response body is missing.
    CutsShort,
    /// Requests are executed, but no response is sent.
    LosesAnswers,
    /// One read in fifty gets no response while its connection stays open.
    HangsSomeReads,
}

/// An S3 server over a folder, and the proxy in front of it. Both end with the test.
pub(crate) struct Store {
    folder: TempDir,
    server: Child,
    port: u16,
    fault: Arc<Mutex<(StoreFault, usize)>>,
}

impl Store {
    /// Starts them; `None`, with a message, if the server is not installed.
    pub(crate) fn start() -> Option<Self> {
        let Some(program) = program() else {
            testkit::skip("a test with a bucket", "there is no versitygw: `make s3-server` builds it");
            return None;
        };
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join(BUCKET)).unwrap();
        let behind = SocketAddr::from(([127, 0, 0, 1], free_ports(1)[0]));
        let server = Command::new(program)
            .args(["--port", &behind.to_string(), "posix"])
            .arg(folder.path())
            .env("ROOT_ACCESS_KEY", ACCESS_KEY)
            .env("ROOT_SECRET_KEY", SECRET_KEY)
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        wait_until("the S3 server listens", TIMEOUT, || TcpStream::connect(behind).ok());
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let fault = Arc::new(Mutex::new((StoreFault::Nothing, 0)));
        let proxy = Proxy { behind, fault: fault.clone(), rng: stdx::Rng::from_seed(1) };
        std::thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                let proxy = proxy.clone();
                std::thread::spawn(move || proxy.serve(client));
            }
        });
        Some(Self { folder, server, port, fault })
    }

    /// The bucket URL for processes.
    pub(crate) fn url(&self) -> String {
        format!("s3://{BUCKET}")
    }

    /// The folder whose files are the objects of the bucket.
    pub(crate) fn folder(&self) -> PathBuf {
        self.folder.path().join(BUCKET)
    }

    /// The flag with the settings to connect to it.
    pub(crate) fn setting(&self) -> String {
        let endpoint = format!("aws_endpoint=http://127.0.0.1:{}", self.port);
        let keys = format!("aws_access_key_id={ACCESS_KEY},aws_secret_access_key={SECRET_KEY}");
        format!("--bucket.setting={endpoint},aws_region=us-east-1,{keys}")
    }

    /// Sets the fault; returns the number of requests that the previous one affected.
    pub(crate) fn set(&self, fault: StoreFault) -> usize {
        let (_, affected) = std::mem::replace(&mut *self.fault.lock().unwrap(), (fault, 0));
        affected
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        // It may have ended by itself.
        drop(self.server.kill());
        drop(self.server.wait());
    }
}

#[derive(Clone)]
struct Proxy {
    behind: SocketAddr,
    fault: Arc<Mutex<(StoreFault, usize)>>,
    rng: stdx::Rng,
}

impl Proxy {
    /// The current fault.
    fn fault(&self) -> StoreFault {
        self.fault.lock().unwrap().0
    }

    /// Counts an affected request, if the fault is still the current one.
    fn affected(&self, by: StoreFault) {
        let mut fault = self.fault.lock().unwrap();
        fault.1 += usize::from(fault.0 == by);
    }

    /// Answers one request: each has a connection of its own.
    fn serve(&self, mut client: TcpStream) {
        let fault = self.fault();
        if fault == StoreFault::Away {
            return self.affected(fault);
        }
        let Some(request) = read_request(&mut client) else { return };
        if fault == StoreFault::Refuses {
            self.affected(fault);
            let refusal = b"HTTP/1.1 503 Slow Down\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
            // The client may have closed the connection.
            drop(client.write_all(refusal));
            return;
        }
        if fault == StoreFault::HangsSomeReads && request.starts_with(b"GET") && self.rng.below(50) == 0 {
            self.affected(fault);
            // This returns when the client gives up.
            drop(client.read(&mut [0]));
            return;
        }
        if fault == StoreFault::Slow {
            self.affected(fault);
            #[expect(clippy::disallowed_methods, reason = "a slow store is slow in real time")]
            std::thread::sleep(LATE);
        }
        let Some(mut answer) = self.forward(&request) else { return };
        match fault {
            StoreFault::LosesAnswers => return self.affected(fault),
            StoreFault::CutsShort if body_start(&answer).is_some_and(|start| start < answer.len()) => {
                self.affected(fault);
                let start = body_start(&answer).unwrap_or(0);
                answer.truncate(start + (answer.len() - start) / 2);
            }
            _ => {}
        }
        drop(client.write_all(&answer));
        drop(client.shutdown(Shutdown::Write));
    }

    /// The server's response; the server is asked to close the connection after it.
    fn forward(&self, request: &[u8]) -> Option<Vec<u8>> {
        let line = request.windows(2).position(|bytes| bytes == b"\r\n")? + 2;
        let mut server = TcpStream::connect(self.behind).ok()?;
        server.write_all(&[&request[..line], b"Connection: close\r\n", &request[line..]].concat()).ok()?;
        let mut answer = Vec::new();
        server.read_to_end(&mut answer).ok()?;
        Some(answer)
    }
}

/// A request with its body; `None` if the client closed the connection.
fn read_request(client: &mut TcpStream) -> Option<Vec<u8>> {
    let mut request = Vec::new();
    let mut piece = vec![0; 64 << 10];
    loop {
        if let Some(start) = body_start(&request) {
            let head = String::from_utf8_lossy(&request[..start]).to_ascii_lowercase();
            assert!(!head.contains("transfer-encoding:"), "this proxy only supports `content-length`: {head}");
            let length = head.lines().find_map(|line| line.strip_prefix("content-length:"));
            let length = length.map_or(0, |length| length.trim().parse::<usize>().unwrap());
            assert!(length < LONGEST_BYTES, "{length} bytes are more than a test sends");
            if request.len() >= start + length {
                return Some(request);
            }
        }
        let read = client.read(&mut piece).ok().filter(|read| *read > 0)?;
        request.extend_from_slice(&piece[..read]);
    }
}

/// The start of the body, if the head is complete.
fn body_start(message: &[u8]) -> Option<usize> {
    message.windows(4).position(|bytes| bytes == b"\r\n\r\n").map(|end| end + 4)
}

/// The server's program, where it was built.
fn program() -> Option<PathBuf> {
    std::env::var_os("RINGWOOD_VERSITYGW").map(PathBuf::from).or_else(|| testkit::tool("versitygw"))
}

//! The link of a site to the gateway or a receiver, which can be slowed and cut.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Relays a port to the gateway until it is dropped.
pub(super) struct Link {
    delay: Arc<Mutex<Duration>>,
    _open: Sender<()>,
}

impl Link {
    pub(super) fn open(port: u16, gateway: u16) -> Self {
        let listener = TcpListener::bind(("127.0.0.1", port)).unwrap();
        listener.set_nonblocking(true).unwrap();
        let (open, closed) = channel();
        let link = Self { delay: Arc::default(), _open: open };
        let delay = link.delay.clone();
        std::thread::spawn(move || {
            let mut clients = Vec::new();
            while closed.recv_timeout(Duration::from_millis(10)) != Err(RecvTimeoutError::Disconnected) {
                let Ok((client, _)) = listener.accept() else { continue };
                let gateway = TcpStream::connect(("127.0.0.1", gateway)).unwrap();
                for (from, to) in [(&client, &gateway), (&gateway, &client)] {
                    let (from, to, delay) = (from.try_clone().unwrap(), to.try_clone().unwrap(), delay.clone());
                    // Either side may have closed its connection.
                    std::thread::spawn(move || drop((relay(&from, &to, &delay), to.shutdown(Shutdown::Both))));
                }
                clients.push(client);
            }
            clients.iter().for_each(|client| drop(client.shutdown(Shutdown::Both)));
        });
        link
    }

    /// Sets the time that each piece of up to 4 KiB takes.
    pub(super) fn slow_to(&self, delay: Duration) {
        *self.delay.lock().unwrap() = delay;
    }
}

fn relay(mut from: &TcpStream, mut to: &TcpStream, delay: &Mutex<Duration>) -> std::io::Result<()> {
    let mut piece = [0; 4096];
    loop {
        let length = from.read(&mut piece)?;
        if length == 0 {
            return Ok(());
        }
        let delay = *delay.lock().unwrap();
        #[expect(clippy::disallowed_methods, reason = "real processes run in real time")]
        std::thread::sleep(delay);
        to.write_all(&piece[..length])?;
    }
}

//! A private network: each ingester has a namespace, and links to all others that can be cut or lose packets.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::cluster::{TIMEOUT, wait_until};

/// Set for a test that already runs in its own namespaces.
const INSIDE: &str = "RINGWOOD_TEST_HAS_A_NET";
/// The prefix of addresses. All tests can use the same one, because each has its own namespace.
const NETWORK: &str = "10.77.0";
/// The machine that everything but ingesters runs on: the bridge's own end.
pub(crate) const OUTSIDE: &str = "10.77.0.1";

/// Runs a test of this program again in its own network and mount namespaces, where it has all privileges; `true` if this is
/// already that run.
///
/// If the machine does not allow that, the test is skipped with a message.
pub(crate) fn enter(test: &str) -> bool {
    if std::env::var_os(INSIDE).is_some() {
        return true;
    }
    // Root needs no user namespace, and may not be allowed to create one.
    let ways: [&[&str]; 2] = [&["--net", "--mount"], &["--net", "--mount", "--map-root-user"]];
    let makes_links = ["sh", "-c", "ip link add lan type bridge && nft list ruleset && mount -t tmpfs none /mnt"];
    let tried = ways.map(|way| (way, Command::new("unshare").args(way).args(makes_links).output()));
    let Some((way, _)) = tried.iter().find(|(_, tried)| tried.as_ref().is_ok_and(|tried| tried.status.success()))
    else {
        let why = match &tried[1].1 {
            Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
            Err(error) => format!("run unshare: {error}"),
        };
        testkit::skip("the whole test", &format!("it needs namespaces, ip and nft: {why}"));
        return false;
    };
    let mut inner = Command::new("unshare");
    inner.args(*way).arg(std::env::current_exe().unwrap()).args(["--exact", test, "--nocapture"]).env(INSIDE, "1");
    let status = inner.status().unwrap();
    assert!(status.success(), "{test}, in its own namespaces: {status}");
    false
}

/// Machines, each with a namespace and an address, on one bridge.
pub(crate) struct Net {
    /// The processes that keep the namespaces alive.
    holders: Vec<Child>,
}

/// A fault of a link.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Link {
    /// All packets are lost.
    Cut,
    /// This percentage of packets is lost.
    Lossy(u32),
}

impl Net {
    /// Creates machines that can reach each other and this process. Only if [`enter`] returned `true`.
    pub(crate) fn start(machines: usize) -> Self {
        run("ip", &["link", "set", "lo", "up"]);
        run("ip", &["link", "add", "lan", "type", "bridge"]);
        run("ip", &["address", "add", &format!("{OUTSIDE}/24"), "dev", "lan"]);
        run("ip", &["link", "set", "lan", "up"]);
        let mut net = Self { holders: Vec::new() };
        (0..machines).for_each(|_| net.plug_in());
        net
    }

    fn plug_in(&mut self) {
        let own = std::fs::read_link("/proc/self/ns/net").unwrap();
        let holder = Command::new("unshare").args(["--net", "--", "sleep", "infinity"]).spawn().unwrap();
        let pid = holder.id().to_string();
        wait_until("a namespace is there", TIMEOUT, || {
            std::fs::read_link(format!("/proc/{pid}/ns/net")).ok().filter(|of| *of != own)
        });
        self.holders.push(holder);
        let machine = self.holders.len() - 1;
        let outer = format!("lan{machine}");
        run("ip", &["link", "add", &outer, "type", "veth", "peer", "name", "eth0", "netns", &pid]);
        run("ip", &["link", "set", &outer, "master", "lan", "up"]);
        for arguments in [
            vec!["address", "add", &format!("{}/24", self.host(machine)), "dev", "eth0"],
            vec!["link", "set", "eth0", "up"],
            vec!["link", "set", "lo", "up"],
        ] {
            let prefix = self.prefix(machine);
            run(&prefix[0], &prefix[1..].iter().map(|word| &**word).chain(["ip"]).chain(arguments).collect::<Vec<_>>());
        }
    }

    /// The address of a machine.
    pub(crate) fn host(&self, machine: usize) -> String {
        format!("{NETWORK}.{}", 11 + machine)
    }

    /// The prefix of commands that run on a machine.
    pub(crate) fn prefix(&self, machine: usize) -> Vec<String> {
        let pid = self.holders[machine].id().to_string();
        ["nsenter", "--target", &pid, "--net", "--"].map(str::to_owned).to_vec()
    }

    /// All other machines, and the host of all other processes.
    pub(crate) fn others(&self, machine: usize) -> Vec<String> {
        let others = (0..self.holders.len()).filter(|other| *other != machine);
        others.map(|other| self.host(other)).chain([OUTSIDE.to_owned()]).collect()
    }

    /// Injects faults into a machine's outgoing and incoming packets, each for these hosts.
    pub(crate) fn impair(&self, machine: usize, outgoing: (Link, &[String]), incoming: (Link, &[String])) {
        let chain = |hook: &str, side: &str, (link, hosts): (Link, &[String])| {
            let chance = match link {
                Link::Cut => String::new(),
                Link::Lossy(percent) => format!("numgen random mod 100 < {percent}"),
            };
            let rules =
                hosts.iter().map(|host| format!("add rule inet impaired {hook} ip {side} {host} {chance} drop\n"));
            let chain = format!("add chain inet impaired {hook} {{ type filter hook {hook} priority 0; }}\n");
            chain + &rules.collect::<String>()
        };
        let output = chain("output", "daddr", outgoing);
        let input = chain("input", "saddr", incoming);
        self.nft(machine, &["-f", "-"], &format!("add table inet impaired\n{output}{input}"));
    }

    /// Removes all faults of a machine.
    pub(crate) fn repair(&self, machine: usize) {
        self.nft(machine, &["flush", "ruleset"], "");
    }

    fn nft(&self, machine: usize, arguments: &[&str], rules: &str) {
        let prefix = self.prefix(machine);
        let mut command = Command::new(&prefix[0]);
        command.args(&prefix[1..]).arg("nft").args(arguments).stdin(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdin.take().unwrap().write_all(rules.as_bytes()).unwrap();
        assert!(child.wait().unwrap().success(), "{command:?}: {rules}");
    }
}

impl Drop for Net {
    fn drop(&mut self) {
        for holder in &mut self.holders {
            // It may have exited already.
            drop(holder.kill());
            drop(holder.wait());
        }
    }
}

/// A small disk mounted at a folder, with the folder's content. Unmounted by [`SmallDisk::remove`].
pub(crate) struct SmallDisk {
    folder: PathBuf,
}

impl SmallDisk {
    pub(crate) fn put_below(folder: &Path, size: &str) -> Self {
        let path = folder.to_str().unwrap();
        let aside = format!("{path}.aside");
        run("mv", &[path, &aside]);
        run("mkdir", &[path]);
        run("mount", &["-t", "tmpfs", "-o", &format!("size={size}"), "none", path]);
        run("cp", &["-a", &format!("{aside}/."), path]);
        run("rm", &["-r", &aside]);
        Self { folder: folder.to_owned() }
    }

    /// Fills the disk completely.
    pub(crate) fn fill(&self) {
        let mut ballast = std::fs::File::create(self.folder.join("ballast")).unwrap();
        while ballast.write_all(&[0; 4096]).is_ok() {}
    }

    /// Frees the space again.
    pub(crate) fn make_room(&self) {
        std::fs::remove_file(self.folder.join("ballast")).unwrap();
    }

    /// Moves its content back to the large disk.
    pub(crate) fn remove(self) {
        let path = self.folder.to_str().unwrap();
        let aside = format!("{path}.aside");
        run("cp", &["-a", path, &aside]);
        run("umount", &[path]);
        run("rmdir", &[path]);
        run("mv", &[&aside, path]);
    }
}

fn run(program: &str, arguments: &[&str]) {
    let status = Command::new(program).args(arguments).status().unwrap();
    assert!(status.success(), "{program} {arguments:?}: {status}");
}

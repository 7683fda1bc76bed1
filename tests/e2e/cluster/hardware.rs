//! Faults of networks, disks and clocks under real processes.
//!
//! Each fault is injected into one ingester; the others continue, and afterwards all acknowledged samples are there. `make
//! chaos ROUNDS=50` runs for a long time.

use std::path::PathBuf;

use stdx::Rng;

use crate::alerts::Monitor;
use crate::chaos::{number, seed};
use crate::cluster::{Cluster, Options, TIMEOUT, wait_until};
use crate::doctor::Doctor;
use crate::fleet::Fleet;
use crate::flips::files_below;
use crate::journal::check;
use crate::net::{Link, Net, SmallDisk, enter};

const TARGETS: usize = 24;
const MACHINES: usize = 3;
/// The minimum and maximum duration of a fault, in scrapes of all targets, one per second.
const LASTS: [u64; 2] = [2, 8];
const SMALL_DISK: &str = "64m";
/// Every start reads its log more often than this.
const READS: u64 = 8;

#[test]
fn acknowledged_samples_survive_network_disk_and_clock_faults() {
    if !enter("hardware::acknowledged_samples_survive_network_disk_and_clock_faults") {
        return;
    }
    let rounds = number("CHAOS_ROUNDS").unwrap_or(1);
    let seed = seed();
    eprintln!("{rounds} rounds, CHAOS_SEED={seed}");
    let fleet = Fleet::start(TARGETS);
    let net = Net::start(MACHINES);
    let options = Options { block_window: "60s", local_retention: "0s", net: Some(net), ..Options::default() };
    let mut testbed =
        Testbed { cluster: Cluster::start(&fleet, options), rng: Rng::from_seed(seed), doctor: Doctor::after(0) };
    testbed.cluster.wait_for_scrapes(2 * TARGETS);
    for round in 0..rounds {
        testbed.doctor = Doctor::after(round);
        for (name, inject) in FAULTS {
            let machine = testbed.rng.below(MACHINES as u64) as usize;
            eprintln!("round {round}: {name}, ingester-{}", machine + 1);
            testbed.doctor.expect_health(&testbed.cluster);
            inject(&mut testbed, machine);
            testbed.cluster.wait_until_settled();
            testbed.cluster.wait_for_more_scrapes(TARGETS);
            check(&testbed.cluster, &fleet);
        }
    }
    eprintln!("{} faults: nothing lost, nothing duplicated", rounds * FAULTS.len() as u64);
}

struct Testbed {
    cluster: Cluster,
    rng: Rng,
    doctor: Doctor,
}

type Fault = fn(&mut Testbed, usize);

const FAULTS: [(&str, Fault); 10] = [
    ("cut off from all others", |testbed, machine| {
        let others = testbed.net().others(machine);
        testbed.impair(machine, (Link::Cut, &others), (Link::Cut, &others));
    }),
    ("cannot send to the others", |testbed, machine| {
        let others = testbed.net().others(machine);
        testbed.impair(machine, (Link::Cut, &others), (Link::Cut, &[]));
    }),
    ("cannot receive from the others", |testbed, machine| {
        let others = testbed.net().others(machine);
        testbed.impair(machine, (Link::Cut, &[]), (Link::Cut, &others));
    }),
    ("cut off from one other ingester", |testbed, machine| {
        let other = [testbed.net().host((machine + 1) % MACHINES)];
        testbed.impair(machine, (Link::Cut, &other), (Link::Cut, &other));
    }),
    ("one of five packets is lost", |testbed, machine| {
        let others = testbed.net().others(machine);
        testbed.impair(machine, (Link::Lossy(20), &others), (Link::Lossy(20), &others));
    }),
    ("the clock is an hour ahead", |testbed, machine| testbed.shift_clock(machine, 3600)),
    ("the clock is an hour behind", |testbed, machine| testbed.shift_clock(machine, -3600)),
    ("the disk is full", Testbed::fill_disk),
    ("syncs fail", Testbed::fail_syncs),
    ("reads fail", Testbed::fail_reads),
];

impl Testbed {
    fn net(&self) -> &Net {
        self.cluster.net.as_ref().unwrap()
    }

    /// Waits for the duration of a fault. The others continue: every target is scraped and stored.
    fn wait_for_fault(&self) {
        let scrapes = LASTS[0] + self.rng.below(LASTS[1] - LASTS[0] + 1);
        self.cluster.wait_for_more_scrapes(scrapes as usize * TARGETS);
    }

    fn impair(&self, machine: usize, outgoing: (Link, &[String]), incoming: (Link, &[String])) {
        self.net().impair(machine, outgoing, incoming);
        self.wait_for_fault();
        self.doctor.expect(&self.cluster, &["does not answer", "lost messages on the network"]);
        self.net().repair(machine);
    }

    /// Moves the clock of a running process, and back again.
    fn shift_clock(&mut self, machine: usize, by_seconds: i64) {
        let Some(library) = faketime() else {
            return testkit::skip("wrong clocks", "libfaketime is not installed");
        };
        let name = name_of(machine);
        let offset = self.cluster.path(&format!("{name}.clock"));
        // The process reads the file whenever it reads its clock, and must never find it empty.
        let set_offset = |seconds: i64| {
            let next = offset.with_extension("next");
            std::fs::write(&next, format!("{seconds:+}")).unwrap();
            std::fs::rename(&next, &offset).unwrap();
        };
        set_offset(0);
        let environment = [
            format!("LD_PRELOAD={}", library.display()),
            format!("FAKETIME_TIMESTAMP_FILE={}", offset.display()),
            "FAKETIME_NO_CACHE=1".to_owned(),
            "FAKETIME_DONT_FAKE_MONOTONIC=1".to_owned(),
        ];
        self.cluster.end(&name);
        self.cluster.restart_under(&name, ["env".to_owned()].into_iter().chain(environment).collect());
        self.cluster.wait_until_settled();
        set_offset(by_seconds);
        wait_until("the ingester detects its clock offset", TIMEOUT, || {
            let ahead = self.cluster.metric(&name, "ringwood_ingester_clock_offset_seconds")?;
            ((ahead - by_seconds as f64).abs() < 5.0).then_some(())
        });
        self.wait_for_fault();
        self.doctor.expect(&self.cluster, &["has a clock that differs"]);
        Monitor::of_cluster(&self.cluster).wait_for_alerts(&["RingwoodClockSkew"]);
        set_offset(0);
        self.wait_for_fault();
        self.cluster.end(&name);
        self.cluster.restart(&name);
    }

    /// A node with a full disk must exit with an error; once there is space, it restarts with all its data.
    fn fill_disk(&mut self, machine: usize) {
        let name = name_of(machine);
        self.cluster.end(&name);
        let disk = SmallDisk::put_below(&self.cluster.path(&name), SMALL_DISK);
        self.cluster.restart(&name);
        self.cluster.wait_until_settled();
        disk.fill();
        self.cluster.wait_until_failed(&name);
        self.wait_for_fault();
        self.doctor.expect(&self.cluster, &["No space left on device"]);
        disk.make_room();
        self.cluster.restart(&name);
        self.cluster.wait_until_settled();
        self.cluster.end(&name);
        disk.remove();
        self.cluster.restart(&name);
    }

    /// A node must exit if a sync fails, instead of treating the data as durable.
    fn fail_syncs(&mut self, machine: usize) {
        let name = name_of(machine);
        self.cluster.end(&name);
        let after = 20 + self.rng.below(60);
        let strace = ["strace", "-D", "-f", "-qq", "--seccomp-bpf", "-o", "/dev/null"].map(str::to_owned);
        let inject = [
            "--trace=fsync,fdatasync".to_owned(),
            format!("--inject=fsync,fdatasync:error=EIO:when={after}+"),
            "--".to_owned(),
        ];
        self.cluster.restart_under(&name, strace.into_iter().chain(inject).collect());
        self.cluster.wait_until_failed(&name);
        self.wait_for_fault();
        self.doctor.expect(&self.cluster, &["Input/output error"]);
        self.cluster.restart(&name);
    }

    /// If reads fail while a killed node restarts, it must not treat the readable part of its log as complete: it must exit,
    /// and restart with its identity once the disk is repaired.
    fn fail_reads(&mut self, machine: usize) {
        let name = name_of(machine);
        self.cluster.kill(&name);
        let trace = self.cluster.path(&format!("{name}.strace"));
        let after = 1 + self.rng.below(READS);
        let strace = ["strace", "-D", "-f", "-qq", "--seccomp-bpf", "-o", trace.to_str().unwrap()].map(str::to_owned);
        // Only for files: reads from sockets must not fail.
        let files = files_below(&self.cluster.path(&name).join("node"));
        let files = files.iter().flat_map(|file| ["-P".to_owned(), file.to_str().unwrap().to_owned()]);
        let inject = [
            "--trace=read,pread64".to_owned(),
            format!("--inject=read,pread64:error=EIO:when={after}+"),
            "--".to_owned(),
        ];
        self.cluster.restart_under(&name, strace.into_iter().chain(files).chain(inject).collect());
        self.cluster.wait_until_failed(&name);
        let trace = std::fs::read_to_string(&trace).unwrap();
        assert!(trace.contains("(INJECTED)"), "it ended before read {after} failed: {trace}");
        self.doctor.expect(&self.cluster, &["Input/output error"]);
        self.wait_for_fault();
        self.cluster.restart(&name);
    }
}

fn name_of(machine: usize) -> String {
    format!("ingester-{}", machine + 1)
}

pub(crate) fn faketime() -> Option<PathBuf> {
    let folders = std::fs::read_dir("/usr/lib").ok()?;
    let libraries = folders.flatten().map(|folder| folder.path().join("faketime/libfaketimeMT.so.1"));
    libraries.into_iter().find(|library| library.try_exists().is_ok_and(|there| there))
}

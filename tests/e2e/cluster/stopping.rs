//! A process is stopped while one of its threads is in RocksDB.

use std::fs::File;
use std::process::Command;

use processes::free_ports;

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::watched::{Watched, last_lines};

/// Each sync takes 50 ms, and other threads run for two more seconds after the main thread has ended.
const DELAYS: [&str; 3] = [
    "--trace=exit_group,fsync,fdatasync",
    "--inject=fsync,fdatasync:delay_enter=50000",
    "--inject=exit_group:delay_enter=2000000",
];

#[test]
fn a_stop_while_the_raft_log_is_opened_is_no_crash() {
    if !Command::new("strace").arg("true").output().is_ok_and(|run| run.status.success()) {
        return testkit::skip("a stop on a slow disk", "strace is not installed, or may not trace");
    }
    let folder = tempfile::tempdir().unwrap();
    let log = folder.path().join("log");
    let child = Command::new("strace")
        .args(["-D", "-f", "-qq", "--seccomp-bpf", "-o", "/dev/null"])
        .args(DELAYS)
        .arg(binary())
        .arg("--storage.path=data")
        .arg(format!("--web.listen-address=127.0.0.1:{}", free_ports(1)[0]))
        .env_remove("LLVM_PROFILE_FILE")
        .current_dir(folder.path())
        .stderr(File::create(&log).unwrap())
        .spawn();
    let process = Watched::new(child.unwrap(), &log);
    let early_file = folder.path().join("data/node/raft/db/CURRENT");
    wait_until("RocksDB creates its files", TIMEOUT, || early_file.try_exists().unwrap().then_some(()));

    assert!(Command::new("kill").arg(process.id().to_string()).status().unwrap().success());
    let status = process.wait_for_end("the process ends");
    assert!(status.success(), "{status}\n{}", last_lines(&log));
}

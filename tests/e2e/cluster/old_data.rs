//! Reads data written by older versions.
//!
//! `data/*.tar.gz` are data folders of killed processes: identity, Raft log, snapshots, meta with its catalog, blocks in the
//! bucket. All later versions must be able to read them. Each includes the response of that process to a query for all samples.

use std::process::{Child, Command, Stdio};

use processes::free_ports;
use serde_json::Value;
use tempfile::TempDir;

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::{get, get_json};

/// The end of a query for all samples, behind the name of the version.
const REST: &str = "%22,__name__=~%22golden_(total%7Cvalue)%22%7D%5B30m%5D&time=";

/// A process that ends with the test.
struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        // It may have exited already.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// Level 1 is commit 587a2ae.
#[test]
fn data_of_level_1_can_be_read() {
    check("level-1", 1_795_311_597);
}

#[test]
fn data_of_0_1_0_can_be_read() {
    check("0.1.0", 1_797_897_387);
}

/// The data folder of a version, in `data`, with an empty configuration.
pub(crate) fn unpack(version: &str) -> TempDir {
    let kept = testkit::workspace_root().join(format!("tests/e2e/cluster/data/{version}.tar.gz"));
    let folder = tempfile::tempdir().unwrap();
    let unpacked = Command::new("tar").arg("-xzf").arg(kept).current_dir(folder.path()).status();
    assert!(unpacked.unwrap().success());
    std::fs::write(folder.path().join("prometheus.yml"), "scrape_configs: []\n").unwrap();
    folder
}

/// Compares all samples of a version up to a time, in seconds, with its own response.
fn check(version: &str, time: i64) {
    let folder = unpack(version);
    let config = folder.path().join("prometheus.yml");
    let port = free_ports(1)[0];
    let server = Command::new(binary())
        .arg(format!("--config.file={}", config.display()))
        .arg(format!("--storage.path={}", folder.path().join("data").display()))
        .arg(format!("--web.listen-address=127.0.0.1:{port}"))
        .arg("--log.level=warn")
        .stdout(Stdio::null())
        .spawn();
    let _server = Server(server.unwrap());
    wait_until("it is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    let expected: Value =
        serde_json::from_str(&std::fs::read_to_string(folder.path().join(format!("{version}.json"))).unwrap()).unwrap();
    let path = format!("/api/v1/query?query=%7Bof=%22{version}{REST}{time}");
    // A process is ready before its replicas have applied their logs.
    let read = wait_until("the query is answered", TIMEOUT, || get_json(port, &path));
    let expected = series_of(&expected);
    let read = series_of(&read);
    assert_eq!(expected.len(), 4);
    assert_eq!(read, expected);
}

/// The series of an answer, in the order of their labels.
fn series_of(answer: &Value) -> Vec<String> {
    let mut series: Vec<String> = answer["data"]["result"].as_array().unwrap().iter().map(Value::to_string).collect();
    series.sort();
    series
}

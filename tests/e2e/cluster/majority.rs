//! Queries while most ingesters are lost.

use std::fs;
use std::process::Command;

use crate::cluster::{Cluster, Options, TIMEOUT, binary, wait_until};
use crate::fleet::Fleet;
use crate::http::request;

#[test]
fn history_is_answered_with_a_warning_but_not_to_strong_reads() {
    let fleet = Fleet::start(1);
    let mut cluster = Cluster::start(&fleet, Options::default());
    cluster.wait_until_settled();
    let time_s = stdx::Clock::system().wall_ms() / 1000 - 3 * 86_400;
    fs::write(cluster.path("old.om"), format!("temperature 21 {time_s}\n# EOF\n")).unwrap();
    let mut import = Command::new(binary());
    import.args(["tool", "import"]).arg(cluster.path("old.om")).arg(format!("--cluster.peers={}", cluster.peers()));
    let output = import.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let port = cluster.querier_port;
    let ask = |time: &str, consistency| {
        let path = format!("/api/v1/query?query=temperature&time={time}");
        request(port, "GET", &path, &[("X-Read-Consistency", consistency)], b"").unwrap_or_default()
    };
    let then = time_s.to_string();
    wait_until("the querier has the history", TIMEOUT, || ask(&then, "bounded").1.contains(r#""21""#).then_some(()));

    cluster.kill("ingester-2");
    cluster.kill("ingester-3");
    for restarts in [false, true] {
        if restarts {
            cluster.kill("querier");
            cluster.restart("querier");
            cluster.wait_until_ready("querier");
        }
        wait_until("an answer with a warning", TIMEOUT, || {
            Some(ask(&then, "bounded").1).filter(|body| body.contains(r#""21""#) && body.contains("warnings"))
        });
        assert!(ask(&then, "strong").0 >= 500);
        assert!(ask("", "bounded").1.contains("stale_ok"));
        assert_eq!(ask("", "stale_ok").0, 200);
    }
}

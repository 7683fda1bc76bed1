//! Files in OpenMetrics, and the export of a real VictoriaMetrics.

use std::collections::BTreeSet;
use std::fs;

use super::pushed::{Kinds, push};
use super::{DAY, HOUR, Ringwood, eventually, now, results, tool};
use crate::cluster::{TIMEOUT, wait_until};
use crate::compaction::files_with;
use crate::http::get;
use crate::running::Running;

#[test]
fn a_file_is_imported_whole_or_not_at_all() {
    // Only imports change the files of this bucket.
    let ringwood = Ringwood::start(&["--compaction.enabled=false"]);
    let end = now() - HOUR;
    let lines: String = (0..72).map(|hour| format!("a{{b=\"c\"}} {hour} {}\n", end - hour * HOUR)).collect();
    fs::write(ringwood.folder.path().join("bad.txt"), format!("{lines}a 1\n# EOF\n")).unwrap();
    assert!(ringwood.import(&["bad.txt"], 1).contains("bad.txt, line 73: the sample has no timestamp"));
    fs::write(
        ringwood.folder.path().join("good.txt"),
        format!("{}a{{b=\"d\"}} 9 {end}\n# EOF\n", lines.replace("\"c\"", "\"d\"")),
    )
    .unwrap();
    assert!(ringwood.import(&["good.txt", "--dry-run"], 0).contains("would add about 72 samples"));
    let output = ringwood.import(&["good.txt"], 0);
    assert!(output.contains("Imported 72 samples") && output.contains("Left out 1 samples"), "{output}");
    ringwood.expect("anonymous", "sum_over_time(a[9d])", end, "{b:d}=2556");
    let stored = || BTreeSet::from_iter(files_with("rwb", &ringwood.folder.path().join("data/bucket/runs")));
    let before = stored();
    assert!(!ringwood.import(&["good.txt"], 0).contains("samples imported"));
    assert!(!before.is_empty() && stored() == before, "{before:?} and {:?}", stored());

    for (labels, fault) in
        [(r#""job":"x""#, "has no metric name"), (r#""__name__":"n","":"x""#, "a label without a name")]
    {
        let line = |labels| format!("{{\"metric\":{{{labels}}},\"values\":[1],\"timestamps\":[{end}000]}}\n");
        fs::write(ringwood.folder.path().join("nameless"), line(labels) + &line(r#""__name__":"named""#)).unwrap();
        let output = ringwood.import(&["nameless", "--tenant=names"], 1);
        assert!(output.contains(fault) && output.contains("1 of its samples could be read"), "{output}");
    }
    ringwood.expect("names", "named or {job='x'} or n", end, "{__name__:named}=1");
    assert!(ringwood.import(&["missing"], 1).contains("missing: No such file"));
}

#[test]
fn victoria_metrics_is_imported_from_its_url_and_from_a_file() {
    let Some(program) = tool("victoria-metrics") else { return };
    let folder = tempfile::tempdir().unwrap();
    let port = processes::free_ports(1)[0];
    let end = now() - HOUR;
    // The samples are of three series, so every import has to divide its requests.
    let flags = [format!("-httpListenAddr=127.0.0.1:{port}"), "-search.maxExportSeries=2".to_owned()];
    let _victoria = Running::start(&program, folder.path(), &flags);
    wait_until("VictoriaMetrics is ready", TIMEOUT, || get(port, "/health"));
    let times = || (end - DAY..end).step_by(60);
    push(port, Kinds::Floats, times());
    let export = wait_until("the samples can be exported", TIMEOUT, || {
        get(port, "/internal/force_flush");
        let export = |metric| get(port, &format!("/api/v1/export?match[]={metric}")).map(|(_, text)| text);
        let text: String = ["counter", "deleted", "ending"].into_iter().filter_map(export).collect();
        Some(text).filter(|text| text.matches(',').count() > 6 * 1440)
    });
    let ringwood = Ringwood::start(&[]);
    fs::write(ringwood.folder.path().join("export"), export).unwrap();
    let url = format!("http://127.0.0.1:{port}");
    let start = format!("--start={}", end - 2 * DAY);
    assert!(ringwood.import(&[&url, "--tenant=url"], 0).contains("is the export of VictoriaMetrics"));
    ringwood.import(&[&format!("{url}/api/v1/export"), "--tenant=days", &start, "--match={job='pushed'}"], 0);
    ringwood.import(&[&format!("{url}/api/v1/export?match[]=%7Bjob=%22pushed%22%7D"), "--tenant=selected"], 0);
    ringwood.import(&["export", "--tenant=file"], 0);
    let sum: i64 = times().map(|time| time % 5000).sum();
    for tenant in ["url", "days", "selected", "file"] {
        ringwood.expect(tenant, "sum_over_time(counter[2d])", end, &format!("{{job:pushed}}={sum}"));
        // A tenth of the samples are staleness markers.
        ringwood.expect(tenant, "count_over_time(ending[2d])", end, "{job:pushed}=1296");
        eventually(&results(ringwood.port, "url", "{job='pushed'}[2d]", end), || {
            results(ringwood.port, tenant, "{job='pushed'}[2d]", end)
        });
    }
}

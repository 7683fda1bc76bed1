//! What rules see of an import that is under way.

use std::fs;

use super::{DAY, Ringwood, now, results};

#[test]
fn the_middle_of_a_day_starts_no_alert() {
    let files = tempfile::tempdir().unwrap();
    let rules = "groups: [{name: g, interval: 100ms, rules: [{alert: Hot, expr: 'max(last_over_time(heat[3d])) > 0'}, \
                                                             {alert: Cold, expr: 'count(last_over_time(heat[3d]) == 0) == 20'}]}]";
    fs::write(files.path().join("rules.yml"), rules).unwrap();
    fs::write(files.path().join("config.yml"), "rule_files: [rules.yml]").unwrap();
    let ringwood = Ringwood::start(&[&format!("--config.file={}", files.path().join("config.yml").display())]);
    // The condition ends with the last sample of yesterday.
    let today = now() / DAY * DAY;
    let of_time = |time: i64| {
        let heat = u8::from(time < today - 30);
        (0..20).map(move |room| format!("heat{{room=\"{room}\"}} {heat} {time}\n"))
    };
    let lines: String = (today - DAY + 30..today).step_by(30).flat_map(of_time).collect();
    fs::write(ringwood.folder.path().join("heat.txt"), lines + "# EOF\n").unwrap();
    ringwood.import(&["heat.txt"], 0);
    let alerts = || {
        let found = results(ringwood.port, "anonymous", "last_over_time(ALERTS[1h])", now());
        found.iter().map(|row| row["metric"]["alertname"].clone()).collect::<Vec<_>>()
    };
    super::eventually(&vec!["Cold".into()], alerts);
}

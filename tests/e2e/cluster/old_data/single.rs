//! The recordings of single processes. They start with the real clock, so they cover a stop of days or years.
//!
//! Their retention policy keeps the samples forever. Their deletion is overdue, but stays pending: a single process can't tell a
//! long stop from a wrong clock, and removes nothing after either.

use std::fs;

use stdx::Clock;

use super::recording::{Recording, push, samples, wait_for_sample, wait_until_shipped, wait_until_upgraded};
use super::stored;
use crate::pages::Pages;
use crate::running::Running;

const FLAGS: [&str; 6] = [
    "--config.file=prometheus.yml",
    "--storage.path=data",
    "--storage.local-retention=0s",
    "--web.enable-remote-write-receiver",
    "--web.enable-pushgateway",
    "--rules.enable-config-api",
];
/// The age of a pushed sample. The time range of its block has ended, so the block is shipped without a long wait.
const PUSH_AGE_MS: i64 = 10 * 60_000;

/// What a recording has. Each kind includes the kinds before it.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(super) enum Content {
    Scrapes,
    PushesAndRules,
    SettingsAndBackup,
}

pub(super) fn check(name: &str, content: Content) {
    let recording = Recording::unpack(name);
    recording.verify_files(&["data".to_owned()], "data/bucket");
    // The target has the labels of the recorded one, so that its series `up` and the rules in `r.yml` continue.
    let target = Pages::start(1, 1);
    let config = format!(
        "global: {{scrape_interval: 2s, evaluation_interval: 2s}}
rule_files: ['r*.yml']
scrape_configs:
- {{job_name: self, static_configs: [{{targets: ['127.0.0.1:{}'], labels: {{instance: '127.0.0.1:19703'}}}}]}}
",
        target.port
    );
    fs::write(recording.folder().join("prometheus.yml"), config).unwrap();

    let start_ms = Clock::system().wall_ms();
    let (process, port) = start(&recording);
    recording.check_answers(port);
    let pushed = [(start_ms - PUSH_AGE_MS, 1000.0)];
    let old_series = [("__name__", "pushed_total"), ("instance", "i0")];
    push(port, "team-a", &[(&old_series, pushed[0].1), (&[("__name__", "new_total")], pushed[0].1)], pushed[0].0);
    let scraped = wait_for_sample(port, "anonymous", "page_total", start_ms);
    if content >= Content::PushesAndRules {
        stored::check_batch_job(port, start_ms);
        wait_for_sample(port, "anonymous", "job:up:sum", start_ms);
        // The stop was longer than `--rules.alert.for-outage-tolerance`, so the alert starts anew.
        let (_, active_at_s) = wait_for_sample(port, "anonymous", "ALERTS_FOR_STATE", start_ms);
        assert!(active_at_s as i64 >= start_ms / 1000 - 2, "the alert is active since {active_at_s}");
    }
    wait_until_shipped(port, "team-a", "new_total");

    drop(process);
    let (_process, port) = start(&recording);
    recording.check_answers(port);
    assert_eq!(["pushed_total", "new_total"].map(|metric| samples(port, "team-a", metric)), [pushed, pushed]);
    assert!(samples(port, "anonymous", "page_total").contains(&scraped));
    recording.verify_catalog(port);
    if content == Content::SettingsAndBackup {
        stored::check_settings(&recording, port, start_ms);
        stored::check_history(&recording, port);
        stored::check_backup(&recording);
    }
}

fn start(recording: &Recording) -> (Running, u16) {
    let (process, port) = Running::single(recording.folder(), &FLAGS);
    wait_until_upgraded(port);
    (process, port)
}

//! The servers of a comparison, and the series that they have stored.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use super::Protocol;
use super::influx::DATABASE;
use crate::http::ask;
use crate::process::{Process, free_port, pause};
use crate::{PairError, Programs, Request};

/// Samples or series as text, in a form that is the same for all servers.
pub(super) type Stored = Vec<String>;

/// Ringwood and the reference of a protocol.
pub(super) struct Servers {
    protocol: Protocol,
    ringwood: Process,
    reference: Process,
    /// The Prometheus that scrapes Pushgateway.
    scraper: Option<Process>,
    /// Removed last, after the servers have exited.
    _folder: TempDir,
}

impl Servers {
    pub(super) fn start(programs: &Programs, protocol: Protocol, reference: &Path) -> Result<Self, PairError> {
        let folder = tempfile::tempdir().map_err(|error| PairError::Start(std::env::temp_dir(), error))?;
        let start = |name: &str, program: &Path, config: &str, flags: &[&str]| {
            let file = folder.path().join(format!("{name}.yml"));
            write(&file, &format!("global: {{scrape_interval: 500ms}}\n{config}"))?;
            let own = [
                format!("--config.file={}", file.display()),
                format!("--storage.tsdb.path={}", folder.path().join(name).display()),
            ];
            let flags: Vec<String> = flags.iter().map(|flag| (*flag).to_owned()).chain(own).collect();
            Process::start(program, &flags, &file.with_extension("log"))
        };
        let flags = ["--role=all,receiver", "--web.enable-pushgateway", "--shards=1", "--durability=memory"];
        let ringwood = start("ringwood", &programs.ringwood, "", &flags)?;
        let reference = match protocol {
            Protocol::Otlp => start("prometheus", reference, "", &["--web.enable-otlp-receiver"])?,
            Protocol::Pushgateway => {
                Process::start(reference, &["--persistence.file=".to_owned()], &folder.path().join("pushgateway.log"))?
            }
            Protocol::Influx => start_influxdb(reference, folder.path())?,
        };
        let job = format!(
            "scrape_configs:\n- {{job_name: pushgateway, honor_labels: true, scrape_native_histograms: true, \
             always_scrape_classic_histograms: true, static_configs: [{{targets: ['127.0.0.1:{}']}}]}}",
            reference.port
        );
        let flags = ["--scrape.discovery-reload-interval=100ms"];
        let scraper = (protocol == Protocol::Pushgateway)
            .then(|| start("prometheus", &programs.prometheus, &job, &flags))
            .transpose()?;
        Ok(Self { protocol, ringwood, reference, scraper, _folder: folder })
    }

    pub(super) fn ringwood_port(&self) -> u16 {
        self.ringwood.port
    }

    pub(super) fn reference_port(&self) -> u16 {
        self.reference.port
    }

    /// What the reference and Ringwood have stored. `now` is the start of the comparison, in seconds.
    pub(super) fn stored(&self, now: i64) -> Result<[Stored; 2], PairError> {
        let ours = self.ringwood.port;
        Ok(match &self.scraper {
            Some(scraper) => [last_values(self.reference.port, scraper.port)?, last_values(ours, ours)?],
            None if self.protocol == Protocol::Influx => {
                [points(self.reference.port, now)?, samples(self.protocol, ours, now)?]
            }
            None => [samples(self.protocol, self.reference.port, now)?, samples(self.protocol, ours, now)?],
        })
    }
}

fn write(file: &Path, text: &str) -> Result<(), PairError> {
    fs::write(file, text).map_err(|error| PairError::Start(file.to_owned(), error))
}

fn start_influxdb(program: &Path, folder: &Path) -> Result<Process, PairError> {
    let port = free_port(program)?;
    let backups = free_port(program)?;
    let file = folder.join("influxdb.conf");
    let path = folder.display();
    // Debian's build has its own setting for usage reports.
    let config = format!(
        "reporting-disabled = true\nreporting-enabled = false\nbind-address = '127.0.0.1:{backups}'\n[meta]\ndir = '{path}/meta'\n\
         [data]\ndir = '{path}/data'\nwal-dir = '{path}/wal'\n[monitor]\nstore-enabled = false\n[http]\nbind-address = '127.0.0.1:{port}'\n"
    );
    write(&file, &config)?;
    let mut command = Command::new(program);
    command.arg("-config").arg(&file);
    let process = Process::run(command, port, "/ping", &folder.join("influxdb.log"))?;
    json(port, &Request::new("POST", "/query").with_body(&format!("q=CREATE+DATABASE+{DATABASE}")))?;
    Ok(process)
}

fn json(port: u16, request: &Request) -> Result<Value, PairError> {
    let answer = ask(port, request);
    let value = serde_json::from_slice(&answer.body).ok().filter(|_| answer.status == 200);
    value.ok_or_else(|| PairError::Read(format!("{request}: {} {}", answer.status, answer.text())))
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn query(port: u16, query: &str) -> Result<Vec<Value>, PairError> {
    query_with(port, &[("query", query)])
}

fn query_with(port: u16, params: &[(&str, &str)]) -> Result<Vec<Value>, PairError> {
    let request = Request::get("/api/v1/query", params).with("X-Read-Consistency", "strong");
    Ok(list(&json(port, &request)?["data"]["result"]).to_vec())
}

/// A sample as text. Times since the start of the comparison are those of a server's clock, and differ.
fn sample(labels: &Value, time_ms: i64, value: &Value, now: i64) -> String {
    let labels: BTreeMap<_, _> = labels
        .as_object()
        .into_iter()
        .flatten()
        .map(|(name, value)| (name, value.as_str().unwrap_or_default()))
        .collect();
    let value = value
        .as_str()
        .and_then(|text| text.parse::<f64>().ok())
        .map_or_else(|| value.to_string(), |float| format!("{float:?}"));
    if time_ms >= now * 1000 { format!("{labels:?} {value}") } else { format!("{labels:?} {value} @{time_ms}") }
}

/// All samples of a server with the API of Prometheus.
fn samples(protocol: Protocol, port: u16, now: i64) -> Result<Stored, PairError> {
    let mut stored = Vec::new();
    for series in query(port, r#"{__name__!=""}[1d]"#)? {
        for point in list(&series["values"]).iter().chain(list(&series["histograms"])) {
            let time_ms = (point[0].as_f64().unwrap_or_default() * 1000.0).round() as i64;
            let mut value = point[1].clone();
            if protocol == Protocol::Otlp {
                use_sent_zero_threshold(&mut value);
            }
            stored.push(sample(&series["metric"], time_ms, &value, now));
        }
    }
    Ok(stored)
}

/// The values of all groups that were pushed to a port, once a server has stored them. Times of pushes are 1, or 0 for never.
fn last_values(pushed_to: u16, port: u16) -> Result<Stored, PairError> {
    ask(pushed_to, &Request::new("PUT", "/metrics/job/last").with_body("last 1\n"));
    // The series of a deleted group end one interval later.
    for attempt in 0.. {
        if !query(port, "count_over_time(last[1h]) > 2")?.is_empty() {
            break;
        }
        if attempt == 600 {
            return Err(PairError::Read("the last push is not stored after a minute".to_owned()));
        }
        pause(Duration::from_millis(100));
    }
    // A scrape that times out on a busy machine ends all series, so they are read at the time of a successful one.
    let last = query(port, "last[1h]")?;
    let newest = last.first().and_then(|series| list(&series["values"]).last());
    let time = newest.ok_or_else(|| PairError::Read("the last push has no samples".to_owned()))?[0].to_string();
    let all = query_with(port, &[("query", r#"{job!="pushgateway",job!="last",__name__!=""}"#), ("time", &time)])?;
    let value = |series: &Value| match series["metric"]["__name__"].as_str() {
        Some("push_time_seconds" | "push_failure_time_seconds") => Value::from(series["value"][1] != "0"),
        _ => series.get("histogram").unwrap_or(&series["value"])[1].clone(),
    };
    Ok(all.iter().map(|series| sample(&series["metric"], 0, &value(series), 0)).collect())
}

/// All points of InfluxDB, as the samples that the manual promises for them.
fn points(port: u16, now: i64) -> Result<Stored, PairError> {
    let answer = json(
        port,
        &Request::get("/query", &[("db", DATABASE), ("epoch", "ms"), ("q", "SELECT * FROM /.*/ GROUP BY *")]),
    )?;
    let mut stored = Vec::new();
    for series in list(&answer["results"][0]["series"]) {
        let mut labels = series["tags"].as_object().cloned().unwrap_or_default();
        labels.retain(|_, value| value != "");
        labels.entry("db").or_insert(DATABASE.into());
        for row in list(&series["values"]) {
            for (field, value) in list(&series["columns"]).iter().zip(list(row)).skip(1) {
                let value = match value {
                    Value::Null => continue,
                    Value::Bool(is_true) => f64::from(*is_true),
                    Value::String(text) => match text.parse::<f64>() {
                        Ok(number) if number.is_finite() => number,
                        _ => continue,
                    },
                    number => number.as_f64().unwrap_or(f64::NAN),
                };
                let [measurement, field] = [&series["name"], field].map(|name| name.as_str().unwrap_or_default());
                labels.insert("__name__".to_owned(), format!("{measurement}_{field}").into());
                stored.push(sample(
                    &labels.clone().into(),
                    row[0].as_i64().unwrap_or_default(),
                    &value.to_string().into(),
                    now,
                ));
            }
        }
    }
    Ok(stored)
}

/// Replaces Ringwood's fixed zero threshold for OTLP histograms by the 0 that the generated requests have, and Prometheus stores.
fn use_sent_zero_threshold(value: &mut Value) {
    for bucket in value.get_mut("buckets").and_then(Value::as_array_mut).into_iter().flatten() {
        if bucket[1] == "-1e-128" && bucket[2] == "1e-128" {
            bucket[1] = "-0".into();
            bucket[2] = "0".into();
        }
    }
}

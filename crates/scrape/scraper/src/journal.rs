//! A log of acknowledged scrapes, for cluster tests.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::Path;

use parking_lot::Mutex;
use row_writer::Shipped;

use crate::target::Target;

/// A file with a line of JSON for each part of a scrape that its shard has acknowledged.
///
/// If the outcome is `duplicate`, the tick was stored before: by an attempt whose response was lost, or by another scraper,
/// whose samples may have another timestamp. Each line is one write, directly after the response is received: the file is
/// complete even if the process is killed.
#[derive(Debug)]
pub(crate) struct Journal(Mutex<File>);

impl Journal {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let opened = OpenOptions::new().create(true).append(true).open(path);
        let file = opened.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;
        Ok(Self(Mutex::new(file)))
    }

    /// Logs an acknowledged part of a scrape.
    pub(crate) fn note(&self, target: &Target, shipped: &Shipped, outcome: &str) {
        let Shipped { part, stamp, samples, .. } = shipped;
        let id = target.id;
        let labels = &target.labels;
        let pairs: Vec<String> =
            labels.iter().map(|(name, value)| format!("{}:{}", json_text(name), json_text(value))).collect();
        let line = format!(
            "{{\"target\":\"{id}\",\"labels\":{{{}}},\"part\":{part},\"tick_ms\":{},\"timestamp_ms\":{},\"samples\":{samples},\
             \"outcome\":\"{outcome}\"}}\n",
            pairs.join(","),
            stamp.tick_ms,
            stamp.timestamp_ms,
        );
        if let Err(error) = self.0.lock().write_all(line.as_bytes()) {
            tracing::error!(%error, "cannot write journal");
        }
    }
}

fn json_text(text: &str) -> String {
    let mut out = String::from("\"");
    for c in text.chars() {
        match c {
            '"' | '\\' => out.extend(['\\', c]),
            c if c.is_control() => out += &format!("\\u{:04x}", u32::from(c)),
            c => out.push(c),
        }
    }
    out + "\""
}

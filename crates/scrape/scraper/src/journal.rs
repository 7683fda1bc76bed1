//! A log of acknowledged scrapes, for cluster tests.

use std::collections::HashMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::Path;

use model::{Labels, TargetId};
use parking_lot::Mutex;
use proto::entry::Outcome;
use row_writer::Shipped;

use crate::target::Target;

/// A file with a line of JSON for each part of a scrape that its shard has acknowledged.
///
/// If the outcome is `duplicate`, the tick was stored before: by an attempt whose response was lost, or by another scraper,
/// whose samples may have another timestamp. Each line is one write, directly after the response is received: the file is
/// complete even if the process is killed.
#[derive(Debug)]
pub(crate) struct Journal {
    file: Mutex<File>,
    /// The labels of the targets that this process has scraped. The disk buffer knows only their ids.
    labels: Mutex<HashMap<TargetId, Labels>>,
}

impl Journal {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let opened = OpenOptions::new().create(true).append(true).open(path);
        let file = opened.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;
        Ok(Self { file: Mutex::new(file), labels: Mutex::default() })
    }

    /// Logs the acknowledged parts of a scrape of this target.
    pub(crate) fn note(&self, target: &Target, shipped: &[Shipped]) {
        self.labels.lock().insert(target.id, target.labels.clone());
        self.note_by_id(shipped);
    }

    /// The same for a scrape from the disk buffer. It is left out if only an earlier process has scraped its target.
    pub(crate) fn note_by_id(&self, shipped: &[Shipped]) {
        shipped.iter().for_each(|part| self.note_part(part));
    }

    fn note_part(&self, shipped: &Shipped) {
        let Shipped { target: id, part, stamp, samples, delivery: Some(Ok(answer)), .. } = shipped else { return };
        let outcome = match answer.outcome() {
            Outcome::Stored => "stored",
            Outcome::Duplicate => "duplicate",
            _ => return,
        };
        let Some(labels) = self.labels.lock().get(id).cloned() else { return };
        let pairs: Vec<String> =
            labels.iter().map(|(name, value)| format!("{}:{}", json_text(name), json_text(value))).collect();
        let line = format!(
            "{{\"target\":\"{id}\",\"labels\":{{{}}},\"part\":{part},\"tick_ms\":{},\"timestamp_ms\":{},\"samples\":{samples},\
             \"outcome\":\"{outcome}\"}}\n",
            pairs.join(","),
            stamp.tick_ms,
            stamp.timestamp_ms,
        );
        if let Err(error) = self.file.lock().write_all(line.as_bytes()) {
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

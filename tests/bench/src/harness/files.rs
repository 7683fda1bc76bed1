//! The sizes of stored data. The systems may delete files while these are counted.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use serde_json::Value;

/// The totals of some blocks of Ringwood or Prometheus.
#[derive(Default)]
pub(crate) struct Blocks {
    pub(crate) samples: u64,
    pub(crate) bytes: u64,
}

impl Blocks {
    pub(crate) fn below(folder: &Path) -> anyhow::Result<Self> {
        let mut blocks = Self::default();
        for file in files_below(folder).filter(|file| file.ends_with("meta.json")) {
            let meta = fs::read(&file).with_context(|| format!("read {}", file.display()))?;
            blocks.samples += samples_in(&serde_json::from_slice(&meta)?);
            blocks.bytes += file.parent().map_or(0, bytes_below);
        }
        Ok(blocks)
    }

    pub(crate) fn bytes_per_sample(&self) -> f64 {
        self.bytes as f64 / self.samples as f64
    }
}

pub(crate) fn files_below(folder: &Path) -> Box<dyn Iterator<Item = PathBuf>> {
    let paths = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    Box::new(paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { Box::new(std::iter::once(path)) }))
}

pub(crate) fn bytes_below(folder: &Path) -> u64 {
    files_below(folder).flat_map(fs::metadata).map(|file| file.len()).sum()
}

/// The number of samples in a `meta.json`. That of a pack has several blocks.
fn samples_in(meta: &Value) -> u64 {
    let own = meta["sample_count"].as_u64().or(meta["numSamples"].as_u64());
    own.unwrap_or_else(|| match meta {
        Value::Object(fields) => fields.values().map(samples_in).sum(),
        Value::Array(items) => items.iter().map(samples_in).sum(),
        _ => 0,
    })
}

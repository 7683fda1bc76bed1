//! Finds the files of the head in a data directory of Prometheus.

use std::io;
use std::path::Path;

use model::BlockId;
use tsdb::HeadFiles;

use super::store::{Store, names};

const CHECKPOINT: &str = "checkpoint.";

/// The numbers and names of the entries of a folder that consist of a prefix and a number, in ascending order.
fn numbered(folder: &Path, prefix: &str) -> io::Result<Vec<(u64, String)>> {
    let number = |name: String| Some((name.strip_prefix(prefix)?.parse().ok()?, name));
    let mut found: Vec<_> = names(folder)?.into_iter().filter_map(number).collect();
    found.sort();
    Ok(found)
}

pub(super) fn has_wal(folder: &Path) -> io::Result<bool> {
    let wal = folder.join("wal");
    Ok(!numbered(&wal, "")?.is_empty() || !numbered(&wal, CHECKPOINT)?.is_empty())
}

/// Names that change when Prometheus replaces or deletes files: those of blocks, of checkpoints, and of the oldest segments.
pub(super) fn generation(folder: &Path) -> io::Result<Vec<String>> {
    let mut all = names(folder)?;
    all.retain(|name| BlockId::parse(name).is_some());
    all.extend(numbered(&folder.join("wal"), CHECKPOINT)?.into_iter().map(|(_, name)| name));
    for part in ["wal", "wbl", "chunks_head"] {
        all.extend(numbered(&folder.join(part), "")?.into_iter().take(1).map(|(_, name)| format!("{part}/{name}")));
    }
    Ok(all)
}

/// Opens the files. Missing segments are added to `failures`.
pub(super) fn open(store: &Store, folder: &Path, failures: &mut Vec<String>) -> io::Result<HeadFiles> {
    let mut open_all = |part: &str, after: Option<u64>| {
        let mut files = Vec::new();
        let mut previous = after;
        for (number, name) in numbered(&folder.join(part), "")?.into_iter().filter(|(number, _)| Some(*number) > after)
        {
            let key = format!("{part}/{name}");
            if previous.replace(number).is_some_and(|previous| previous + 1 != number) && part != "chunks_head" {
                failures.push(format!("the WAL is damaged: the segment before {key} is missing"));
            }
            files.push(
                store.open(&key, &key, 0).map_err(|error| io::Error::new(error.kind(), format!("{key}: {error}")))?,
            );
        }
        io::Result::Ok(files)
    };
    let checkpoint = numbered(&folder.join("wal"), CHECKPOINT)?.pop();
    let mut wal = match &checkpoint {
        Some((_, name)) => open_all(&format!("wal/{name}"), None)?,
        None => Vec::new(),
    };
    // The WBL refers to series of the WAL, so it must not be newer than that.
    let wbl = open_all("wbl", None)?;
    wal.extend(open_all("wal", checkpoint.map(|(number, _)| number))?);
    Ok(HeadFiles { wal, wbl, chunks: open_all("chunks_head", None)? })
}

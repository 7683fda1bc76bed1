//! Sources that consist of blocks: data directories and snapshots of Prometheus, and buckets of Thanos, Mimir and Cortex.

mod choice;
mod downsampled;
mod found;
mod head_files;
mod readers;
mod store;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use model::{BlockId, Labels, Timestamp};
use tsdb::{BlockFiles, File, Head, HeadReader};

use self::choice::{Choice, Chosen};
pub(crate) use self::downsampled::{DownsampledUnit, HourStage};
use self::found::Found;
use self::readers::{BlockUnit, HeadUnit, read_error};
pub(crate) use self::store::Store;
use crate::Plan;
use crate::error::SourceError;
use crate::unit::{Open, Size, Unit};

/// How often a directory is opened while Prometheus replaces its blocks or its checkpoint at that moment.
const ATTEMPTS: usize = 5;
/// The most files of blocks that are held open: half of the usual limit of a process. They are those of the newest blocks,
/// which Prometheus compacts first.
const MOST_OPEN_FILES: usize = 512;

/// Whether a folder has blocks or a WAL of Prometheus.
///
/// # Errors
/// If it exists, and can't be listed.
pub fn is_prometheus_directory(folder: &Path) -> io::Result<bool> {
    let has_blocks = store::names(folder)?.iter().any(|name| BlockId::parse(name).is_some());
    Ok(has_blocks || head_files::has_wal(folder)?)
}

/// Adds the blocks of a store to a plan, and its head if it is a data directory.
pub(crate) fn plan(plan: &mut Plan, store: &Store) -> Result<(), SourceError> {
    let failed = |source| SourceError::Io { name: store.name(), source };
    let folder = match store {
        Store::Folder(folder) if head_files::has_wal(folder).map_err(failed)? => folder,
        _ => return plan_blocks(plan, store, false).map(drop),
    };
    for _ in 0..ATTEMPTS {
        plan.notes.clear();
        plan.failures.clear();
        plan.units.clear();
        plan.downsampled.clear();
        let before = head_files::generation(folder).map_err(failed)?;
        // The logs are opened first: whatever leaves them later is then in a block, or in the open files.
        let opened = head_files::open(store, folder, &mut plan.failures)
            .map_err(failed)
            .and_then(|files| Ok((files, plan_blocks(plan, store, true)?)));
        if head_files::generation(folder).map_err(failed)? != before {
            continue;
        }
        let (files, blocks_end) = opened?;
        let bytes = files.wal.iter().chain(&files.wbl).chain(&files.chunks).map(File::size).sum();
        let head = Head::scan(files, blocks_end)?;
        // A WAL without a readable sample may be a damaged one, which only its reader tells.
        if head.range().is_empty() {
            let mut reader = HeadReader::new(head);
            plan.failures.extend(
                reader
                    .next_piece(&mut series::Samples::new())
                    .err()
                    .map(|error| format!("the WAL is damaged: {error}")),
            );
            return Ok(());
        }
        plan.units.push(Unit {
            name: "the WAL".to_owned(),
            tenant: plan.tenant(),
            range: head.range(),
            is_dated: true,
            id: None,
            external_labels: Labels::empty(),
            replica: Labels::empty(),
            size: Some(Size { samples: head.sample_count(), bytes }),
            open: Box::new(move |_| Ok(Box::new(HeadUnit(HeadReader::new(head))))),
        });
        return Ok(());
    }
    Err(SourceError::Changing { name: store.name(), attempts: ATTEMPTS })
}

/// Adds the blocks. Returns the time before which they have all in-order samples.
fn plan_blocks(plan: &mut Plan, store: &Store, has_wal: bool) -> Result<Timestamp, SourceError> {
    let found = found::find(plan, store, has_wal)?;
    let complete = found.iter().filter(|block| !block.meta.is_partial);
    let blocks_end = complete.map(|block| block.meta.range.end()).max().unwrap_or(Timestamp::MIN);
    let kind = match found.iter().any(|block| block.meta.external_labels.is_some()) {
        _ if has_wal => "a data directory of Prometheus",
        true => "a bucket of Thanos, Mimir or Cortex",
        false => "a snapshot of Prometheus",
    };
    let count = if found.len() == 1 { "1 block".to_owned() } else { format!("{} blocks", found.len()) };
    plan.description = format!("{kind} with {count}{}", if has_wal { " and a WAL" } else { "" });

    let Choice { raw: mut chosen, downsampled } = choice::choose(&found, &plan.options, &mut plan.notes);
    for part in downsampled {
        downsampled::plan(plan, store, part);
    }
    chosen.sort_by_key(|chosen| std::cmp::Reverse(chosen.block.meta.range.end()));
    let mut open_files = 0;
    for Chosen { block, external_labels, replica } in chosen {
        open_files += block.files.len();
        let held = (has_wal && open_files <= MOST_OPEN_FILES).then(|| open_block(store, &block.folder, &block.files));
        let store = store.clone();
        let folder = block.folder.clone();
        let files = block.files.clone();
        let open: Open = Box::new(move |range| {
            let files = held.unwrap_or_else(|| open_block(&store, &folder, &files)).map_err(read_error)?;
            Ok(Box::new(BlockUnit::open(files, range)?))
        });
        let size = Size { samples: block.meta.sample_count, bytes: block.files.values().sum() };
        plan.units.push(Unit {
            name: Found::name(&block.folder),
            tenant: block.tenant.clone(),
            range: block.meta.range,
            is_dated: true,
            id: Some(block.meta.id),
            external_labels,
            replica,
            size: Some(size),
            open,
        });
    }
    Ok(blocks_end)
}

fn open_block(store: &Store, folder: &str, files: &BTreeMap<String, u64>) -> Result<BlockFiles, tsdb::Error> {
    let open = |name: &str| {
        let opened = match files.get(name) {
            Some(size) => store.open(&format!("{folder}{name}"), name, *size),
            None => Err(io::Error::new(io::ErrorKind::NotFound, "the file is missing")),
        };
        opened.map_err(|cause| tsdb::Error::Io { file: name.to_owned(), cause })
    };
    let mut segments = BTreeMap::new();
    for name in files.keys() {
        if let Some(number) = name.strip_prefix("chunks/").and_then(|number| number.parse().ok()) {
            segments.insert(number, open(name)?);
        }
    }
    let tombstones = files.contains_key("tombstones").then(|| open("tombstones")).transpose()?;
    Ok(BlockFiles { index: open("index")?, segments, tombstones })
}

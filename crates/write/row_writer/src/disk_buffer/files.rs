//! The files of the disk buffer: docs/formats/scrape-buffer.md.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use model::LayoutHash;
use prost::Message;
use proto::entry::{LayoutDefinition, Record};
use simd::xxhash::Xxh3_64;
use stdx::Disk;

use crate::definition::Definition;
use crate::shipment::{InvalidRecord, StoredRecord, layout_of};

/// The first bytes of a file with records; the last one is the version of the format.
const RECORDS: [u8; 8] = *b"RWROWS\0\x01";
/// The first bytes of a file with layouts.
const LAYOUTS: [u8; 8] = *b"RWLAYT\0\x01";

/// The magic number and the hash.
const HEADER_BYTES: usize = 16;

/// Why the records of a file are lost.
#[derive(Debug, thiserror::Error)]
pub(super) enum Damage {
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    #[error("it is not a file of a disk buffer")]
    Magic,
    #[error("it has version {0} of the format, which this version of Ringwood can't read")]
    Version(u8),
    #[error("its checksum does not match")]
    Checksum,
    #[error("it is cut off")]
    Truncated,
    #[error("an entry is too short")]
    ShortEntry,
    #[error(transparent)]
    Message(#[from] prost::DecodeError),
    #[error(transparent)]
    Record(#[from] InvalidRecord),
    #[error("the layout of a record is missing")]
    MissingLayout,
}

/// Records in files, the oldest first. Layouts have files of their own, since many records share them.
///
/// Files are written as a whole and never changed. They are removed when their records are delivered.
pub(super) struct Files {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    /// The sizes of the files with records, by number.
    records: BTreeMap<u64, u64>,
    layouts: BTreeMap<u64, LayoutFile>,
    /// The number of the file that has a layout.
    places: HashMap<LayoutHash, u64>,
    /// Layouts that were read from files.
    read: HashMap<LayoutHash, Arc<Definition>>,
    next: u64,
}

struct LayoutFile {
    bytes: u64,
    /// The newest file with records that may refer to one of its layouts.
    last_user: u64,
}

impl Files {
    /// Opens a folder, which is created if it is missing.
    ///
    /// # Errors
    /// If the folder cannot be read or written.
    pub(super) fn open(disk: Arc<dyn Disk>, folder: PathBuf) -> io::Result<Self> {
        disk.create_folders(&folder)?;
        disk.remove_temporary(&folder)?;
        let mut records = BTreeMap::new();
        let mut layouts = Vec::new();
        for name in disk.list(&folder)? {
            let Some((number, kind)) = name.split_once('.') else { continue };
            let Ok(number) = number.parse::<u64>() else { continue };
            match kind {
                "records" => drop(records.insert(number, disk.map(&folder.join(&name))?.len() as u64)),
                "layouts" => layouts.push(number),
                _ => {}
            }
        }
        let newest = records.keys().next_back().copied().max(layouts.last().copied()).unwrap_or(0);
        let mut files = Self {
            disk,
            folder,
            records,
            layouts: BTreeMap::new(),
            places: HashMap::new(),
            read: HashMap::new(),
            next: newest + 1,
        };
        for number in layouts {
            let bytes = files.disk.map(&files.path(number, "layouts"))?;
            files.layouts.insert(number, LayoutFile { bytes: bytes.len() as u64, last_user: newest });
            match read_layouts(bytes) {
                Ok(found) => files.places.extend(found.into_iter().map(|definition| (definition.name(), number))),
                // The records that need it are reported when they are read.
                Err(why) => tracing::error!(file = %files.path(number, "layouts").display(), %why, "damaged file"),
            }
        }
        files.remove_unused_layouts()?;
        Ok(files)
    }

    /// The size of all files.
    pub(super) fn bytes(&self) -> u64 {
        self.records.values().sum::<u64>() + self.layouts.values().map(|file| file.bytes).sum::<u64>()
    }

    /// The numbers of the files with records, the oldest first.
    pub(super) fn numbers(&self) -> impl Iterator<Item = u64> {
        self.records.keys().copied()
    }

    /// Writes records to a new file. They are durable when this returns.
    pub(super) fn append(&mut self, records: &[StoredRecord]) -> io::Result<()> {
        let number = self.next;
        let used: HashMap<LayoutHash, &Arc<Definition>> =
            records.iter().filter_map(|record| record.layout.as_ref()).map(|layout| (layout.name(), layout)).collect();
        let new: Vec<_> = used.values().filter(|layout| !self.places.contains_key(&layout.name())).collect();
        if !new.is_empty() {
            let mut body = Vec::new();
            for layout in &new {
                put_length(&mut body, 16 + layout.message().encoded_len());
                body.extend(layout.name().0.to_be_bytes());
                layout.message().encode(&mut body).map_err(io::Error::other)?;
            }
            let bytes = self.write(number, "layouts", LAYOUTS, &body)?;
            self.places.extend(new.iter().map(|layout| (layout.name(), number)));
            self.layouts.insert(number, LayoutFile { bytes, last_user: number });
        }
        let mut body = Vec::new();
        for StoredRecord { record, samples, .. } in records {
            put_length(&mut body, 4 + record.encoded_len());
            body.extend(samples.to_le_bytes());
            record.encode(&mut body).map_err(io::Error::other)?;
        }
        let bytes = self.write(number, "records", RECORDS, &body)?;
        self.records.insert(number, bytes);
        let files: HashSet<u64> = used.keys().filter_map(|layout| self.places.get(layout).copied()).collect();
        for (_, file) in self.layouts.iter_mut().filter(|(at, _)| files.contains(at)) {
            file.last_user = number;
        }
        self.next += 1;
        Ok(())
    }

    fn write(&self, number: u64, kind: &str, magic: [u8; 8], body: &[u8]) -> io::Result<u64> {
        let hash = hash_of(body).to_le_bytes();
        self.disk.write_atomic(&self.path(number, kind), &[&magic, &hash, body])?;
        Ok((HEADER_BYTES + body.len()) as u64)
    }

    /// The records of a file, in the order in which they were written.
    ///
    /// # Errors
    /// If the file is damaged.
    pub(super) fn read(&mut self, number: u64) -> Result<Vec<StoredRecord>, Damage> {
        // Records may wait for a whole outage. If they referred to the mapped file, its removal would not free the disk.
        let bytes = Bytes::copy_from_slice(&self.disk.map(&self.path(number, "records"))?);
        let mut records = Vec::new();
        for mut entry in entries(bytes, RECORDS)? {
            let samples = entry.try_get_u32_le().map_err(|_| Damage::ShortEntry)?;
            let record = Record::decode(entry)?;
            let layout = layout_of(&record)?.map(|layout| self.layout(layout)).transpose()?;
            records.push(StoredRecord { record, samples, layout });
        }
        Ok(records)
    }

    fn layout(&mut self, layout: LayoutHash) -> Result<Arc<Definition>, Damage> {
        if let Some(known) = self.read.get(&layout) {
            return Ok(known.clone());
        }
        let number = *self.places.get(&layout).ok_or(Damage::MissingLayout)?;
        let bytes = self.disk.map(&self.path(number, "layouts"))?;
        let found = read_layouts(bytes)?;
        self.read.extend(found.into_iter().map(|definition| (definition.name(), Arc::new(definition))));
        self.read.get(&layout).cloned().ok_or(Damage::MissingLayout)
    }

    /// Removes a file with records, and the layouts that only its records have.
    pub(super) fn remove(&mut self, number: u64) -> io::Result<()> {
        self.disk.remove(&self.path(number, "records"))?;
        self.records.remove(&number);
        self.remove_unused_layouts()
    }

    fn remove_unused_layouts(&mut self) -> io::Result<()> {
        let oldest = self.records.keys().next().copied().unwrap_or(self.next);
        let unused: Vec<u64> =
            self.layouts.iter().filter(|(_, file)| file.last_user < oldest).map(|(number, _)| *number).collect();
        for number in unused {
            self.disk.remove(&self.path(number, "layouts"))?;
            self.layouts.remove(&number);
            let read = &mut self.read;
            self.places.retain(|layout, at| {
                if *at == number {
                    read.remove(layout);
                }
                *at != number
            });
        }
        Ok(())
    }

    fn path(&self, number: u64, kind: &str) -> PathBuf {
        self.folder.join(format!("{number:016}.{kind}"))
    }
}

fn read_layouts(bytes: Bytes) -> Result<Vec<Definition>, Damage> {
    let read = |mut entry: Bytes| {
        let name = LayoutHash(entry.try_get_u128().map_err(|_| Damage::ShortEntry)?);
        let message = LayoutDefinition::decode(entry)?;
        Ok(Definition::encoded(message, name))
    };
    entries(bytes, LAYOUTS)?.into_iter().map(read).collect()
}

fn put_length(body: &mut Vec<u8>, length: usize) {
    body.extend((length as u32).to_le_bytes());
}

fn hash_of(body: &[u8]) -> u64 {
    let mut hash = Xxh3_64::new();
    hash.update(body);
    hash.digest()
}

/// The entries of a file, which share its memory.
fn entries(mut bytes: Bytes, magic: [u8; 8]) -> Result<Vec<Bytes>, Damage> {
    if bytes.len() < HEADER_BYTES || bytes[..7] != magic[..7] {
        return Err(Damage::Magic);
    }
    if bytes[7] != magic[7] {
        return Err(Damage::Version(bytes[7]));
    }
    bytes.advance(magic.len());
    if bytes.get_u64_le() != hash_of(&bytes) {
        return Err(Damage::Checksum);
    }
    let mut entries = Vec::new();
    while !bytes.is_empty() {
        let length = bytes.try_get_u32_le().map_err(|_| Damage::Truncated)? as usize;
        if length > bytes.len() {
            return Err(Damage::Truncated);
        }
        entries.push(bytes.split_to(length));
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use model::Labels;
    use proto::entry::{Scrape, record};
    use stdx::RealDisk;

    use super::*;

    /// Files as version 1 of the format writes them.
    const GOLDEN: &str = "tests/data/scrape-buffer-1";

    fn record(tick_ms: i64) -> StoredRecord {
        let labels = Labels::from_pairs([("__name__", "up"), ("job", "ünï")]);
        let layout = Arc::new(Definition::new(&[&labels], &[]));
        let mut row = Vec::new();
        chunk::row::encode(&[1.0], None, None, &mut row);
        let scrape = Scrape {
            target_id: Bytes::copy_from_slice(&7u128.to_be_bytes()),
            parts: 1,
            owner_epoch: 3,
            tick_ms,
            timestamp_ms: tick_ms + 1,
            interval_ms: 15_000,
            layout: Bytes::copy_from_slice(&layout.name().0.to_be_bytes()),
            row: row.into(),
            ..Scrape::default()
        };
        let record = Record {
            tenant: "a".to_owned(),
            ring: "east".to_owned(),
            record: Some(record::Record::Scrape(scrape)),
            slots: None,
            verdict: None,
            placement: None,
            site: String::new(),
            feature_level: 3,
        };
        StoredRecord { record, samples: 1, layout: Some(layout) }
    }

    fn open(folder: &Path) -> Files {
        Files::open(Arc::new(RealDisk), folder.to_owned()).unwrap()
    }

    fn ticks(files: &mut Files, number: u64) -> Vec<i64> {
        let records = files.read(number).unwrap();
        let series = |record: &StoredRecord| record.layout.as_ref().map(|layout| (layout.name(), layout.series()));
        for read in &records {
            let written = record(read.tick_ms());
            assert_eq!(
                (&read.record, series(read), read.samples),
                (&written.record, series(&written), written.samples)
            );
        }
        records.iter().map(StoredRecord::tick_ms).collect()
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn records_that_were_read_do_not_keep_their_removed_file_on_the_disk() {
        let folder = tempfile::tempdir().unwrap();
        let mut files = open(folder.path());
        files.append(&[record(1_000)]).unwrap();
        let _waiting = files.read(1).unwrap();
        files.remove(1).unwrap();
        let mapped = fs::read_to_string("/proc/self/maps").unwrap();
        assert!(!mapped.contains(files.path(1, "records").to_str().unwrap()), "{mapped}");
    }

    #[test]
    fn files_of_earlier_versions_are_read() {
        let folder = tempfile::tempdir().unwrap();
        for entry in fs::read_dir(GOLDEN).unwrap() {
            let path = entry.unwrap().path();
            fs::copy(&path, folder.path().join(path.file_name().unwrap())).unwrap();
        }
        let mut files = open(folder.path());
        assert_eq!(files.numbers().collect::<Vec<_>>(), [1, 2]);
        assert_eq!((ticks(&mut files, 1), ticks(&mut files, 2)), (vec![1_000, 2_000], vec![3_000]));
    }

    #[test]
    fn layouts_are_stored_once_and_removed_with_their_last_record() {
        let folder = tempfile::tempdir().unwrap();
        let names = || RealDisk.list(folder.path()).unwrap();
        let mut files = open(folder.path());
        for tick in [1_000, 2_000] {
            files.append(&[record(tick)]).unwrap();
        }
        assert_eq!(names(), ["0000000000000001.layouts", "0000000000000001.records", "0000000000000002.records"]);
        files.remove(1).unwrap();
        assert_eq!(ticks(&mut open(folder.path()), 2), [2_000]);
        files.remove(2).unwrap();
        assert!(names().is_empty());
        assert_eq!(files.bytes(), 0);
        files.append(&[record(3_000)]).unwrap();
        assert_eq!(names(), ["0000000000000003.layouts", "0000000000000003.records"]);
    }
}

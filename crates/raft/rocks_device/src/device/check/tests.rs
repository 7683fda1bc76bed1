use std::path::PathBuf;
use std::sync::mpsc::channel;

use proptest::prelude::*;
use raftlog::{LogDevice, LogLost, Write};
use telemetry::Registry;

use super::*;
use crate::{Durability, LogMetrics, OpenError, RocksDevice, WhenFull};

/// A log with two groups, one of them purged up to its third entry. `flushed`: also in SST files, not in the WAL alone.
fn write_log(folder: &Path, flushed: bool) {
    for round in 0..if flushed { 2 } else { 1 } {
        let device =
            RocksDevice::open(folder, Durability::Fsync, WhenFull::Fail, LogMetrics::new(&Registry::new())).unwrap();
        let (sender, done) = channel();
        let submit = |write| {
            let sender = sender.clone();
            device.submit(write, Box::new(move |outcome| sender.send(outcome).unwrap()));
            done.recv().unwrap().unwrap();
        };
        let entry = |log_index: u64, byte: u8| {
            let payload = Some(raft::entry::Payload::Command(vec![byte; 300].into()));
            Bytes::from(raft::Entry { term: 2, log_index, payload }.encode_to_vec())
        };
        for group in [0, 7] {
            let first = round * 20;
            let vote = raft::Vote { term: 2, node_id: 1, committed: true };
            submit(Write::Vote { group, vote });
            let entries = (first..first + 20).map(|log_index| entry(log_index, log_index as u8)).collect();
            submit(Write::Append { group, first, entries });
            submit(Write::Committed { group, log_id: raft::LogId { term: 2, log_index: first + 19 } });
        }
        submit(Write::Purge { group: 7, upto: raft::LogId { term: 2, log_index: 2 } });
        device.close().unwrap();
    }
}

fn check(folder: &Path) -> LogCheck {
    check_log(folder, |_, command| if command.len() == 300 { Ok(()) } else { Err("no command".to_owned()) }).unwrap()
}

fn files(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut found = Vec::new();
    for item in std::fs::read_dir(folder).unwrap() {
        let path = item.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push((path.clone(), std::fs::read(path).unwrap()));
        }
    }
    found.sort();
    found
}

/// Files that are not read back: info logs, and the options of the last run.
fn is_note(path: &Path) -> bool {
    let name = path.file_name().unwrap().to_str().unwrap();
    name.starts_with("LOG") || name.starts_with("OPTIONS") || name == "IDENTITY" || name == "LOCK"
}

#[test]
fn an_intact_log_has_no_faults_and_is_not_changed() {
    for flushed in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        write_log(folder.path(), flushed);
        let before = files(folder.path());
        let found = check(folder.path());
        assert_eq!(found.faults, []);
        let count = if flushed { 40 } else { 20 };
        assert_eq!((found.groups[&0].entry_count, found.groups[&7].entry_count), (count, count - 3));
        assert_eq!(files(folder.path()), before);
    }
}

#[test]
fn inconsistent_entries_and_marks_are_reported() {
    let mut found = LogCheck::default();
    let bytes = |entry: raft::Entry| Bytes::from(entry.encode_to_vec());
    let fine = |_, _| Ok::<_, std::convert::Infallible>(());
    found.entry(1, 4, bytes(raft::Entry { term: 3, log_index: 4, payload: None }), fine).unwrap();
    let reported = |found: &mut LogCheck, at, entry| found.entry(1, at, bytes(entry), fine).unwrap_err().to_string();
    let gap = reported(&mut found, 6, raft::Entry { term: 3, log_index: 6, payload: None });
    assert_eq!(gap, "it follows entry 4: the entries between them are missing");
    let older = reported(&mut found, 7, raft::Entry { term: 2, log_index: 7, payload: None });
    assert_eq!(older, "its term is 2, below term 3 of the entry before");
    found.groups.entry(1).and_modify(|group| {
        group.state.committed = Some(raft::LogId { term: 3, log_index: 8 });
    });
    found.marks();
    let reported: Vec<&str> = found.faults.iter().map(|fault| &*fault.what).collect();
    assert_eq!(
        reported,
        [
            "its first entry is 4 instead of 0",
            "entry 8 was committed, but the log ends before 8",
            "its vote has term 0, below term 2 of its last entry",
        ]
    );
}

#[test]
fn a_damaged_mark_is_a_fault() {
    let folder = tempfile::tempdir().unwrap();
    write_log(folder.path(), false);
    let path = folder.path().join(MARK_FILE);
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[3] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    assert_eq!(check(folder.path()).faults.len(), 1);
}

#[test]
fn a_record_that_makes_rocksdb_loop_is_a_fault_and_ends_the_identity() {
    let folder = tempfile::tempdir().unwrap();
    write_log(folder.path(), true);
    let versions = files(folder.path()).into_iter().find(|(path, _)| path.to_str().unwrap().contains("MANIFEST"));
    let (path, whole) = versions.unwrap();
    let second = 7 + usize::from(u16::from_le_bytes([whole[4], whole[5]]));
    let mut flipped = whole.clone();
    flipped[second + 6] ^= 4;
    std::fs::write(&path, &flipped).unwrap();
    let [fault] = &check(folder.path()).faults[..] else { panic!("one fault") };
    let reported = format!("the record at byte {second} of {} has kind 5, which Ringwood never writes", path.display());
    assert_eq!(fault.what, reported);
    let opened = RocksDevice::open(folder.path(), Durability::Fsync, WhenFull::Fail, LogMetrics::new(&Registry::new()));
    assert!(matches!(opened, Err(OpenError::Lost(LogLost(what))) if what == reported));
    std::fs::write(&path, &whole).unwrap();
    assert_eq!(check(folder.path()).faults, []);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// A flipped bit is either detected or changes nothing that is read: it is in an info log, in free space, or in data that
    /// RocksDB stores twice.
    #[test]
    fn flipped_bits_are_found_or_harmless(flushed: bool, file: prop::sample::Index, at: prop::sample::Index, bit in 0u8..8) {
        let folder = tempfile::tempdir().unwrap();
        write_log(folder.path(), flushed);
        let whole = check(folder.path());
        let candidates = files(folder.path()).into_iter().filter(|(path, bytes)| !is_note(path) && !bytes.is_empty());
        let mut candidates: Vec<_> = candidates.collect();
        let (path, mut bytes) = candidates.swap_remove(file.index(candidates.len()));
        let at = at.index(bytes.len());
        bytes[at] ^= 1 << bit;
        std::fs::write(&path, bytes).unwrap();
        let found = check(folder.path());
        let is_same = found.groups == whole.groups;
        prop_assert!(!found.faults.is_empty() || is_same, "{} byte {at}: {found:?}", path.display());
    }
}

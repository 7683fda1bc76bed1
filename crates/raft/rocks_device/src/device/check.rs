//! Verifies a whole log, without changes.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io;
use std::path::Path;

use bytes::Bytes;
use prost::Message;
use proto::raft;
use raftlog::{GroupState, entry_from_proto};
use rocksdb::{DB, IteratorMode, ReadOptions};
use simd::xxhash::xxh3_64_with_seed;

use super::synced::SyncedMark;
use super::{COMMITTED, LOG, PROMISED, PURGED, STATE, VOTE, handle, open_read_only, records, to_io};

/// The content of a log and its faults.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LogCheck {
    /// The groups, by number.
    pub groups: BTreeMap<u32, GroupCheck>,
    /// Everything that is wrong with it.
    pub faults: Vec<LogFault>,
}

/// The content of one group's log.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GroupCheck {
    /// Its vote and marks, and the first and the last of its entries.
    pub state: GroupState,
    /// How many entries there are.
    pub entry_count: u64,
    /// How many bytes they have.
    pub entry_bytes: u64,
    /// The hash of the entries, in order.
    pub entry_hash: u64,
    /// The term of the last entry.
    last_term: u64,
}

/// A fault in a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogFault {
    /// A file in the log's folder, or the folder of the database.
    pub file: &'static str,
    /// The group, if the fault concerns one.
    pub group: Option<u32>,
    /// The entry, if the fault concerns one.
    pub log_index: Option<u64>,
    /// What is wrong.
    pub what: String,
}

const MARK_FILE: &str = "SYNCED";
const DB_FOLDER: &str = "db";

/// Reads the whole log in `folder` and verifies every checksum, that entries are consecutive, and that votes and marks match
/// them. `decodes` checks that the state machine of a group can decode a command.
///
/// Changes nothing. The log of a running node may change during the check, so faults are only reliable for a node that is
/// stopped. Blocks.
///
/// # Errors
/// If the disk fails, or there is no log in the folder. Damage is reported in the result.
pub fn check_log<E: Display>(folder: &Path, decodes: impl Fn(u32, Bytes) -> Result<(), E>) -> io::Result<LogCheck> {
    let mut check = LogCheck::default();
    let database = folder.join(DB_FOLDER);
    std::fs::metadata(&database)?;
    // Read before the database, so that later writes can't make the mark too high.
    let synced = check.synced(folder)?;
    if let Some(damage) = records::find_looping_record(&database)? {
        check.fault(DB_FOLDER, None, None, damage);
        return Ok(check);
    }
    let db = match open_read_only(&database) {
        Ok(db) => db,
        Err(error) => {
            check.fault(DB_FOLDER, None, None, format!("it can't be opened: {error}"));
            return Ok(check);
        }
    };
    let recovered = db.latest_sequence_number();
    if recovered < synced {
        let what = format!("only {recovered} of {synced} synced operations are left");
        check.fault(DB_FOLDER, None, None, what);
    }
    check.states(&db)?;
    check.entries(&db, decodes)?;
    check.marks();
    Ok(check)
}

/// A key and its value.
type Pair = (Box<[u8]>, Box<[u8]>);

/// All items of a column family, with verified checksums. Ends after the first error.
fn items<'a>(db: &'a DB, family: &str) -> io::Result<impl Iterator<Item = io::Result<Pair>> + 'a> {
    let mut options = ReadOptions::default();
    options.set_verify_checksums(true);
    options.fill_cache(false);
    let items = db.iterator_cf_opt(handle(db, family)?, options, IteratorMode::Start);
    let mut has_failed = false;
    let items = items.map(|item| item.map_err(to_io));
    Ok(items.take_while(move |item| !std::mem::replace(&mut has_failed, item.is_err())))
}

/// What is wrong with an entry. `E` is the error of its state machine.
#[derive(Debug, thiserror::Error)]
enum EntryFault<E> {
    #[error("it does not decode: {0}")]
    Decode(#[from] prost::DecodeError),
    #[error("it contains entry {0}")]
    Misplaced(u64),
    #[error("it follows entry {last}: the entries between them are missing")]
    Gap { last: u64 },
    #[error("its term is {term}, below term {last_term} of the entry before")]
    Term { term: u64, last_term: u64 },
    #[error(transparent)]
    Wire(#[from] raftlog::WireError),
    #[error("{0}")]
    Command(E),
}

impl LogCheck {
    fn fault(&mut self, file: &'static str, group: Option<u32>, log_index: Option<u64>, what: impl Into<String>) {
        self.faults.push(LogFault { file, group, log_index, what: what.into() });
    }

    /// The position up to which the log was synced, according to its mark.
    fn synced(&mut self, folder: &Path) -> io::Result<u64> {
        let path = folder.join(MARK_FILE);
        let bytes = match std::fs::read(&path) {
            // The log was never synced, so no write was reported as done.
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
            bytes => bytes?,
        };
        match SyncedMark::decode(&bytes) {
            Some(synced) => Ok(synced),
            None if bytes.is_empty() => Ok(0),
            None => {
                self.fault(MARK_FILE, None, None, "it is damaged: it is unknown how much was synced");
                Ok(0)
            }
        }
    }

    fn states(&mut self, db: &DB) -> io::Result<()> {
        for item in items(db, STATE)? {
            let (key, value) = match item {
                Ok(item) => item,
                Err(error) => {
                    self.fault(DB_FOLDER, None, None, format!("votes and marks can't be read: {error}"));
                    break;
                }
            };
            let Some((group, [kind])) = key.split_first_chunk::<4>() else {
                self.fault(DB_FOLDER, None, None, format!("{key:?} is not the key of a vote or mark"));
                continue;
            };
            let group = u32::from_be_bytes(*group);
            let state = &mut self.groups.entry(group).or_default().state;
            let read = match *kind {
                VOTE => raft::Vote::decode(&*value).map(|vote| state.vote = Some(vote)),
                COMMITTED => raft::LogId::decode(&*value).map(|committed| state.committed = Some(committed)),
                PURGED => raft::LogId::decode(&*value).map(|purged| state.purged = Some(purged)),
                PROMISED => raft::LogId::decode(&*value).map(|promised| state.promised = Some(promised)),
                _ => continue,
            };
            if let Err(error) = read {
                let what = format!("mark {:?} does not decode: {error}", char::from(*kind));
                self.fault(DB_FOLDER, Some(group), None, what);
            }
        }
        Ok(())
    }

    fn entries<E: Display>(&mut self, db: &DB, decodes: impl Fn(u32, Bytes) -> Result<(), E>) -> io::Result<()> {
        for item in items(db, LOG)? {
            let (key, value) = match item {
                Ok(item) => item,
                Err(error) => {
                    self.fault(DB_FOLDER, None, None, format!("entries can't be read from here on: {error}"));
                    break;
                }
            };
            let place = key.split_first_chunk::<4>().and_then(|(group, rest)| Some((group, rest.first_chunk::<8>()?)));
            let Some((group, log_index)) = place.filter(|_| key.len() == 12) else {
                self.fault(DB_FOLDER, None, None, format!("{key:?} is not the key of an entry"));
                continue;
            };
            let group = u32::from_be_bytes(*group);
            let log_index = u64::from_be_bytes(*log_index);
            if let Err(what) = self.entry(group, log_index, value.into(), &decodes) {
                self.fault(DB_FOLDER, Some(group), Some(log_index), what.to_string());
            }
        }
        Ok(())
    }

    fn entry<E>(
        &mut self,
        group: u32,
        log_index: u64,
        value: Bytes,
        decodes: impl Fn(u32, Bytes) -> Result<(), E>,
    ) -> Result<(), EntryFault<E>> {
        let known = self.groups.entry(group).or_default();
        known.entry_count += 1;
        known.entry_bytes += value.len() as u64;
        known.entry_hash = xxh3_64_with_seed(&value, known.entry_hash ^ log_index);
        let last = known.state.entries.map(|(_, last)| last);
        let last_term = known.last_term;
        known.state.entries = Some((known.state.entries.map_or(log_index, |(first, _)| first), log_index));
        let entry = raft::Entry::decode(value)?;
        known.last_term = entry.term;
        if entry.log_index != log_index {
            return Err(EntryFault::Misplaced(entry.log_index));
        }
        if let Some(last) = last.filter(|last| last + 1 != log_index) {
            return Err(EntryFault::Gap { last });
        }
        if entry.term < last_term {
            return Err(EntryFault::Term { term: entry.term, last_term });
        }
        let command = match &entry.payload {
            Some(raft::entry::Payload::Command(command)) => Some(command.clone()),
            _ => None,
        };
        entry_from_proto(entry)?;
        command.map_or(Ok(()), |command| decodes(group, command).map_err(EntryFault::Command))
    }

    /// Checks that votes and marks match the entries.
    fn marks(&mut self) {
        let mut found = Vec::new();
        for (group, GroupCheck { state, last_term, .. }) in &self.groups {
            let purged = state.purged.as_ref().map(|purged| purged.log_index);
            let next = purged.map_or(0, |purged| purged + 1);
            let end = state.entries.map_or(next, |(_, last)| last + 1);
            if let Some((first, _)) = state.entries.filter(|(first, _)| *first != next) {
                found.push((*group, format!("its first entry is {first} instead of {next}")));
            }
            if let Some(committed) = state.committed.as_ref().filter(|committed| committed.log_index >= end) {
                let what = format!("entry {} was committed, but the log ends before {end}", committed.log_index);
                found.push((*group, what));
            }
            let voted = state.vote.as_ref().map_or(0, |vote| vote.term);
            if voted < *last_term {
                found.push((*group, format!("its vote has term {voted}, below term {last_term} of its last entry")));
            }
        }
        for (group, what) in found {
            self.fault(DB_FOLDER, Some(group), None, what);
        }
    }
}

#[cfg(test)]
mod tests;

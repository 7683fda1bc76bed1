//! Deleted time ranges of series, and the file `tombstones` of a block.

use std::ops::RangeInclusive;

use series::Samples;

use crate::cursor::{Cursor, verified};
use crate::error::Invalid;
use crate::file::File;
use crate::{Error, retain};

const MAGIC: u32 = 0x0130_BA30;
const HEADER_BYTES: u64 = 5;

/// The deleted times of a series, in ms.
pub(crate) type Deleted = Vec<RangeInclusive<i64>>;

/// Reads the deleted times by the ids of series.
pub(crate) fn read(file: &File) -> Result<foldhash::HashMap<u64, Deleted>, Error> {
    file.version(MAGIC, &[1])?;
    let bytes = file.map(HEADER_BYTES, file.size() - HEADER_BYTES)?;
    let parse = || {
        let mut cursor = Cursor(verified(&bytes)?);
        let mut deleted = foldhash::HashMap::<u64, Deleted>::default();
        while !cursor.is_empty() {
            deleted.entry(cursor.uvarint()?).or_default().push(cursor.varint()?..=cursor.varint()?);
        }
        Ok(deleted)
    };
    parse().map_err(|invalid: Invalid| file.damaged(HEADER_BYTES, invalid))
}

/// Removes the deleted samples.
pub(crate) fn apply(deleted: &Deleted, samples: &mut Samples) {
    if !deleted.is_empty() {
        retain(samples, |time| !deleted.iter().any(|range| range.contains(&time)));
    }
}

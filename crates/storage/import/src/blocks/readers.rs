//! Blocks and heads as units.

use model::{Labels, TimeRange};
use series::Samples;
use tsdb::{BlockFiles, BlockReader, HeadReader};

use super::store::is_outage;
use crate::unit::{ReadError, Reader, Select};

pub(super) fn read_error(error: tsdb::Error) -> ReadError {
    match &error {
        tsdb::Error::Io { cause, .. } if is_outage(cause) => ReadError::Failed(error.into()),
        _ => ReadError::Damaged(error),
    }
}

/// Reads a block.
pub(super) struct BlockUnit {
    reader: BlockReader,
    /// The labels of the current series, if it is selected.
    labels: Option<Labels>,
    /// An error that is returned after the samples that precede it.
    error: Option<tsdb::Error>,
    /// Whether a file can't be read any more, which each further chunk would find again.
    is_lost: bool,
}

impl BlockUnit {
    pub(super) fn open(files: BlockFiles, range: TimeRange) -> Result<Self, ReadError> {
        Ok(Self {
            reader: BlockReader::open(files, range).map_err(read_error)?,
            labels: None,
            error: None,
            is_lost: false,
        })
    }
}

impl Reader for BlockUnit {
    fn next(&mut self, select: &Select<'_>, samples: &mut Samples) -> Result<Option<Labels>, ReadError> {
        if let Some(error) = self.error.take() {
            self.is_lost = matches!(error, tsdb::Error::Io { .. });
            return Err(read_error(error));
        }
        if self.is_lost {
            return Ok(None);
        }
        while self.labels.is_none() || !self.reader.has_samples() {
            let Some(labels) = self.reader.next_series().map_err(read_error)? else { return Ok(None) };
            self.labels = select(labels);
        }
        self.error = self.reader.read_samples(samples).err();
        Ok(self.labels.clone())
    }

    fn progress(&self) -> f64 {
        self.reader.progress()
    }
}

/// Reads a head.
pub(super) struct HeadUnit(pub(super) HeadReader);

impl Reader for HeadUnit {
    fn next(&mut self, select: &Select<'_>, samples: &mut Samples) -> Result<Option<Labels>, ReadError> {
        while let Some(labels) = self.0.next_piece(samples).map_err(read_error)? {
            if let Some(labels) = select(labels) {
                return Ok(Some(labels));
            }
        }
        Ok(None)
    }

    fn progress(&self) -> f64 {
        self.0.progress()
    }
}

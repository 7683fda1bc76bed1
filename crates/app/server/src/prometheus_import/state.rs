//! The file that records what has become of the data of Prometheus in a data directory.

use std::path::Path;
use std::{fs, io};

use stdx::{Disk, RealDisk};

const FILE: &str = "prometheus-import";
const NEW_FILE: &str = "prometheus-import.new";
const DAY_FILE: &str = "prometheus-import.day";

/// What has become of the data of Prometheus. The file has one word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// They are imported once the disk has room.
    Pending,
    /// Some days may be imported.
    Started,
    /// They are never imported again, so that samples which are deleted do not return.
    Complete,
    /// The node did not begin with an import, and never starts one.
    Declined,
}

impl State {
    const ALL: [Self; 4] = [Self::Pending, Self::Started, Self::Complete, Self::Declined];

    fn word(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Started => "started",
            Self::Complete => "complete",
            Self::Declined => "declined",
        }
    }

    pub(super) fn read(folder: &Path) -> io::Result<Option<Self>> {
        let text = match fs::read_to_string(folder.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            text => text?,
        };
        let invalid = || {
            io::Error::other(format!("the file {FILE} has {text:?}, and not one of {:?}", Self::ALL.map(Self::word)))
        };
        Self::ALL.into_iter().find(|state| state.word() == text.trim()).map(Some).ok_or_else(invalid)
    }

    /// Replaces the file durably.
    pub(super) fn write(self, folder: &Path) -> io::Result<Self> {
        // The last day belongs to the import that ends or starts again.
        if self != Self::Complete {
            RealDisk.remove(&folder.join(DAY_FILE))?;
        }
        replace(folder, FILE, self.word()).map(|()| self)
    }
}

/// The UTC day up to which an import that has started is complete.
pub(super) fn last_day(folder: &Path) -> io::Result<Option<i64>> {
    match fs::read_to_string(folder.join(DAY_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        text => {
            text?.trim().parse().map(Some).map_err(|error| io::Error::other(format!("the file {DAY_FILE}: {error}")))
        }
    }
}

/// Records that day. The cluster forgets the import of a day when all of its samples are deleted.
pub(super) fn write_last_day(folder: &Path, day: i64) -> io::Result<()> {
    replace(folder, DAY_FILE, &day.to_string())
}

fn replace(folder: &Path, name: &str, line: &str) -> io::Result<()> {
    let new = folder.join(NEW_FILE);
    RealDisk.remove(&new)?;
    let mut file = RealDisk.create(&new)?;
    file.write(format!("{line}\n").as_bytes())?;
    file.sync()?;
    RealDisk.rename(&new, &folder.join(name))?;
    RealDisk.sync_folder(folder)
}

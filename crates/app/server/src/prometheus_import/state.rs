//! The file that records what has become of the data of Prometheus in a data directory.

use std::path::Path;
use std::{fs, io};

use model::Timestamp;
use stdx::{Disk, RealDisk};

pub(super) const FILE: &str = "prometheus-import";
const NEW_FILE: &str = "prometheus-import.new";
const DAY_FILE: &str = "prometheus-import.day";
const SINCE_FILE: &str = "prometheus-import.since";

/// What has become of the data of Prometheus. The first line of the file is one word.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// They are imported once the disk has room.
    Pending,
    /// Some days may be imported. The further lines of the file are the failures so far.
    Started,
    /// They are never imported again, so that samples which are deleted do not return.
    Complete,
    /// The same, but some samples were left out. The further lines of the file say why, and name the damaged blocks.
    Incomplete(Vec<String>),
    /// The node did not begin with an import, and never starts one.
    Declined,
}

impl State {
    fn word(&self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Started => "started",
            Self::Complete => "complete",
            Self::Incomplete(_) => "incomplete",
            Self::Declined => "declined",
        }
    }

    pub(super) fn read(folder: &Path) -> io::Result<Option<Self>> {
        let text = match fs::read_to_string(folder.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            text => text?,
        };
        let mut lines = text.trim().lines().map(str::trim);
        let word = lines.next().unwrap_or_default();
        let incomplete = Self::Incomplete(lines.map(str::to_owned).collect());
        let all = [Self::Pending, Self::Started, Self::Complete, incomplete, Self::Declined];
        let words = all.each_ref().map(Self::word);
        let invalid = || io::Error::other(format!("the file {FILE} begins with {word:?}, and not one of {words:?}"));
        all.into_iter().find(|state| state.word() == word).map(Some).ok_or_else(invalid)
    }

    /// Replaces the file durably.
    pub(super) fn write(self, folder: &Path) -> io::Result<Self> {
        // The progress belongs to the import that ends or starts again.
        if !matches!(self, Self::Complete | Self::Incomplete(_)) {
            RealDisk.remove(&folder.join(DAY_FILE))?;
            RealDisk.remove(&folder.join(SINCE_FILE))?;
        }
        let text = match &self {
            Self::Incomplete(failures) => format!("{}\n{}", self.word(), failures.join("\n")),
            _ => self.word().to_owned(),
        };
        replace(folder, FILE, &text).map(|()| self)
    }
}

/// How far an import has come that has started. The cluster can't tell that: its samples may have been deleted since.
#[derive(Clone, Debug, Default)]
pub(super) struct Resumed {
    /// The time from which on it has read the source, because the newest samples come first.
    pub(super) since: Option<Timestamp>,
    /// The UTC day up to which it has read the older samples.
    pub(super) last_day: Option<i64>,
    /// Why it has left samples out.
    pub(super) failures: Vec<String>,
}

impl Resumed {
    pub(super) fn read(folder: &Path) -> io::Result<Self> {
        let read = |name| match fs::read_to_string(folder.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            text => text.map(Some),
        };
        let read_number = |name| {
            let number = read(name)?.map(|text| text.trim().parse::<i64>()).transpose();
            number.map_err(|error| io::Error::other(format!("the file {name}: {error}")))
        };
        Ok(Self {
            since: read_number(SINCE_FILE)?.map(Timestamp),
            last_day: read_number(DAY_FILE)?,
            failures: read(FILE)?.unwrap_or_default().lines().skip(1).map(str::to_owned).collect(),
        })
    }

    /// Writes the failures first, so that no day is passed over without them.
    pub(super) fn write(&self, folder: &Path) -> io::Result<()> {
        if !self.failures.is_empty() {
            replace(folder, FILE, &format!("{}\n{}", State::Started.word(), self.failures.join("\n")))?;
        }
        if let Some(since) = self.since {
            replace(folder, SINCE_FILE, &since.as_ms().to_string())?;
        }
        self.last_day.map_or(Ok(()), |day| replace(folder, DAY_FILE, &day.to_string()))
    }
}

fn replace(folder: &Path, name: &str, text: &str) -> io::Result<()> {
    let new = folder.join(NEW_FILE);
    RealDisk.remove(&new)?;
    let mut file = RealDisk.create(&new)?;
    file.write(format!("{text}\n").as_bytes())?;
    file.sync()?;
    RealDisk.rename(&new, &folder.join(name))?;
    RealDisk.sync_folder(folder)
}

//! Sources that consist of lines: OpenMetrics, and the export of VictoriaMetrics.

mod json_lines;
mod lines;
mod openmetrics;
#[cfg(test)]
mod tests;

use std::fs;
use std::path::Path;

use model::{Labels, TimeRange};

pub(crate) use self::json_lines::JsonLines;
pub(crate) use self::lines::{LineError, Lines};
use self::openmetrics::OpenMetrics;
use crate::Plan;
use crate::error::SourceError;
use crate::unit::{Reader, Unit};

/// Adds a file to a plan. It is opened only once, so that it may be a pipe.
pub(crate) fn plan(plan: &mut Plan, path: &Path) -> Result<(), SourceError> {
    let name = path.display().to_string();
    let opened = fs::File::open(path).and_then(|file| Ok((file.metadata()?.len(), file)));
    let (size, file) = opened.map_err(|source| SourceError::Io { name: name.clone(), source })?;
    let (description, reader) = recognize(Lines::new(&name, file, size)?, plan.plausible)?;
    plan.description = description.to_owned();
    let reader = std::sync::Mutex::new(reader);
    plan.units.push(Unit {
        name,
        tenant: plan.tenant(),
        range: TimeRange::ALL,
        is_dated: false,
        id: None,
        external_labels: Labels::empty(),
        replica: Labels::empty(),
        size: None,
        open: Box::new(move |_| Ok(reader.into_inner().expect("the mutex is never locked"))),
    });
    Ok(())
}

/// The description of a file, and its reader.
fn recognize(mut lines: Lines, plausible: TimeRange) -> Result<(&'static str, Box<dyn Reader>), SourceError> {
    let Some(first) = lines.peek()? else { return Err(SourceError::Empty { name: lines.name().to_owned() }) };
    // A line of OpenMetrics may begin with a brace, too, but ends with a number.
    if first.trim_ascii_start().starts_with(b"{") && first.trim_ascii_end().ends_with(b"}") {
        return Ok(("an export of VictoriaMetrics", Box::new(JsonLines::new(lines, plausible))));
    }
    if first.contains(&0) || std::str::from_utf8(first).is_err() {
        return Err(SourceError::UnknownFormat { name: lines.name().to_owned() });
    }
    Ok(("a file in OpenMetrics", Box::new(OpenMetrics::new(lines, plausible))))
}

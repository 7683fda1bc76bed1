//! `label_replace` and `label_join`.

use model::{LabelsBuilder, METRIC_NAME};
use re2::{Regex, Template};
use series::QueryError;

use crate::identity::Identity;
use crate::table::Table;
use crate::watch::Reservation;

/// Sets a label to the expanded match of a regular expression in another label.
#[derive(Debug)]
pub(crate) struct LabelReplace {
    target: String,
    source: String,
    regex: Regex,
    replacement: Template,
}

/// Sets a label to the joined values of others.
#[derive(Debug)]
pub(crate) struct LabelJoin {
    target: String,
    separator: String,
    sources: Vec<String>,
}

impl LabelReplace {
    /// # Errors
    /// If the regular expression or the target label name is invalid.
    pub(crate) fn new(target: &str, replacement: &str, source: &str, pattern: &str) -> Result<Self, QueryError> {
        let Ok(regex) = Regex::wrapped(pattern) else {
            let message = format!("invalid regular expression in label_replace(): {pattern}");
            return Err(QueryError::Execution(message));
        };
        check_name(target, "destination", "label_replace")?;
        let replacement = Template::new(replacement, &regex);
        Ok(Self { target: target.to_owned(), source: source.to_owned(), regex, replacement })
    }

    pub(crate) fn regex(&self) -> &Regex {
        &self.regex
    }

    /// Series whose source label does not match are unchanged.
    pub(super) fn apply(&self, table: &mut Table, memory: &mut Reservation) -> Result<(), QueryError> {
        let mut value = String::new();
        table.change_identities(|id| {
            let source = id.value(&self.source);
            let Some(captures) = self.regex.captures(source) else { return Ok(None) };
            reserve(memory, &self.target, self.replacement.expanded_len(source, &captures))?;
            value.clear();
            self.replacement.expand(source, &captures, &mut value);
            Ok(Some(with_label(id, &self.target, &value)))
        })
    }
}

impl LabelJoin {
    /// # Errors
    /// If a source or target label name is invalid.
    pub(crate) fn new(target: &str, separator: &str, sources: Vec<String>) -> Result<Self, QueryError> {
        for source in &sources {
            check_name(source, "source", "label_join")?;
        }
        check_name(target, "destination", "label_join")?;
        Ok(Self { target: target.to_owned(), separator: separator.to_owned(), sources })
    }

    pub(super) fn apply(&self, table: &mut Table, memory: &mut Reservation) -> Result<(), QueryError> {
        table.change_identities(|id| {
            let values: Vec<&str> = self.sources.iter().map(|source| id.value(source)).collect();
            reserve(memory, &self.target, values.iter().map(|value| value.len() + self.separator.len()).sum())?;
            Ok(Some(with_label(id, &self.target, &values.join(&self.separator))))
        })
    }
}

/// Reserves the memory for a new label. Building the set of labels takes further copies for a moment, which matter only if it is large.
fn reserve(memory: &mut Reservation, name: &str, value_bytes: usize) -> Result<(), QueryError> {
    const LARGE_BYTES: usize = 64 << 10;
    let copies = if value_bytes > LARGE_BYTES { 4 } else { 1 };
    memory.add(name.len() + value_bytes.saturating_mul(copies))
}

fn check_name(name: &str, which: &str, function: &str) -> Result<(), QueryError> {
    // The parser replaced bytes that are not UTF-8.
    if name.is_empty() || name.contains(char::REPLACEMENT_CHARACTER) {
        let message = format!("invalid {which} label name in {function}(): {name}");
        return Err(QueryError::Execution(message));
    }
    Ok(())
}

/// The series with a changed label. A changed metric name is not dropped at the end.
fn with_label(id: &Identity, name: &str, value: &str) -> Identity {
    let mut labels = LabelsBuilder::from(id.labels());
    labels.set(name, value);
    Identity::marked(labels.build(), id.is_to_drop() && name != METRIC_NAME)
}

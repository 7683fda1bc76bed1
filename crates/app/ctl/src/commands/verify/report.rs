//! The result of a check, as text and as JSON.

use serde_json::{Value, json};
use verify::Fault;

use crate::output::CommandOutput;
use crate::table::Table;

/// The result of a check.
#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) faults: Vec<Fault>,
    /// Remarks that are not faults.
    pub(super) notes: Vec<String>,
    /// How many items of each kind were checked.
    pub(super) counts: Vec<(&'static str, u64)>,
}

pub(super) fn output_of(report: Report) -> CommandOutput {
    CommandOutput { is_good: report.faults.is_empty(), text: text_of(&report), data: to_json(&report) }
}

fn to_json(report: &Report) -> Value {
    let fault = |fault: &Fault| {
        let Fault { file, offset, what, means, mend } = fault;
        json!({"file": file, "offset": offset, "what": what, "means": means, "mend": mend})
    };
    let counts = report.counts.iter().map(|(name, count)| ((*name).to_owned(), json!(count)));
    json!({
        "faults": report.faults.iter().map(fault).collect::<Vec<_>>(),
        "notes": report.notes,
        "counts": counts.collect::<serde_json::Map<_, _>>(),
    })
}

fn text_of(report: &Report) -> String {
    let mut text = String::new();
    for Fault { file, offset, what, means, mend } in &report.faults {
        let at = offset.map_or_else(String::new, |offset| format!(" at byte {offset}"));
        text.push_str(&format!("FAULT  {file}{at}\n       {what}\n       {means}\n       repair: {mend}\n"));
    }
    report.notes.iter().for_each(|note| text.push_str(&format!("note   {note}\n")));
    let mut table = Table::new(&["LOOKED AT", "COUNT"]);
    report.counts.iter().for_each(|(name, count)| table.row(vec![(*name).to_owned(), count.to_string()]));
    table.row(vec!["faults".to_owned(), report.faults.len().to_string()]);
    text + &table.to_text()
}

//! Tables as text.

/// A table whose columns are as wide as their widest cells.
pub struct Table {
    rows: Vec<Vec<String>>,
}

impl Table {
    /// A table with these column headers.
    pub fn new<S: AsRef<str>>(head: &[S]) -> Self {
        Self { rows: vec![head.iter().map(|name| name.as_ref().to_owned()).collect()] }
    }

    /// Adds a row, which has as many cells as there are columns.
    pub fn row(&mut self, row: Vec<String>) {
        self.rows.push(row);
    }

    /// The table, each row on a line.
    pub fn to_text(&self) -> String {
        let columns = self.rows[0].len();
        let width = |column: usize| self.rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
        let widths: Vec<usize> = (0..columns).map(width).collect();
        let line = |row: &Vec<String>| {
            let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}"));
            cells.collect::<Vec<_>>().join("  ").trim_end().to_owned() + "\n"
        };
        self.rows.iter().map(line).collect()
    }
}

pub(crate) fn mebibytes(bytes: u64) -> String {
    // A small size must not look like 0.
    let decimals = if (1..1 << 20).contains(&bytes) { 3 } else { 1 };
    format!("{:.decimals$} MiB", bytes as f64 / 1_048_576.0)
}

pub(crate) fn plain(text: &str) -> String {
    if text.is_empty() { "-".to_owned() } else { text.to_owned() }
}

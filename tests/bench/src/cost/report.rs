//! The table of results, with a column for each system.

use crate::harness::{Layout, Table};

/// The rows so far.
pub(super) struct Report {
    systems: Vec<&'static str>,
    rows: Vec<(String, Vec<String>)>,
}

impl Report {
    pub(super) fn new(systems: Vec<&'static str>) -> Self {
        Self { systems, rows: Vec::new() }
    }

    pub(super) fn plain(&mut self, name: &str, cells: impl IntoIterator<Item = impl ToString>) {
        self.rows.push((name.to_owned(), cells.into_iter().map(|cell| cell.to_string()).collect()));
    }

    /// Adds values with their ratios to that of the first system, and to that of VictoriaMetrics.
    pub(super) fn ratios(&mut self, name: &str, decimals: usize, values: impl IntoIterator<Item = f64>) {
        let values: Vec<f64> = values.into_iter().collect();
        let bases = self.bases();
        let cell = |value: &f64| {
            let ratios: Vec<_> = bases.iter().map(|base| format!("{:.2}", value / values[*base])).collect();
            format!("{value:.decimals$} ({})", ratios.join(", "))
        };
        self.plain(name, values.iter().map(cell));
    }

    pub(super) fn print(&self) {
        let titles: Vec<_> = self.systems.iter().map(|name| format!("{name:>21}")).collect();
        let table = Table::new("", &titles.iter().map(String::as_str).collect::<Vec<_>>());
        for (name, cells) in &self.rows {
            table.row(name, cells.iter().cloned());
        }
        let bases: Vec<_> = self.bases().into_iter().map(|base| self.systems[base]).collect();
        println!("\nIn parentheses: the ratio to {}. Memory is anonymous memory.", bases.join(", and to "));
    }

    fn bases(&self) -> Vec<usize> {
        (0..self.systems.len()).filter(|at| *at == 0 || self.systems[*at] == Layout::Victoria.name()).collect()
    }
}

//! Prints results as Markdown tables.

const NAME_WIDTH: usize = 40;
const CELL_WIDTH: usize = 15;

/// A table whose rows are printed as they are measured. Its first column has their names.
pub(crate) struct Table {
    name_width: usize,
    widths: Vec<usize>,
}

impl Table {
    /// Prints the titles of the first column and of the others.
    pub(crate) fn new(title: &str, columns: &[&str]) -> Self {
        let widths = columns.iter().map(|column| column.len().max(CELL_WIDTH)).collect();
        let table = Self { name_width: title.len().max(NAME_WIDTH), widths };
        println!();
        table.row(title, columns.iter().map(|column| (*column).to_owned()));
        table.row(&"-".repeat(table.name_width), table.widths.iter().map(|width| "-".repeat(width - 1) + ":"));
        table
    }

    /// Prints a row. Cells that are missing at its end are empty.
    pub(crate) fn row(&self, name: &str, cells: impl IntoIterator<Item = String>) {
        println!("{}", self.line(name, &mut cells.into_iter()));
    }

    fn line(&self, name: &str, cells: &mut dyn Iterator<Item = String>) -> String {
        let cells = self.widths.iter().map(|width| format!("{:>width$}", cells.next().unwrap_or_default()));
        format!("| {name:<width$} | {} |", cells.collect::<Vec<_>>().join(" | "), width = self.name_width)
    }
}

/// The value that has `percent` of the values below it, or else the largest one; NaN if there is none.
pub(crate) fn percentile(values: &mut [f64], percent: usize) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len() * percent / 100).or(values.last()).copied().unwrap_or(f64::NAN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_aligned_and_missing_ones_are_empty() {
        let table = Table { name_width: 3, widths: vec![4, 2] };
        assert_eq!(table.line("a", &mut ["1.5".to_owned()].into_iter()), "| a   |  1.5 |    |");
    }

    #[test]
    fn percentiles_are_measured_values() {
        assert_eq!([0, 50, 100].map(|percent| percentile(&mut [3.0, 1.0, 2.0], percent)), [1.0, 2.0, 3.0]);
        assert!(percentile(&mut [], 50).is_nan());
    }
}

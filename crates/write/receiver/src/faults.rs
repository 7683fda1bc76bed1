//! What is wrong with parts of a request.

use std::fmt;

/// The most faults that are listed.
const MOST: usize = 20;
/// The most bytes of a fault that are shown: labels may be long.
const FAULT_BYTES: usize = 1 << 10;

/// Messages about rejected parts of a request, each on its own line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Faults {
    listed: Vec<String>,
    /// The number of faults that are not listed.
    more: usize,
}

impl Faults {
    /// Adds a message, which is cut if it is long.
    pub fn add(&mut self, mut fault: String) {
        if self.listed.len() == MOST {
            self.more += 1;
            return;
        }
        if fault.len() > FAULT_BYTES {
            fault.truncate(fault.floor_char_boundary(FAULT_BYTES));
            fault.push('…');
        }
        self.listed.push(fault);
    }

    /// The first message.
    pub fn first(&self) -> Option<&str> {
        self.listed.first().map(String::as_str)
    }

    /// Whether nothing is wrong.
    pub fn is_empty(&self) -> bool {
        self.listed.is_empty()
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.listed.join("\n"))?;
        if self.more > 0 {
            write!(f, "\nand {} more errors", self.more)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_and_many_faults_are_cut() {
        let mut faults = Faults::default();
        faults.add("é".repeat(FAULT_BYTES));
        (0..MOST + 2).for_each(|number| faults.add(number.to_string()));
        let text = faults.to_string();
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[0], format!("{}…", "é".repeat(FAULT_BYTES / 2)));
        assert_eq!((lines.len(), lines[MOST]), (MOST + 1, "and 3 more errors"));
    }
}

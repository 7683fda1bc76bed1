//! The outputs of finished stages.

use series::Charge;

use crate::scalar::StageId;
use crate::sink::Output;
use crate::table::Table;

/// The outputs of finished stages, with their budget charges.
pub(super) struct Outputs(Vec<Slot>);

enum Slot {
    Waiting,
    Done {
        output: Output,
        charge: Charge,
    },
    /// The table was taken: each table is used once.
    Taken,
}

/// A table with its budget charge.
#[derive(Debug, Default)]
pub(crate) struct Charged {
    pub(crate) table: Table,
    pub(crate) _charge: Option<Charge>,
}

impl Outputs {
    pub(super) fn new(stages: usize) -> Self {
        Self((0..stages).map(|_| Slot::Waiting).collect())
    }

    pub(super) fn has(&self, stage: StageId) -> bool {
        !matches!(self.0[stage], Slot::Waiting)
    }

    pub(super) fn set(&mut self, stage: StageId, output: Output, charge: Charge) {
        self.0[stage] = Slot::Done { output, charge };
    }

    /// Takes the table of a finished stage.
    pub(super) fn take_table(&mut self, stage: StageId) -> Charged {
        match std::mem::replace(&mut self.0[stage], Slot::Taken) {
            Slot::Done { output: Output::Table(table), charge } => Charged { table, _charge: Some(charge) },
            Slot::Done { .. } | Slot::Waiting | Slot::Taken => Charged::default(),
        }
    }

    /// The values of a scalar stage.
    pub(super) fn scalar(&self, stage: StageId) -> &[f64] {
        match &self.0[stage] {
            Slot::Done { output: Output::Scalar(values), .. } => values,
            _ => &[],
        }
    }
}

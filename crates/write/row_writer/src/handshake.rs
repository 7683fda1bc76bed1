//! The handshake by which the shard of a part receives layouts, reference rows and start timestamps.
//!
//! A [`Handshake`] keeps what the shard of a part has. It encodes each row accordingly, and is updated by each [`Reply`]:
//!
//! ```text
//! Undefined ──row with the definition is stored──▶ Known ──a result has other series──▶ Changed or Undefined
//! Changed ────row with the delta is stored───────▶ Known ──a row is malformed─────────▶ Undefined
//! ```
//!
//! An [`Exchange`] is one row on its way. If the shard lacks something that the row refers to, the row is sent again with it:
//!
//! ```text
//! Original ──UnknownReference──▶ Standalone ──UnknownLayout──▶ Defined
//! Original ──UnknownLayout──▶ Defined
//! ```

use std::sync::Arc;

use bytes::Bytes;
use model::{Labels, LayoutHash, Metadata};
use proto::entry::{self, Outcome};

use crate::definition::{Definition, LayoutState, delta};
use crate::row::{Extras, PartRow, RowStarts, Scratch, is_set};
use crate::shipment::ReportedParts;

/// How many rows a reference is used for. For the pages of a node_exporter, a sample takes 1.70 bytes in the log with 1, 1.75
/// with 8 and 1.79 with 16, but every replica copies the values of each reference.
const REFERENCE_ROWS: u32 = 8;

/// A row that later rows are encoded against.
#[derive(Debug, PartialEq)]
pub(crate) struct Reference {
    pub(crate) hash: u64,
    pub(crate) values: Box<[f64]>,
}

/// What the shard of a part has, as far as its replies show.
#[derive(Debug, Default)]
pub(crate) struct Handshake {
    layout: Option<Layout>,
    /// A row that the shard has stored.
    reference: Option<Arc<Reference>>,
    /// The next reference, while it is in flight.
    candidate: Option<Arc<Reference>>,
    rows_since_reference: u32,
    /// The start timestamps by slot, from the last result that had them.
    starts: Arc<[(u32, i64)]>,
    /// The start timestamps that the shard has; `None` if that is unknown, or while they are being sent.
    stored_starts: Option<Arc<[(u32, i64)]>>,
    /// How often start timestamps were sent.
    starts_sequence: u64,
}

/// The layout of a part.
#[derive(Debug)]
struct Layout {
    name: LayoutHash,
    state: LayoutState,
    definition: Arc<Definition>,
}

impl Handshake {
    /// The series of the layout, in the order of their slots; none before the first layout.
    pub(crate) fn series(&self) -> Vec<Labels> {
        self.layout.as_ref().map_or_else(Vec::new, |layout| layout.definition.series())
    }

    /// The memory of the layout and the start timestamps, in bytes.
    pub(crate) fn size_bytes(&self) -> usize {
        self.layout.as_ref().map_or(0, |layout| layout.definition.size_bytes()) + size_of_val(&*self.starts)
    }

    /// Whether there is a layout.
    pub(crate) fn has_layout(&self) -> bool {
        self.layout.is_some()
    }

    /// Whether the shard has the layout, so that others can be sent as a delta.
    pub(crate) fn is_known(&self) -> bool {
        self.layout.as_ref().is_some_and(|layout| layout.state == LayoutState::Known)
    }

    /// Replaces the layout by one that is sent as a whole.
    pub(crate) fn define_layout(&mut self, definition: Definition) {
        self.set_layout(definition.name(), LayoutState::Undefined, definition);
    }

    /// Removes slots from the layout, and appends series. Without `families`, it keeps its own.
    pub(crate) fn change_layout(&mut self, removed: &[u32], appended: &[&Labels], families: &[(Box<str>, Metadata)]) {
        let base = self.layout.as_ref().expect("a layout is defined before it is changed");
        let (name, delta) = delta(base.name, removed.to_vec(), appended, families);
        let definition = base.definition.changed(delta.clone());
        if !self.is_known() {
            return self.define_layout(definition);
        }
        let reference = self.reference.take().map(|reference| {
            let slots = reference.values.len() - removed.len() + appended.len();
            let values = record::carried_reference(&reference.values, removed, slots);
            Arc::new(Reference { hash: record::reference_hash(&values), values })
        });
        self.set_layout(name, LayoutState::Changed(delta), definition);
        self.reference = reference;
    }

    fn set_layout(&mut self, name: LayoutHash, state: LayoutState, definition: Definition) {
        self.layout = Some(Layout { name, state, definition: Arc::new(definition) });
        self.forget_references();
        // The start timestamps refer to slots of the old layout.
        self.starts = Arc::default();
        self.stored_starts = None;
    }

    /// Sets the start timestamps by slot.
    pub(crate) fn set_starts(&mut self, starts: Vec<(u32, i64)>) {
        if *starts != *self.starts {
            self.starts = starts.into();
        }
    }

    /// Encodes the values in `scratch`.
    pub(crate) fn encode(&mut self, present: Option<Vec<u64>>, extras: Extras, scratch: &mut Scratch) -> PartRow {
        let values = &mut scratch.values;
        let reference = self.reference.clone();
        // The values of absent slots are ignored, so the ones that encode to the fewest bytes are used. They are part of the
        // reference's hash, so they must be the same as those that the shard decodes.
        let filler = |slot: usize| reference.as_ref().map_or(0.0, |reference| reference.values[slot]);
        if let Some(present) = &present {
            for slot in (0..values.len()).filter(|slot| !is_set(present, *slot as u32)) {
                values[slot] = filler(slot);
            }
        }
        extras.histogram_slots.iter().for_each(|slot| values[*slot as usize] = filler(*slot as usize));
        scratch.row.clear();
        let reference_values = reference.as_ref().map(|reference| &*reference.values);
        chunk::row::encode(values, present.as_deref(), reference_values, &mut scratch.row);
        let samples = match &present {
            Some(bits) => bits.iter().map(|word| word.count_ones()).sum(),
            None => values.len() as u32,
        };
        let becomes = self.next_candidate(values);
        let layout = self.layout.as_ref().expect("series were placed before rows are made");
        // A record with a layout definition has all start timestamps.
        let sends_starts = layout.state != LayoutState::Known || self.stored_starts.as_ref() != Some(&self.starts);
        if sends_starts {
            self.starts_sequence += 1;
            self.stored_starts = None;
        }
        let starts =
            RowStarts { all: self.starts.clone(), are_sent: sends_starts, starts_sequence: self.starts_sequence };
        PartRow {
            layout: layout.name,
            state: layout.state.clone(),
            definition: layout.definition.clone(),
            row: Bytes::copy_from_slice(&scratch.row),
            reference,
            becomes,
            samples,
            starts,
            extras,
        }
    }

    /// A new reference with these values, if one is due.
    fn next_candidate(&mut self, values: &[f64]) -> Option<Arc<Reference>> {
        self.rows_since_reference += 1;
        let is_due = self.reference.is_none() || self.rows_since_reference >= REFERENCE_ROWS;
        if !is_due || self.candidate.is_some() {
            return None;
        }
        self.rows_since_reference = 0;
        self.candidate = Some(Arc::new(Reference { hash: record::reference_hash(values), values: values.into() }));
        self.candidate.clone()
    }

    /// Updates the state with the reply to a row. `lacks_series`: the shard has refused series that have values in the row.
    pub(crate) fn on_reply(&mut self, exchange: &Exchange, outcome: Option<Outcome>, lacks_series: bool) {
        let row = &exchange.row;
        let candidate = self.candidate.take_if(|candidate| {
            let meant = row.becomes.as_ref().or(exchange.abandoned.as_ref());
            meant.is_some_and(|meant| Arc::ptr_eq(meant, candidate))
        });
        let Some(layout) = self.layout.as_mut().filter(|layout| layout.name == row.layout) else { return };
        if exchange.layout() != row.layout {
            // The shard needed the full definition, so the layout has the hash of that from now on.
            layout.name = exchange.layout();
            layout.state = LayoutState::Undefined;
            self.reference = None;
            self.candidate = None;
        }
        match outcome {
            Some(Outcome::Stored) => {
                layout.state = LayoutState::Known;
                self.reference = candidate.filter(|_| exchange.becomes_reference()).or(self.reference.take());
                if lacks_series {
                    // The shard keeps no reference row for refused series, so the next row would have to be sent twice.
                    self.reference = None;
                }
                if exchange.has_starts() && row.starts.starts_sequence == self.starts_sequence {
                    self.stored_starts = Some(row.starts.all.clone());
                }
            }
            // Another writer may have stored the tick with another layout. If so, the shard requests this one.
            Some(Outcome::Duplicate) => layout.state = LayoutState::Known,
            Some(Outcome::Malformed) => {
                layout.name = layout.definition.name();
                layout.state = LayoutState::Undefined;
                self.forget_references();
            }
            _ => {}
        }
        let is_unknown = |reference: &mut Arc<Reference>| {
            exchange.unknown_reference().is_some_and(|unknown| Arc::ptr_eq(unknown, reference))
        };
        self.reference.take_if(is_unknown);
    }

    fn forget_references(&mut self) {
        self.reference = None;
        self.candidate = None;
    }
}

/// The form in which a row was last sent.
#[derive(Clone, Debug)]
enum RowForm {
    /// As it was encoded first.
    Original,
    /// Encoded again without its reference, which the shard did not have.
    Standalone { unknown: Arc<Reference> },
    /// With the full definition of its layout, and without its reference, if it had one.
    Defined { unknown: Option<Arc<Reference>> },
}

/// A row on its way to its shard.
#[derive(Clone, Debug)]
pub(crate) struct Exchange {
    row: PartRow,
    form: RowForm,
    /// The reference that a larger row was meant to become from which this one was split.
    abandoned: Option<Arc<Reference>>,
}

impl Exchange {
    pub(crate) fn new(mut row: PartRow) -> Self {
        // They are in the record, which may be queued for a long time.
        row.extras = Extras::default();
        Self { row, form: RowForm::Original, abandoned: None }
    }

    pub(crate) fn row(&self) -> &PartRow {
        &self.row
    }

    /// Marks this row as split from that of another exchange. No part of a split row becomes a reference.
    pub(crate) fn set_split_from(&mut self, whole: &Self) {
        self.abandoned = whole.row.becomes.clone().or_else(|| whole.abandoned.clone());
    }

    /// Adds to the record what its shard lacks. Returns whether the record has to be sent again.
    pub(crate) fn on_outcome(&mut self, outcome: Outcome, scrape: &mut entry::Scrape) -> bool {
        match outcome {
            Outcome::UnknownLayout => self.define(scrape),
            Outcome::UnknownReference => {
                if let Some(unknown) = self.drop_reference(scrape) {
                    self.form = RowForm::Standalone { unknown };
                }
            }
            _ => return false,
        }
        true
    }

    /// Sends the full layout. There is no reference for its new name.
    fn define(&mut self, scrape: &mut entry::Scrape) {
        scrape.layout = Bytes::copy_from_slice(&self.row.definition.name().0.to_be_bytes());
        scrape.definition = Some(self.row.definition.message().clone());
        scrape.delta = None;
        self.row.starts.put_into(scrape);
        let unknown = self.drop_reference(scrape).or_else(|| self.unknown_reference().cloned());
        self.form = RowForm::Defined { unknown };
    }

    /// Encodes the row again without its reference. Returns that; `None` if the row has none.
    fn drop_reference(&mut self, scrape: &mut entry::Scrape) -> Option<Arc<Reference>> {
        let reference = self.row.reference.take()?;
        let mut values = vec![0.0; reference.values.len()];
        let decoded = chunk::row::decode(&self.row.row, Some(&reference.values), &mut values);
        let (present, _) = decoded.expect("it was encoded by this process, with this reference");
        let mut encoded = Vec::with_capacity(self.row.row.len());
        chunk::row::encode(&values, present.as_deref(), None, &mut encoded);
        self.row.row = encoded.into();
        scrape.row = self.row.row.clone();
        scrape.reference = 0;
        // Absent slots get other values, so that it would be a different reference.
        scrape.becomes_reference = false;
        Some(reference)
    }

    /// Whether the record that was sent last had the full definition of its layout.
    pub(crate) fn has_definition(&self) -> bool {
        self.row.state == LayoutState::Undefined || matches!(self.form, RowForm::Defined { .. })
    }

    /// The layout of the record that was sent last.
    fn layout(&self) -> LayoutHash {
        match self.form {
            RowForm::Defined { .. } => self.row.definition.name(),
            RowForm::Original | RowForm::Standalone { .. } => self.row.layout,
        }
    }

    fn unknown_reference(&self) -> Option<&Arc<Reference>> {
        match &self.form {
            RowForm::Original => None,
            RowForm::Standalone { unknown } => Some(unknown),
            RowForm::Defined { unknown } => unknown.as_ref(),
        }
    }

    fn becomes_reference(&self) -> bool {
        self.row.becomes.is_some() && self.unknown_reference().is_none()
    }

    /// Whether the last record had all start timestamps.
    fn has_starts(&self) -> bool {
        self.row.starts.are_sent || matches!(self.form, RowForm::Defined { .. })
    }
}

/// The reply to one part of a result.
#[derive(Clone, Debug)]
pub(crate) struct Reply {
    /// `None` for a final record, which has no row.
    pub(crate) exchange: Option<Exchange>,
    /// `None`: the record was dropped.
    pub(crate) outcome: Option<Outcome>,
    /// What the shard has said of how the target is split.
    pub(crate) reported_parts: Option<ReportedParts>,
}

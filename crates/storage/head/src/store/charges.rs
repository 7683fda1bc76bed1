//! What the series of a tenant count against the limit of the heads.

use capacity::{Charge, SampleShape, SeriesShape, charge};
use imbl::OrdMap;

/// The charges of the series of one tenant, by id.
///
/// The charges are not saved, and a load estimates them again. So replicas may differ, and applying an entry must not depend on them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Charges {
    /// Only the series that are charged more than an ordinary one. Most series therefore cost nothing here.
    large: OrdMap<u32, SeriesShape>,
    extra_units: u64,
}

impl Charges {
    /// The charge of a series.
    pub(crate) fn of(&self, series: u32) -> Charge {
        self.large.get(&series).map_or(Charge::ORDINARY, |shape| charge(*shape))
    }

    /// By how many units the charges together exceed those of as many ordinary series.
    pub(crate) fn extra_units(&self) -> u64 {
        self.extra_units
    }

    /// Charges a series that has no charge yet.
    pub(crate) fn add(&mut self, series: u32, shape: SeriesShape) {
        let extra_units = charge(shape).units() - 1;
        if extra_units > 0 {
            self.large.insert(series, shape);
            self.extra_units += u64::from(extra_units);
        }
    }

    /// Ends the charge of a series, and returns its shape if the series was large.
    pub(crate) fn remove(&mut self, series: u32) -> Option<SeriesShape> {
        // A removal would copy the nodes that a view shares, even if it finds nothing.
        let shape = *self.large.get(&series)?;
        self.large.remove(&series);
        self.extra_units -= u64::from(charge(shape).units() - 1);
        Some(shape)
    }

    /// Lets the charge of a series follow its newest sample, which is no staleness marker. Earlier, larger samples stay in memory for
    /// some minutes, but the measurement of the head has those.
    ///
    /// A charge falls only by more than a quarter, so that a histogram whose buckets come and go need not ask for memory each time.
    pub(crate) fn note_sample(&mut self, series: u32, samples: SampleShape) {
        let former = self.large.get(&series).copied().unwrap_or_default();
        let shape = SeriesShape { samples, ..former };
        let has_shrunk = matches!(former.samples, SampleShape::Histogram { .. })
            && 4 * charge(shape).bytes() < 3 * charge(former).bytes();
        if samples > former.samples || has_shrunk {
            self.remove(series);
            self.add(series, shape);
        }
    }

    /// By how much a sample would raise the charge of a series; `None` if the charge covers the sample.
    pub(crate) fn rise(&self, series: u32, samples: SampleShape) -> Option<Charge> {
        let shape = self.large.get(&series).copied().unwrap_or_default();
        charge(SeriesShape { samples, ..shape }).rise_from(self.of(series))
    }

    /// Charges a series only for its labels until its next sample, because none of its samples is open any more.
    pub(crate) fn forget_samples(&mut self, series: u32) {
        if self.large.get(&series).is_some_and(|shape| shape.samples != SampleShape::Float) {
            let shape = self.remove(series).unwrap_or_default();
            self.add(series, SeriesShape { samples: SampleShape::Float, ..shape });
        }
    }
}

/// The shape of a series without samples.
pub(crate) fn shape_of_labels(label_count: usize, index_bytes: usize) -> SeriesShape {
    let [label_count, index_bytes] = [label_count, index_bytes].map(|number| u32::try_from(number).unwrap_or(u32::MAX));
    SeriesShape { label_count, index_bytes, samples: SampleShape::Float }
}

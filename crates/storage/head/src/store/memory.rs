//! The memory use of a head.

/// The memory use of heads by structure, in bytes. Mapped files are not counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemoryUse {
    /// The names and values of labels.
    pub(crate) label_texts: usize,
    /// The series of each label pair.
    pub(crate) postings: usize,
    /// The ids, places and label pairs of series, the fingerprints of pushed ones, and targets.
    pub(crate) series: usize,
    /// The layouts of targets with their reference rows, and pushed metadata.
    pub(crate) layouts: usize,
    /// Samples that are in no frame yet.
    pub(crate) open_samples: usize,
    /// Frames that are in no granule yet.
    pub(crate) frames: usize,
    /// Granules that are in no saved segment yet.
    pub(crate) unsaved_granules: usize,
    /// The granules of each target, series and cut, and the tables of segments.
    pub(crate) granule_lists: usize,
    /// Exemplars, and the labels of their series.
    pub(crate) exemplars: usize,
}

impl MemoryUse {
    /// The name and the size of each structure.
    pub fn by_structure(&self) -> [(&'static str, usize); 9] {
        [
            ("label_texts", self.label_texts),
            ("postings", self.postings),
            ("series", self.series),
            ("layouts", self.layouts),
            ("open_samples", self.open_samples),
            ("frames", self.frames),
            ("unsaved_granules", self.unsaved_granules),
            ("granule_lists", self.granule_lists),
            ("exemplars", self.exemplars),
        ]
    }

    /// The sum.
    pub fn total(&self) -> usize {
        self.by_structure().iter().map(|(_, bytes)| bytes).sum()
    }
}

//! Series, labels and metadata, without samples.

pub(super) mod labels;
pub(super) mod metadata;
pub(super) mod search;

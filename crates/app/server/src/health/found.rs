//! The result of an examination.

use std::collections::BTreeMap;

use proto::health::Check;

/// For each failed check and a name of its cause, a sentence without its subject.
pub(super) type Found = BTreeMap<(Check, &'static str), String>;

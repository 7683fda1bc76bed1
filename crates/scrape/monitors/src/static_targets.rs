//! Labels of static targets.

use std::collections::BTreeMap;

use crate::context::Context;
use crate::invalid::{At, Invalid, ensure};

/// Checks the names of labels.
pub(crate) fn check_labels(labels: &BTreeMap<String, String>, context: &Context<'_>) -> Result<(), Invalid> {
    let names = context.names();
    labels.keys().try_for_each(|name| ensure(names.allows_label(name), "is no name of a label").at(name))
}

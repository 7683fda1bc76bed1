//! Texts in labels, as Prometheus writes them.

use std::borrow::Borrow;
use std::fmt::Display;

use model::LabelsBuilder;

/// Host and port, with an IPv6 address in brackets.
pub(crate) fn host_and_port(host: &str, port: impl Display) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// A text as a part of a label name.
pub(crate) fn sanitized(text: &str) -> String {
    text.chars().map(|character| if character.is_ascii_alphanumeric() { character } else { '_' }).collect()
}

/// A list with a separator at both ends, too, so that a pattern need not know where an item is. Empty without items.
pub(crate) fn surrounded(items: &[impl Borrow<str>], separator: &str) -> String {
    if items.is_empty() { String::new() } else { format!("{separator}{}{separator}", items.join(separator)) }
}

/// A target with an address, and these labels of a mechanism.
pub(crate) fn target(address: &str, mechanism: &str, labels: &[(&str, &str)]) -> LabelsBuilder {
    let mut target = LabelsBuilder::default();
    target.set("__address__", address);
    for (name, value) in labels {
        target.set(&format!("__meta_{mechanism}_{name}"), value);
    }
    target
}

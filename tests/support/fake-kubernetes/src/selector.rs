//! Selectors of labels and fields.

use serde_json::Value;

/// Whether an object has the selected labels.
pub(crate) fn has_labels(object: &Value, selector: &str) -> bool {
    let label = |name: &str| object["metadata"]["labels"][name].as_str();
    terms(selector).all(|term| {
        if let Some((name, values)) = term.split_once(" notin ") {
            label(name.trim()).is_none_or(|value| !is_listed(values, value))
        } else if let Some((name, values)) = term.split_once(" in ") {
            label(name.trim()).is_some_and(|value| is_listed(values, value))
        } else if let Some((name, value)) = term.split_once("!=") {
            label(name.trim()) != Some(value.trim())
        } else if let Some((name, value)) = term.split_once('=') {
            label(name.trim()) == Some(value.trim_start_matches('=').trim())
        } else if let Some(name) = term.strip_prefix('!') {
            label(name.trim()).is_none()
        } else {
            label(term).is_some()
        }
    })
}

/// Whether an object has the selected values in fields such as `spec.nodeName`.
pub(crate) fn has_fields(object: &Value, selector: &str) -> bool {
    let field = |path: &str| path.split('.').fold(object, |value, name| &value[name]).as_str().unwrap_or_default();
    terms(selector).all(|term| match term.split_once("!=") {
        Some((path, value)) => field(path) != value,
        None => term.split_once('=').is_some_and(|(path, value)| field(path) == value.trim_start_matches('=')),
    })
}

/// The terms between commas, except for commas in parentheses.
fn terms(selector: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0;
    let split = selector.split(move |character| {
        match character {
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
        character == ',' && depth == 0
    });
    split.map(str::trim).filter(|term| !term.is_empty())
}

fn is_listed(values: &str, value: &str) -> bool {
    values.trim().trim_matches(['(', ')']).split(',').any(|listed| listed.trim() == value)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn selectors_are_understood() {
        let object =
            json!({"metadata": {"name": "a", "labels": {"app": "web", "tier": "front"}}, "spec": {"nodeName": "n1"}});
        for (selector, expected) in [
            ("", true),
            ("app=web,tier==front", true),
            ("app!=web", false),
            ("app in (db, web),tier", true),
            ("app notin (db, web)", false),
            ("!app", false),
            ("!other,other!=x", true),
        ] {
            assert_eq!(has_labels(&object, selector), expected, "{selector}");
        }
        for (selector, expected) in
            [("", true), ("metadata.name=a,spec.nodeName!=n2", true), ("spec.nodeName=n2", false), ("spec.x=", true)]
        {
            assert_eq!(has_fields(&object, selector), expected, "{selector}");
        }
    }
}

//! The setting `tenants` of `remote_write` and `remote_read`, which Prometheus does not have.

use std::collections::{BTreeMap, BTreeSet};

use go_compat::quote;
use model::TenantId;
use yaml::At;

use crate::http::HttpSettings;

/// The header that names a tenant.
const HEADER: &str = "X-Scope-OrgID";

/// The tenants of an endpoint: the named ones, or else `own`.
pub fn named_or(names: &[String], own: &TenantId) -> Vec<TenantId> {
    if names.is_empty() { vec![own.clone()] } else { names.iter().filter_map(|name| TenantId::new(name)).collect() }
}

/// Adds the header for a tenant, unless the settings have one.
pub fn add_header(headers: &mut BTreeMap<String, String>, http: &HttpSettings, tenant: &TenantId) {
    if !has_header(headers, http) {
        headers.insert(HEADER.to_owned(), tenant.to_string());
    }
}

pub(crate) fn has_header(headers: &BTreeMap<String, String>, http: &HttpSettings) -> bool {
    let of_client = http.client().headers;
    headers.keys().chain(of_client.iter().map(|(name, _)| name)).any(|name| name.eq_ignore_ascii_case(HEADER))
}

/// Checks the `tenants` of the mapping `at`.
pub(crate) fn check(names: &[String], at: &mut At<'_>) {
    // A list that a template has left empty must not select the tenant of the process.
    if names.is_empty() && at.node().get("tenants").is_some() {
        at.invalid_key("tenants", "tenants is empty: name some, or remove it for the tenant of the process");
    }
    let mut seen = BTreeSet::new();
    for (index, name) in names.iter().enumerate() {
        if TenantId::new(name).is_none() {
            at.invalid_item("tenants", index, format!("{} is not a valid name of a tenant", quote(name)));
        } else if !seen.insert(name) {
            at.invalid_item("tenants", index, format!("the tenant {} is repeated", quote(name)));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Mode, RealFiles, parse};

    #[test]
    fn invalid_tenants_are_refused() {
        for (section, settings, expected) in [
            ("remote_read", "tenants: []", "tenants is empty"),
            ("remote_read", "tenants: [a, a/b]", "\"a/b\" is not a valid name"),
            ("remote_write", "tenants: [a, a]", "\"a\" is repeated"),
            ("remote_write", "tenants: [a, b], headers: {x-scope-orgid: c}", "would be mixed"),
            ("remote_write", "tenants: [a, b], http_headers: {X-Scope-OrgID: {values: [c]}}", "would be mixed"),
        ] {
            let text = format!("{section}: [{{url: 'http://a', {settings}}}]");
            let error = parse(&text, "a.yml".as_ref(), Mode::Server, &RealFiles).unwrap_err().to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}

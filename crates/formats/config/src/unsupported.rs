//! Valid settings of Prometheus that Ringwood refuses.
//!
//! Ignoring a setting that finds targets, delivers alerts, authenticates or changes results would be a silent fault. A setting that
//! gets implemented must be removed here. Harmless settings are in [`crate::notice`].

use yaml::{Content, Mistake, MistakeKind, Mistakes, Node};

use crate::written::{Written, visit_settings};

const ONLY_CLIENT_CREDENTIALS: &str =
    "remove it. Only the grant client_credentials is supported, whose further parameters belong in endpoint_params";

/// Checks that Ringwood applies the settings of a valid document.
pub(crate) fn refuse_unsupported(root: &Node) -> Result<(), Mistakes> {
    let mut mistakes = Vec::new();
    visit_settings(root, &mut |setting| {
        let is_part_of = |refused: &Mistake| {
            setting.path.strip_prefix(&refused.path).is_some_and(|rest| rest.starts_with(['.', '[']))
        };
        if mistakes.last().is_some_and(is_part_of) {
            return;
        }
        mistakes.extend(remedy(setting).map(|remedy| Mistake {
            line: setting.position.line,
            column: setting.position.column,
            path: setting.path.to_owned(),
            kind: MistakeKind::Value,
            message: format!("Ringwood does not support {}: {remedy}", setting.key),
        }));
    });
    if mistakes.is_empty() { Ok(()) } else { Err(Mistakes(mistakes)) }
}

/// What to do instead of a setting; `None` if the setting is supported, or has a value that asks for what Ringwood does anyway.
fn remedy(setting: &Written<'_>) -> Option<&'static str> {
    let Written { section, key, value, .. } = *setting;
    let text = value.text().unwrap_or_default();
    // HTTP client settings occur in many sections, so only the innermost one identifies them.
    let innermost = section.rsplit('.').next().unwrap_or_default();
    let remedy = match (innermost, key) {
        // An empty section also turns signatures on, with the credentials of the environment.
        ("alertmanagers", "sigv4") if !value.is_null() => {
            return Some("remove it, and send the alerts through a proxy that signs them");
        }
        _ if lacks_mechanism(section, key) => "remove it, and list the targets with file_sd_configs or http_sd_configs",
        ("basic_auth", "username_ref" | "password_ref")
        | ("authorization", "credentials_ref")
        | ("oauth2", "client_secret_ref")
        | ("tls_config", "ca_ref" | "cert_ref" | "key_ref") => {
            "put the value in a file, and replace _ref with _file in the name of the setting"
        }
        ("oauth2", "grant_type") if text != "client_credentials" => ONLY_CLIENT_CREDENTIALS,
        ("oauth2", "signature_algorithm") if text != "RS256" => ONLY_CLIENT_CREDENTIALS,
        ("oauth2", "iss" | "audience" | "claims") => ONLY_CLIENT_CREDENTIALS,
        ("oauth2", _) if key.starts_with("client_certificate_key") => ONLY_CLIENT_CREDENTIALS,
        (_, "certificate_password") if section == "remote_write.azuread.certificate" => {
            "remove it, and use PEM files with an unencrypted key"
        }
        (_, "mode") if section == "remote_write" && !text.trim().eq_ignore_ascii_case("none") => {
            "remove it or set it to none, which sends all series"
        }
        _ => return None,
    };
    (!is_empty(value)).then_some(remedy)
}

fn lacks_mechanism(section: &str, key: &str) -> bool {
    matches!(section, "scrape_configs" | "alerting.alertmanagers")
        && key.strip_suffix("_sd_configs").is_some_and(|mechanism| !discovery::is_supported(mechanism))
}

fn is_empty(value: &Node) -> bool {
    match &value.content {
        Content::Scalar { text, .. } => text.is_empty() || value.is_null(),
        Content::Sequence(items) => items.is_empty(),
        Content::Mapping(entries) => entries.is_empty(),
    }
}

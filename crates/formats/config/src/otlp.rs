//! Conversion of OTLP metrics to Prometheus'.

use go_compat::quote;
use model::NameScheme;
use yaml::{At, record};

record! {
    /// Conversion of OTLP metrics to Prometheus'. When Prometheus prints a configuration, it omits default-on switches that
    /// were turned off; here they are always printed, so that the output has the same meaning.
    pub struct Otlp: plain "config.OTLPConfig", check = validate {
        /// Whether all resource attributes become labels.
        pub promote_all_resource_attributes: bool,
        /// The resource attributes that become labels.
        pub promote_resource_attributes: Vec<String>,
        /// The resource attributes to exclude if all others become labels.
        pub ignore_resource_attributes: Vec<String>,
        /// The translation strategy for names; empty for the default.
        pub translation_strategy: String = "UnderscoreEscapingWithSuffixes".to_owned(),
        /// Whether attributes that identify a resource also stay on `target_info`.
        pub keep_identifying_resource_attributes: bool,
        /// Whether histograms are converted to native ones with custom buckets.
        pub convert_histograms_to_nhcb: bool,
        /// Whether scope metadata become labels.
        pub promote_scope_metadata: bool,
        /// Whether a label that starts with an underscore gets `key` in front.
        pub label_name_underscore_sanitization: bool = true => always,
        /// Whether consecutive underscores are kept.
        pub label_name_preserve_multiple_underscores: bool = true => always,
    }
}

impl Otlp {
    fn validate(&mut self, at: &mut At<'_>) {
        if self.promote_all_resource_attributes {
            if !self.promote_resource_attributes.is_empty() {
                at.invalid_key("promote_resource_attributes", "'promote_all_resource_attributes' and 'promote_resource_attributes' cannot be configured simultaneously");
            }
            tidy(&mut self.ignore_resource_attributes, "ignore_resource_attributes", "ignored", at);
        } else {
            if !self.ignore_resource_attributes.is_empty() {
                at.invalid_key("ignore_resource_attributes", "'ignore_resource_attributes' cannot be configured unless 'promote_all_resource_attributes' is true");
            }
            tidy(&mut self.promote_resource_attributes, "promote_resource_attributes", "promoted", at);
        }
    }

    /// Checks the translation strategy against the validation scheme for names.
    pub(crate) fn complete(&self, names: NameScheme, at: &mut At<'_>) {
        let strategy = self.translation_strategy.as_str();
        let message = match strategy {
            "" | "UnderscoreEscapingWithSuffixes" | "UnderscoreEscapingWithoutSuffixes" => return,
            "NoTranslation" | "NoUTF8EscapingWithSuffixes" if names != NameScheme::Legacy => return,
            "NoTranslation" | "NoUTF8EscapingWithSuffixes" => {
                format!("OTLP translation strategy {} is not allowed when UTF8 is disabled", quote(strategy))
            }
            _ => format!("unsupported OTLP translation strategy {}", quote(strategy)),
        };
        at.invalid_key("translation_strategy", message);
    }
}

/// Trims attributes, and rejects empty and duplicate ones.
fn tidy(attributes: &mut [String], key: &str, adjective: &str, at: &mut At<'_>) {
    let mut problems = Vec::new();
    for index in 0..attributes.len() {
        let attribute = attributes[index].trim().to_owned();
        if attribute.is_empty() {
            problems.push(format!("empty {adjective} OTel resource attribute"));
        } else if attributes[..index].contains(&attribute) {
            problems.push(format!("duplicated {adjective} OTel resource attribute {}", quote(&attribute)));
        }
        attributes[index] = attribute;
    }
    if !problems.is_empty() {
        at.invalid_key(key, format!("invalid '{key}': {}", problems.join("\n")));
    }
}

//! The limits on the rules of a tenant, for the ruler and for the configuration API.

use ruler::Limits;
use tenant_settings::Settings;

/// The limits in the settings of a tenant.
pub(crate) fn limits_of(settings: &Settings) -> Limits {
    Limits {
        max_groups: settings.ruler_max_rule_groups_per_tenant,
        max_rules_per_group: settings.ruler_max_rules_per_rule_group,
        min_interval: settings.ruler_min_rule_evaluation_interval,
    }
}

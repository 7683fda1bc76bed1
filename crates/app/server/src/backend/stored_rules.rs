//! The store of the rule groups that tenants write through the configuration API.

use access::Access;
use api::RuleConfigUser;
use model::TenantId;
use promql::ParseOptions;
use ruler::{RuleStore, RuleUser};
use rules::Restriction;
use shared_state::SharedState;
use stdx::CpuPool;
use tenant_settings::Tenants;

use crate::process::Process;
use crate::rule_owners;
use crate::services::Services;

/// What the configuration API needs.
pub(crate) struct StoredRules {
    state: SharedState,
    /// Queries do not wait for this pool.
    cpu: CpuPool,
    pub(super) tenants: Tenants,
    pub(super) syntax: ParseOptions,
    access: Option<Access>,
    access_file: String,
}

impl StoredRules {
    pub(crate) fn start(process: &Process, services: &Services, access: Option<Access>) -> Self {
        if let Some(access) = access.clone().filter(|_| process.flags.rules.enables_config_api) {
            rule_owners::follow(process, services, access);
        }
        Self {
            access,
            access_file: rule_owners::access_file(process),
            state: process.shared_state(&services.client),
            cpu: process.pools.evaluating.sibling("rule-config"),
            tenants: services.tenants.clone(),
            syntax: services.engine.options().features.parse,
        }
    }

    pub(super) fn store(&self, tenant: &TenantId, user: &RuleConfigUser<'_>) -> RuleStore {
        RuleStore {
            state: self.state.clone(),
            cpu: self.cpu.clone(),
            tenant: tenant.clone(),
            user: RuleUser {
                matchers: Restriction::new(user.matchers),
                entries: user.entries.iter().map(|it| (it.name.clone(), Restriction::new(&it.matchers))).collect(),
                loaded_ms: self.access.as_ref().map_or(0, Access::loaded_ms),
                access_file: self.access_file.clone(),
            },
        }
    }
}

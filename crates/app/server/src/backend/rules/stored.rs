//! Requests for the rule groups that tenants store.

use std::time::Duration;

use api::{RuleConfigError, RuleConfigRequest as Request, RuleGroup};
use model::{Matcher, TenantId};
use promql::ParseOptions;
use ruler::{RuleStore, StoreError};
use rules::Restriction;
use shared_state::SharedState;
use stdx::CpuPool;
use stdx::{Classified, ErrorClass};
use tenant_settings::Tenants;

use crate::backend::ProcessBackend;
use crate::process::Process;
use crate::roles::ruler::tenants::limits_of;
use crate::rule_files;
use crate::services::Services;

/// How long the status of rules waits for meta.
const STATUS_LIMIT: Duration = Duration::from_secs(1);

/// What the configuration API needs.
pub(crate) struct StoredRules {
    state: SharedState,
    /// Queries do not wait for this pool.
    cpu: CpuPool,
    tenants: Tenants,
    syntax: ParseOptions,
}

impl StoredRules {
    pub(crate) fn new(process: &Process, services: &Services) -> Self {
        Self {
            state: process.shared_state(&services.client),
            cpu: process.pools.evaluating.sibling("rule-config"),
            tenants: services.tenants.clone(),
            syntax: services.engine.options().features.parse,
        }
    }

    fn store(&self, tenant: &TenantId, matchers: &[Matcher]) -> RuleStore {
        RuleStore {
            state: self.state.clone(),
            cpu: self.cpu.clone(),
            tenant: tenant.clone(),
            user: Restriction::new(matchers),
        }
    }
}

impl ProcessBackend {
    pub(super) async fn ask_store(
        &self,
        tenant: &TenantId,
        matchers: &[Matcher],
        request: Request<'_>,
    ) -> Result<Option<String>, RuleConfigError> {
        let stored = &self.stored_rules;
        let store = self.stored_rules.store(tenant, matchers);
        let outcome = match request {
            Request::List(namespace) => store.list(namespace).await.map(Some),
            Request::Get(namespace, group) => store.get(namespace, group).await.map(Some),
            Request::Put(namespace, document) => {
                let defaults = rule_files::defaults(&self.settings.current(), stored.syntax);
                let limits = limits_of(&stored.tenants.of(tenant));
                store.put(namespace, document.into(), defaults, limits).await.map(|group| {
                    tracing::info!(%tenant, namespace, group, "stored a rule group");
                    None
                })
            }
            Request::Delete(namespace, group) => store.delete(namespace, group).await.map(|()| {
                tracing::info!(%tenant, namespace, group, "deleted a rule group");
                None
            }),
            Request::DeleteNamespace(namespace) => store.delete_namespace(namespace).await.map(|()| {
                tracing::info!(%tenant, namespace, "deleted the rule groups of a namespace");
                None
            }),
        };
        outcome.map_err(|error| match error {
            StoreError::NotFound => RuleConfigError::NotFound,
            StoreError::Taken => RuleConfigError::Taken,
            _ if error.class() == ErrorClass::Input => RuleConfigError::Invalid(error.to_string()),
            _ => RuleConfigError::Unavailable(error.to_string()),
        })
    }

    /// A warning if this process accepts groups that are not among those of the rulers.
    pub(super) async fn unknown_to_rulers(&self, tenant: &TenantId, groups: &[RuleGroup]) -> Option<String> {
        if !self.flags.rules.enables_config_api || self.settings.ruler().is_some() {
            return None;
        }
        let store = self.stored_rules.store(tenant, &[]);
        let store = RuleStore { state: store.state.with_limit(STATUS_LIMIT), ..store };
        let known: Vec<(&str, &str)> = groups.iter().map(|group| (&*group.file, &*group.name)).collect();
        match store.count_others(&known).await {
            Ok(0) => None,
            Ok(count) => Some(format!(
                "no ruler has {count} of the stored rule groups: rulers need --rules.enable-config-api, and a few seconds"
            )),
            Err(error) => Some(format!("stored rule groups may be missing: {error}")),
        }
    }
}
